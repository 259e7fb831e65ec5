//go:build belfrysim

package sim

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// timingStream selects the random source of the choices that Shape.Timing adds.
const timingStream = 0x74696d696e67

// joinJobs returns the IDs of the jobs that users usually define as joins.
func joinJobs() []string { return []string{"join0", "join1"} }

// drawTiming may turn a random job, whose schedule is pl, into a union, an interval after completion
// or a join. It keeps the policies that the new kind allows.
func (p *user) drawTiming(j *core.Job, pl *plan) {
	required := j.ID == "j0" || j.ID == "j1"
	switch n := p.timing.IntN(8); {
	case slices.Contains(joinJobs(), j.ID) && n < 7:
		*pl = p.drawJoin(j)
	case n < 2:
		*pl = p.drawUnion(pl)
	case n < 4 || required && n < 6: // such a job succeeds often enough to complete joins
		*pl = p.drawAfterCompletion(j)
	}
	j.Schedule = pl.schedule()
	j.Labels["plan"] = pl.label()

	switch {
	case !required && (j.ID != "j2" || p.timing.IntN(2) == 0):
	case p.timing.IntN(4) == 0:
		j.OnEnd = append(j.OnEnd, joinJobs()...)
	default:
		j.OnSuccess = append(j.OnSuccess, joinJobs()...)
	}
	if err := j.Validate(); err != nil {
		p.w.fail("act", j.ID, "a user has drawn an invalid job: %v", err)
	}
}

// drawUnion returns a union of first and two or three other schedules. One of them fires on whole
// seconds, so that it shares fire times with cron schedules.
func (p *user) drawUnion(first *plan) plan {
	r := p.timing
	parts := []plan{*first, {Every: 1000 * int64(1+r.IntN(3))}, {Secs: []int{r.IntN(10), 10 + r.IntN(10), 20 + r.IntN(10)}}}
	if r.IntN(2) == 0 {
		parts = append(parts, drawPlan(r, time.Now(), 250*time.Millisecond))
	}
	for i := range parts {
		if parts[i].Secs != nil {
			parts[i].Behind = 5 * r.IntN(2)
			parts[i].Mins = nil // the plan has to fit in a label
		}
	}
	return plan{Parts: parts}
}

func (p *user) drawAfterCompletion(j *core.Job) plan {
	j.Overlap = []core.Overlap{core.OverlapSkip, core.OverlapAllow}[p.timing.IntN(2)]
	j.EveryPod = ""
	if j.Misfire.Mode == core.MisfireAll {
		j.Misfire.Mode = core.MisfireOnce
	}
	return plan{Rest: []int64{50, 200, 500, 1500, 3000}[p.timing.IntN(5)]}
}

// drawJoin makes j a join. Job j2 is sometimes required, and otherwise triggers j directly.
func (p *user) drawJoin(j *core.Job) plan {
	j.Requires = []string{"j0", "j1"}
	if p.timing.IntN(4) == 0 {
		j.Requires = append(j.Requires, "j2")
	}
	j.RequiresWithin = []time.Duration{0, 300 * time.Millisecond, 2 * time.Second}[p.timing.IntN(3)]
	j.Jitter = 0
	j.NotBefore = time.Time{}
	j.NotAfter = time.Time{}
	j.MaxRuns = 0
	j.DaysOff = nil
	return manualPlan()
}

// countTiming adds the start of a handler to the totals of unions and joins.
func (c *checker) countTiming(x *activeRun) {
	j := x.watch
	if x.run.Attempt > 1 {
		return
	}
	parts := j.plan.partsAt(&j.job, x.run.Fire)
	if parts > 0 {
		c.tot.UnionStarts++
	}
	if parts > 1 {
		c.tot.SharedStarts++
	}
	if slices.Contains(j.job.Requires, x.run.After.Job) {
		c.tot.Joined++
		if j.job.RequiresWithin > 0 {
			c.tot.JoinedInWindow++
		}
	}
}
