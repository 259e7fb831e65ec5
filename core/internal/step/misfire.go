package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// isMisfire reports whether fire is late enough to be a misfire. due is fire plus its jitter.
func (s *stepper) isMisfire(fire, due clock.Micros) bool {
	late := s.env.Now - due
	withinAnyDefault := s.spec.Misfire.After == 0 && late <= jobdef.MinMisfireAfter
	if withinAnyDefault || s.state.Transit.excuses(due) {
		return false // fast path that avoids evaluating the schedule
	}
	return late > s.spec.MisfireThreshold(fire)
}

// misfire applies the job's misfire policy when the fire time at the cursor is a misfire. With the
// "once" policy, only the latest due fire time runs, whether or not it is itself a misfire.
//
// If run is true, the caller should run the fire time at the cursor. If again is true, some fire
// times were skipped, and the caller should check the cursor again. If both are false, the step's
// budget has run out.
func (s *stepper) misfire() (run, again bool) {
	m := &s.spec.Misfire
	cutoff := s.env.Now - s.spec.MisfireThreshold(s.state.Cursor) - 1 // fire times due by this time are misfires
	missed := cutoff
	if m.Mode == jobtype.MisfireOnce {
		missed = s.env.Now
	}
	last, n := s.spec.CountDue(s.state.Cursor, missed, s.budget)
	more := n > 0 && n >= s.budget && s.spec.Resolved.Stride() == 0
	keep := s.spec.MisfireLimit()
	if drop := n - keep; drop > 0 {
		if keep > 0 {
			last = s.spec.NthAfter(s.state.Cursor, drop-1)
		}
		s.skipRange(last, drop, jobtype.SkippedMisfire, "")
		return false, !more
	}
	if more { // the budget ran out before the newest fire times were found
		s.budget = 0
		return false, false
	}

	if until := clock.FromDuration(m.Until); until > 0 && s.env.Now-s.spec.DueAt(s.state.Cursor) >= until {
		last, n := s.spec.CountDue(s.state.Cursor, min(s.env.Now-until, cutoff), s.budget)
		s.skipRange(last, n, jobtype.SkippedMisfire, "too old to run")
		return false, true
	}
	return true, false
}
