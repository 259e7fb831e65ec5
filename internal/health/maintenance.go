package health

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// Held explains that the job's queue is on hold, if every live pod that can run the job obeys a hold.
func Held(pods []core.Pod, job *core.Job, now time.Time) Obstacle {
	queue, held := queueOf(job), false
	for i := range pods {
		if p := &pods[i]; isAble(p, job, now) {
			exempt := !slices.Contains(p.HeldStrictly, queue) && job.IsMonitoring()
			held = slices.Contains(p.Held, queue) && !exempt
			if !held {
				return Obstacle{}
			}
		}
	}
	if !held {
		return Obstacle{}
	}
	return Obstacle{Kind: ObstacleHold, Cause: "a maintenance hold covers the queue " + queue, Remedy: Advise("see ", maintenanceStatus())}
}

// OnHold reports whether a hold stops the job. Unlike [Held], it does not need a live pod.
func (x *Judge) OnHold(job *core.Job) bool {
	return x.groupHold(job) != nil || slices.ContainsFunc(x.Holds, func(h admintype.Hold) bool { return admin.HoldStops(&h, job) })
}

// timeSince returns the time that has passed since from, without the time in which holds stopped the job.
func (x *Judge) timeSince(from time.Time, job *core.Job) time.Duration {
	periods := slices.Clone(x.PastHolds)
	for i := range x.Holds {
		h := &x.Holds[i]
		periods = append(periods, admintype.HoldPeriod{Queue: h.Queue, Strict: h.Strict, From: h.Since, To: x.Now})
	}
	if hold := x.groupHold(job); hold != nil {
		periods = append(periods, admintype.HoldPeriod{From: hold.Since, To: x.Now})
	}
	slices.SortFunc(periods, func(a, b admintype.HoldPeriod) int { return a.From.Compare(b.From) })

	total := x.Now.Sub(from)
	for _, period := range periods {
		start := explain.Later(period.From, from)
		length := min(period.To.Sub(start), x.Now.Sub(start))
		hold := admintype.Hold{Queue: period.Queue, Strict: period.Strict}
		if length > 0 && admin.HoldStops(&hold, job) {
			total -= length
			from = start.Add(length)
		}
	}
	return total
}

// maintenanceProblems reports the holds.
func (c *Cluster) maintenanceProblems() (found []Problem) {
	for i := range c.Holds {
		h := &c.Holds[i]
		remedy := Advise("end the hold ", withHoldEnd(h.Queue))
		found = append(found, Problem{Kind: Hold, Subject: "maintenance", Severity: Notice, Since: h.Since, Cause: explain.HoldText(h), Remedy: remedy})
	}
	return found
}
