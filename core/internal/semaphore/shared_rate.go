package semaphore

import (
	"cmp"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// SharedRates are the rates that the members of a group have requested recently. Each of them applies
// to all members (R23).
type SharedRates []SharedRate

// A SharedRate is one of the [SharedRates].
type SharedRate struct {
	Rate  jobtype.Rate `json:"rate"`
	Until clock.Micros `json:"until"`
	Job   string       `json:"job,omitempty"` // the job that has the rate; "" for a task
}

const (
	// sharedRateMargin is how long a shared rate outlasts its window. It covers the delay between a grant
	// and the start, and bridges the runs of a job whose interval equals the window.
	sharedRateMargin = clock.Minute

	// maxSharedRates bounds the record of a group whose producers compute a rate for each task.
	maxSharedRates = 8
)

// after returns the rates after a pod's requests. A rate ends when its job no longer has it.
func (rates SharedRates) after(requests []Request, now clock.Micros) SharedRates {
	rates = slices.Clone(rates)
	for i := range requests {
		request := &requests[i]
		if request.RateOverridden {
			continue
		}
		if request.Recurs {
			rates = slices.DeleteFunc(rates, func(r SharedRate) bool { return r.Job == request.Job })
		}
		if request.Rate.IsZero() {
			continue
		}
		rate := SharedRate{Rate: request.Rate, Until: now + clock.FromDuration(request.Rate.Per) + sharedRateMargin}
		if request.Recurs {
			rate.Job = request.Job
		}
		rates = slices.DeleteFunc(rates, func(r SharedRate) bool { return r.Until <= now }).with(rate)
	}
	return rates
}

// with adds or extends a rate, in place. It keeps the rates that last longest.
func (rates SharedRates) with(rate SharedRate) SharedRates {
	if i := rates.index(rate.Rate); i >= 0 {
		rate.Until = max(rate.Until, rates[i].Until)
		rates[i] = rate
		return rates
	}
	rates = append(rates, rate)
	slices.SortStableFunc(rates, func(a, b SharedRate) int { return cmp.Compare(b.Until, a.Until) })
	return rates[:min(len(rates), maxSharedRates)]
}

func (rates SharedRates) index(rate jobtype.Rate) int {
	return slices.IndexFunc(rates, func(r SharedRate) bool { return r.Rate == rate })
}

// differ reports whether one list has a rate that the other lacks.
func (rates SharedRates) differ(other SharedRates) bool {
	return len(rates) != len(other) || slices.ContainsFunc(rates, func(r SharedRate) bool { return other.index(r.Rate) < 0 })
}

// of yields the rates that apply to a run. A run without a rate of its own keeps the rates that were in
// effect when it became due, so that a backlog keeps them too.
func (rates SharedRates) of(limits Limits, due, now clock.Micros) iter.Seq[SharedRate] {
	at := now
	if limits.Rate.IsZero() {
		at = due
	}
	return func(yield func(SharedRate) bool) {
		for _, rate := range rates {
			if !limits.RateOverridden && at < rate.Until && !yield(rate) {
				return
			}
		}
	}
}

// Apply returns the limits of a run that became due at the given time. Their rate is the run's own or a
// shared one, whichever has the fewest starts left, so a start that fits into it fits into all.
func (logs *StartLogs) Apply(limits Limits, due, now clock.Micros) Limits {
	left := func(rate jobtype.Rate) int {
		started, _ := logs.Starts.Within(rate, now)
		return rate.Starts - started
	}
	for shared := range logs.Shared.of(limits, due, now) {
		if limits.Rate.IsZero() || shared.Rate != limits.Rate && left(shared.Rate) < left(limits.Rate) {
			limits.Rate = shared.Rate
		}
	}
	return limits
}

// OpensAt is like [StartLogs.FullUntil], but also considers the shared rates of a run.
func (logs *StartLogs) OpensAt(limits Limits, due, now clock.Micros) clock.Micros {
	at := logs.FullUntil(limits, now)
	for shared := range logs.Shared.of(limits, due, now) {
		until := logs.FullUntil(Limits{Rate: shared.Rate}, now)
		if !limits.Rate.IsZero() { // the shared rate may end before its window opens
			until = min(until, shared.Until)
		}
		at = max(at, until)
	}
	return at
}
