package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// surplus returns the backfilled successes for which another required job has no fire time, because
// it runs less often. No backfill could end a wait for them. join may be nil.
func (g ChainGraph) surplus(join *fullJoin) Join {
	if join == nil || join.spec.RequiresWithin == 0 {
		return nil
	}
	var surplus Join
	for _, job := range join.spec.Requires {
		own := join.successes.where(func(u UpstreamSuccess) bool { return u.Job == job })
		for i, u := range own {
			from, through := u.Nominal-joinWindow(join.spec), u.Nominal+joinWindow(join.spec)
			if i > 0 && own[i-1].Nominal < u.Nominal {
				from = max(from, own[i-1].Nominal+1)
			}
			if i+1 < len(own) && own[i+1].Nominal > u.Nominal {
				through = min(through, own[i+1].Nominal-1)
			}
			idle := func(other string) bool { return g[other].idleBetween(from, through) }
			if u.Backfill && slices.ContainsFunc(join.missingAt(u.Nominal, nil), idle) {
				surplus = append(surplus, u)
			}
		}
	}
	slices.SortFunc(surplus, compareSuccesses)
	return surplus
}

// idleBetween reports whether the job is known to have no fire time in [from, through].
func (n ChainNode) idleBetween(from, through clock.Micros) bool {
	if n.spec == nil || n.spec.Problem != nil || n.triggered || n.spec.AfterCompletion() {
		return false
	}
	first := n.spec.FirstFrom(from)
	return first != 0 && first > through
}

// releaseSurplus stops waiting for the given successes, so that they make no backfill wait.
func (s *stepper) releaseSurplus(surplus Join) {
	if len(surplus) == 0 {
		return
	}
	marked := slices.Clone(s.state.Join)
	var skipped Join
	for i, u := range s.state.Join {
		if !u.Backfill || !surplus.includes(u) {
			continue
		}
		if !u.Skipped {
			skipped = append(skipped, u)
		}
		marked[i].Skipped, marked[i].Backfill = true, false
		s.effects.Changed = true
	}
	s.recordUnpaired(s.state.Join, skipped)
	s.state.Join = marked.abridged()
}
