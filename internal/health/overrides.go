package health

import (
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// groupHold returns the hold on the job's group, or nil.
func (x *Judge) groupHold(job *core.Job) *core.Override {
	for i := range x.Overrides {
		if o := &x.Overrides[i]; o.Hold && o.Group == job.Group {
			return o
		}
	}
	return nil
}

// QueueRate returns the rate of a queue, which is zero if it has none.
func (x *Judge) QueueRate(queue string) core.Rate {
	for i := range x.Overrides {
		if o := &x.Overrides[i]; o.Queue == queue {
			return o.Rate
		}
	}
	return core.Rate{}
}

// hold returns the hold on the job's queue, or else the hold on its group.
func (x *Judge) hold(job *core.Job) Obstacle {
	held := Held(x.Pods, job, x.Now)
	if hold := x.groupHold(job); hold != nil && !held.Exists() {
		return explainGroupHold(hold)
	}
	return held
}

func explainGroupHold(hold *core.Override) Obstacle {
	return Obstacle{Kind: ObstacleHold, Cause: explain.OverrideText(hold), Remedy: Advise("release it ", withGroupRelease(hold.Group))}
}

// overrideProblems reports the groups on hold.
func (c *Cluster) overrideProblems() (found []Problem) {
	for i := range c.Overrides {
		if o := &c.Overrides[i]; o.Hold {
			held := explainGroupHold(o)
			found = append(found, Problem{Kind: Hold, Subject: "maintenance", Severity: Notice, Since: o.Since, Cause: held.Cause, Remedy: held.Remedy})
		}
	}
	return found
}
