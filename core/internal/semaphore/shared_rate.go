package semaphore

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A SharedRate is the lowest rate that a member of the group has requested recently. It applies to all
// members (R23).
type SharedRate struct {
	Rate  jobdef.Rate  `json:"rate"`
	Until clock.Micros `json:"until"`
	Job   string       `json:"job,omitempty"` // the job that has the rate; "" for a task
}

// sharedRateMargin is how long a shared rate outlasts its window. It covers the delay between a grant
// and the start, and bridges the runs of a job whose interval equals the window.
const sharedRateMargin = clock.Minute

// after returns the shared rate after a pod's requests. It ends when its job no longer has it.
func (shared SharedRate) after(requests []Request, now clock.Micros) SharedRate {
	for i := range requests {
		request := &requests[i]
		if request.RateOverridden {
			continue
		}
		if request.Recurs && request.Job == shared.Job {
			shared = SharedRate{}
		}
		if !request.Rate.IsZero() && (now >= shared.Until || !isLower(shared.Rate, request.Rate)) {
			shared = SharedRate{Rate: request.Rate, Until: now + clock.FromDuration(request.Rate.Per) + sharedRateMargin}
			if request.Recurs {
				shared.Job = request.Job
			}
		}
	}
	return shared
}

// isLower reports whether a allows fewer starts than b in the long run, or as many in smaller bursts.
func isLower(a, b jobdef.Rate) bool {
	x, y := float64(a.Starts)*float64(b.Per), float64(b.Starts)*float64(a.Per)
	return x < y || x == y && a.Starts < b.Starts
}

// of returns the shared rate if it applies to a run, and otherwise the zero Rate. A run without a rate of
// its own keeps the shared rate that was in effect when it became due, so that a backlog keeps it too.
func (shared SharedRate) of(limits *Limits, due, now clock.Micros) jobdef.Rate {
	at := now
	if limits.Rate.IsZero() {
		at = due
	}
	if limits.RateOverridden || at >= shared.Until {
		return jobdef.Rate{}
	}
	return shared.Rate
}

// Apply returns the limits of a run that became due at the given time. Their rate is the run's own or the
// shared one, whichever has fewer starts left, so a start that fits into it fits into both.
func (logs *StartLogs) Apply(limits Limits, due, now clock.Micros) Limits {
	left := func(rate jobdef.Rate) int {
		started, _ := logs.Starts.Within(rate, now)
		return rate.Starts - started
	}
	shared := logs.Shared.of(&limits, due, now)
	if limits.Rate.IsZero() || !shared.IsZero() && shared != limits.Rate && left(shared) < left(limits.Rate) {
		limits.Rate = shared
	}
	return limits
}
