package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// maxJoinSuccesses is the maximum length of a Join.
const maxJoinSuccesses = 64

// An UpstreamSuccess is a success of a required job that no run has used yet. The JSON names are
// part of the stored format.
type UpstreamSuccess struct {
	Job      string       `json:"j"`
	Fire     clock.Micros `json:"f"`
	Nominal  clock.Micros `json:"n"` // the time that the run was for, to which the time window applies
	Received clock.Micros `json:"at"`
}

// A Join holds the unused successes of a job's required jobs, ordered by nominal time. With a time
// window it can hold several rounds, because a slow upstream job may fall behind the others. It is
// immutable.
type Join []UpstreamSuccess

// joinWindow returns the longest time between the successes that one run can use.
func joinWindow(spec *jobdef.Spec) clock.Micros {
	return cmp.Or(clock.FromDuration(spec.RequiresWithin), clock.MaxInstant)
}

// Missing returns the jobs that spec requires and that have no success in the join.
func (j Join) Missing(spec *jobdef.Spec) []string {
	return slices.DeleteFunc(slices.Clone(spec.Requires), j.has)
}

// LatestRound returns the latest success of each job, if it is within the window of the newest one.
func (j Join) LatestRound(spec *jobdef.Spec) Join {
	var round Join
	for _, success := range slices.Backward(j) {
		if j.newest().Nominal-success.Nominal <= joinWindow(spec) && !round.has(success.Job) {
			round = append(round, success)
		}
	}
	slices.Reverse(round)
	return round
}

func (j Join) has(job string) bool {
	return slices.ContainsFunc(j, func(s UpstreamSuccess) bool { return s.Job == job })
}

func (j Join) newest() *UpstreamSuccess { return &j[len(j)-1] }

// with returns the successes of j and success.
func (j Join) with(success UpstreamSuccess) Join {
	all := append(slices.Clone(j), success)
	slices.SortStableFunc(all, func(a, b UpstreamSuccess) int { return cmp.Compare(a.Nominal, b.Nominal) })
	return all
}

// split separates the successes that satisfy selected from the others.
func (j Join) split(selected func(UpstreamSuccess) bool) (matching, others Join) {
	for _, success := range j {
		if selected(success) {
			matching = append(matching, success)
		} else {
			others = append(others, success)
		}
	}
	return matching, others
}

// between returns the successes whose nominal times are in [from, through].
func (j Join) between(from, through clock.Micros) Join {
	inside, _ := j.split(func(s UpstreamSuccess) bool { return from <= s.Nominal && s.Nominal <= through })
	return inside
}

// near returns the successes that are close enough to success to be used with it.
func (j Join) near(spec *jobdef.Spec, success UpstreamSuccess) Join {
	return j.between(success.Nominal-joinWindow(spec), success.Nominal+joinWindow(spec))
}

// completeRound returns the latest successes that fit in the window and include every required job,
// or nil if there are none.
func (j Join) completeRound(spec *jobdef.Spec) Join {
	if len(j.Missing(spec)) > 0 {
		return nil
	}
	for _, first := range slices.Backward(j) {
		if round := j.between(first.Nominal, first.Nominal+joinWindow(spec)); len(round.Missing(spec)) == 0 {
			return round
		}
	}
	return nil
}

// leftBehindBy separates the successes that have lost their chance, because the job of latest has
// moved past their window without a success in it.
func (j Join) leftBehindBy(spec *jobdef.Spec, latest UpstreamSuccess) (behind, others Join) {
	return j.split(func(s UpstreamSuccess) bool {
		return s.Nominal < latest.Nominal && !j.near(spec, s).has(latest.Job)
	})
}

// thin removes the successes of one job that no round needs. Without a window, only the latest one
// is needed. With a window, a success is redundant if the job's previous and next ones are within a
// window of each other, because every window that includes it also includes one of those.
func (j Join) thin(spec *jobdef.Spec, job string) Join {
	own, _ := j.split(func(s UpstreamSuccess) bool { return s.Job == job })
	thinned := slices.Clone(j)
	for i := len(own) - 2; i >= 0; i-- {
		bridged := i > 0 && own[i+1].Nominal-own[i-1].Nominal <= joinWindow(spec)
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
