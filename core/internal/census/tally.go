package census

import (
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// CounterOf returns the counter for a job's state.
func CounterOf(c *admintype.JobCount, spec *jobdef.Spec, state *step.State) *int {
	switch {
	case state.Mode == step.ModePaused:
		return &c.Paused
	case isFailing(spec, state):
		return &c.Failing
	case spec.Manual():
		return &c.Manual
	case state.Idle() && spec.Problem == nil:
		return &c.Finished
	}
	return &c.Waiting
}

// AddToGroup counts a job of a group.
func AddToGroup(c *admintype.GroupCount, j *jobdef.Job) {
	c.Jobs++
	c.Limit = semaphore.LowerLimit(j.ConcurrencyLimit(), c.Limit)

	rate := j.GroupRate
	if rate.IsZero() {
		return
	}
	slower := float64(rate.Starts)*c.Rate.Per.Seconds() < float64(c.Rate.Starts)*rate.Per.Seconds()
	if c.Rate.IsZero() || slower {
		c.Rate = rate
	}
}
