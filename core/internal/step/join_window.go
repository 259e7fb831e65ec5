package step

import (
	"cmp"
	"slices"
	"sort"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// An UpstreamSuccess is a success of a required job that no run has used yet. The JSON names are
// part of the stored format.
type UpstreamSuccess struct {
	Job      string       `json:"j"`
	Fire     clock.Micros `json:"f"`
	Nominal  clock.Micros `json:"n"`  // the time that the run was for, to which the time window applies
	Received clock.Micros `json:"at"` // 0 once the success is abridged, which also sets Fire to Nominal

	// Backfill is true if the success comes from a backfill, and the join has a time window.
	Backfill bool `json:"b,omitempty"`

	// Reserved is true while a backfilled success waits for the backfills of the other jobs.
	Reserved bool `json:"r,omitempty"`

	// Settled is true if the success can be dropped without recording a skipped run, because one was
	// already recorded or a later success of its job counts instead. A settled success can still pair.
	Settled bool `json:"-"`
}

// needed reports whether the join has to keep the success.
func (u UpstreamSuccess) needed() bool { return u.Reserved || u.waitsOnSchedule() }

// waitsOnSchedule reports whether the success waits for its round and is not backfilled.
func (u UpstreamSuccess) waitsOnSchedule() bool { return !u.Settled && !u.Backfill }

func compareSuccesses(a, b UpstreamSuccess) int {
	if a.Nominal != b.Nominal {
		return cmp.Compare(a.Nominal, b.Nominal)
	}
	return cmp.Compare(a.Received, b.Received)
}

// A Join holds the unused successes of a job's required jobs, ordered by nominal time. With a time
// window it can hold several rounds, because a slow upstream job may fall behind the others. It is
// immutable.
type Join []UpstreamSuccess

// joinWindow returns the longest time between the successes that one run can use.
func joinWindow(spec *jobdef.Spec) clock.Micros {
	return cmp.Or(clock.FromDuration(spec.RequiresWithin), clock.MaxInstant)
}

// windowAround returns the times of the successes that can pair with one for the given nominal time.
func windowAround(spec *jobdef.Spec, nominal clock.Micros) timeRange {
	return timeRange{nominal - joinWindow(spec), nominal + joinWindow(spec)}
}

// Missing returns the jobs that spec requires and that have no success in the join.
func (j Join) Missing(spec *jobdef.Spec) []string {
	return slices.DeleteFunc(slices.Clone(spec.Requires), j.has)
}

// LatestRound returns the latest success of each job, if it is within the window of the newest
// success that still waits.
func (j Join) LatestRound(spec *jobdef.Spec) Join {
	waiting := j.unsettled()
	if len(waiting) == 0 {
		return nil
	}
	var round Join
	newest := waiting.newest().Nominal
	for _, success := range slices.Backward(j.between(newest-joinWindow(spec), newest)) {
		if !round.has(success.Job) {
			round = append(round, success)
		}
	}
	slices.Reverse(round)
	return round
}

// BeforeLatestRound counts the successes that still wait, but are too old for [Join.LatestRound].
func (j Join) BeforeLatestRound(spec *jobdef.Spec) int {
	waiting := j.unsettled()
	return len(waiting.where(func(u UpstreamSuccess) bool { return u.Nominal < waiting.newest().Nominal-joinWindow(spec) }))
}

func (j Join) unsettled() Join {
	return j.where(func(u UpstreamSuccess) bool { return !u.Settled })
}

func (j Join) has(job string) bool {
	return slices.ContainsFunc(j, func(s UpstreamSuccess) bool { return s.Job == job })
}

func (j Join) newest() UpstreamSuccess { return j[len(j)-1] }

// with returns the successes of j and the given ones.
func (j Join) with(successes ...UpstreamSuccess) Join {
	all := slices.Concat(j, successes)
	slices.SortStableFunc(all, compareSuccesses)
	return all
}

// where returns the successes that satisfy selected.
func (j Join) where(selected func(UpstreamSuccess) bool) Join {
	matching := slices.Grow(Join(nil), j.count(selected))
	for _, success := range j {
		if selected(success) {
			matching = append(matching, success)
		}
	}
	return matching
}

func (j Join) count(selected func(UpstreamSuccess) bool) int {
	n := 0
	for _, success := range j {
		if selected(success) {
			n++
		}
	}
	return n
}

// between returns the successes whose nominal times are in [from, through].
func (j Join) between(from, through clock.Micros) Join {
	rest := j[sort.Search(len(j), func(i int) bool { return j[i].Nominal >= from }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].Nominal > through })]
}

// near returns the successes that can be used with a success for the given nominal time.
func (j Join) near(spec *jobdef.Spec, nominal clock.Micros) Join {
	return j.between(nominal-joinWindow(spec), nominal+joinWindow(spec))
}

// roundFrom returns the successes in the window that begins with first, or nil unless they include
// every required job.
func (j Join) roundFrom(spec *jobdef.Spec, first UpstreamSuccess) Join {
	round := j.between(first.Nominal, first.Nominal+joinWindow(spec))
	if slices.ContainsFunc(spec.Requires, func(job string) bool { return !round.has(job) }) {
		return nil
	}
	return round
}

// firstRound returns the earliest complete round, or nil.
func (j Join) firstRound(spec *jobdef.Spec) Join {
	for _, first := range j {
		if round := j.roundFrom(spec, first); round != nil {
			return round
		}
	}
	return nil
}

// roundWith returns the latest complete round that includes success, or nil.
func (j Join) roundWith(spec *jobdef.Spec, success UpstreamSuccess) Join {
	for _, first := range slices.Backward(j.between(success.Nominal-joinWindow(spec), success.Nominal)) {
		if round := j.roundFrom(spec, first); round != nil {
			return round
		}
	}
	return nil
}

// withoutRound removes the successes that the run for a round uses. These include the superseded
// successes that last, which completed the round, could have been paired with, unless they are reserved.
func (j Join) withoutRound(spec *jobdef.Spec, round Join, last UpstreamSuccess) Join {
	end := round.newest().Nominal
	return j.where(func(u UpstreamSuccess) bool {
		if u.Reserved {
			return !round.includes(u.Job, u.Nominal) || round.superseded(spec, u)
		}
		if u.Nominal > end || u.Nominal < last.Nominal-joinWindow(spec) {
			return true
		}
		return u.Nominal < end-joinWindow(spec) && !j.superseded(spec, u)
	})
}

// thin removes the successes of one job that no round needs. Without a window, only the latest one
// is needed. With a window, a success is redundant if the job's previous and next ones are within a
// window of each other, because every window that includes it also includes one of those.
// A backfilled success is redundant only if it has been repeated.
func (j Join) thin(spec *jobdef.Spec, job string) Join {
	own := j.where(func(s UpstreamSuccess) bool { return s.Job == job })
	thinned := slices.Clone(j)
	for i := len(own) - 2; i >= 0; i-- {
		bridged := i > 0 && own[i+1].Nominal-own[i-1].Nominal <= joinWindow(spec)
		if own[i].Backfill {
			bridged = own[i+1].Backfill && own[i+1].Nominal == own[i].Nominal
		}
		if bridged || spec.RequiresWithin == 0 {
			k := slices.Index(thinned, own[i])
			thinned = slices.Delete(thinned, k, k+1)
			own = slices.Delete(own, i, i+1)
		}
	}
	return thinned
}

// superseded reports whether the job of success has a later one within the window. The two then
// count as one.
func (j Join) superseded(spec *jobdef.Spec, success UpstreamSuccess) bool {
	return j.between(success.Nominal+1, success.Nominal+joinWindow(spec)).has(success.Job)
}
