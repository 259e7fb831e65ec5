package semaphore

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A SharedRate is the latest rate that a member of the group has requested. It also applies to the
// members without a rate (R23).
type SharedRate struct {
	Rate  jobdef.Rate  `json:"rate"`
	Until clock.Micros `json:"until"`         // the rate applies to the runs that are due before this time
	Job   string       `json:"job,omitempty"` // the job that has the rate; "" for a task
}

// sharedRateMargin is how long a shared rate outlasts its window. It covers the delay between a grant
// and the start, and bridges the runs of a job whose interval equals the window.
const sharedRateMargin = clock.Minute

// after returns the shared rate after a pod's requests. It ends when its job no longer has it.
func (shared SharedRate) after(requests []Request, now clock.Micros) SharedRate {
	for i := range requests {
		switch request := &requests[i]; {
		case request.RateOverridden:
		case !request.Rate.IsZero():
			shared = SharedRate{Rate: request.Rate, Until: now + clock.FromDuration(request.Rate.Per) + sharedRateMargin}
			if request.Recurs {
				shared.Job = request.Job
			}
		case request.Job == shared.Job:
			shared = SharedRate{}
		}
	}
	return shared
}

// Apply returns the limits of a run that became due at the given time.
func (shared SharedRate) Apply(limits Limits, due clock.Micros) Limits {
	if limits.Rate.IsZero() && due < shared.Until {
		limits.Rate = shared.Rate
	}
	return limits
}
