package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A job with an "after completion" schedule has at most one fire time, which is its cursor. The job
// has no cursor while a run is active. Every step restores that rule, so the schedule continues
// however a run ends, including by the expiry of its claim (R44).

// syncCompletionCursor removes the cursor while a run is active, and sets it once none is.
func (s *stepper) syncCompletionCursor() {
	if !s.spec.AfterCompletion() || s.state.Mode != ModeEnabled {
		return
	}
	if s.state.Cursor != 0 && s.activeRuns() == 0 {
		return
	}
	cursor := s.nextFire(max(s.env.Now, s.state.Last))
	if cursor != s.state.Cursor {
		s.state.Cursor = cursor
		s.effects.Changed = true
	}
}

// fireAfterCompletion returns the job's next fire time, which is later than t. It returns 0 while a
// run is active.
func (s *stepper) fireAfterCompletion(t clock.Micros) clock.Micros {
	if s.activeRuns() > 0 {
		return 0
	}
	earliest := max(t, s.skippedThrough()) + 1
	if start := s.state.intervalStart(); start != 0 {
		earliest = max(earliest, start+s.spec.FireSchedule().CompletionInterval())
	}
	return s.spec.FirstAllowed(earliest)
}

// intervalStart returns the time from which the job counts its interval, or 0 if the job is new and
// has nothing to wait for.
func (state *State) intervalStart() clock.Micros {
	if state.Counts.Outcomes() == 0 {
		return state.IntervalStart // Last may belong to a deleted job
	}
	return max(state.IntervalStart, state.Last) // Last is later if a fire time was skipped in advance
}

// skippedThrough returns the latest end of the skip ranges that the job has already reached, or 0 if
// there are none. Each range causes only one skipped outcome, and the next fire time follows it.
func (s *stepper) skippedThrough() clock.Micros {
	through := clock.Micros(0)
	if s.state.Skips != nil {
		for _, r := range s.state.Skips.Ranges {
			if r.From <= s.state.Last {
				through = max(through, r.Through)
			}
		}
	}
	return through
}

// restartInterval notes that a run has ended, or an overdue fire time was skipped, at t. It removes
// a future cursor, which syncCompletionCursor then sets again.
func (s *stepper) restartInterval(t clock.Micros) {
	if !s.spec.AfterCompletion() || t <= s.state.IntervalStart {
		return
	}
	s.state.IntervalStart = t
	if s.state.Cursor > s.env.Now {
		s.state.Cursor = 0
	}
}

// prepareInterval prepares the state for the definition next. A job that gets an "after completion"
// schedule counts its first interval from its latest recorded run.
func (s *stepper) prepareInterval(next *jobdef.Spec) {
	if !next.AfterCompletion() {
		s.state.IntervalStart = 0
		return
	}
	for i := range s.state.Recent {
		if o := &s.state.Recent[i]; o.Start != 0 {
			s.state.IntervalStart = max(s.state.IntervalStart, o.End)
		}
	}
}

// skipCompletionFire skips the job's only fire time if span covers it, and moves the cursor past
// span.
func (s *stepper) skipCompletionFire(span skipRange, reason string) {
	if s.state.Cursor != 0 && s.state.Cursor <= span.Through {
		s.skipRange(s.state.Cursor, 1, jobtype.SkippedMisfire, reason)
		s.resetCursor(span.Through)
	}
	s.effects.Changed = true // during a run, only the range is stored
}

// AwaitsCompletion reports whether the job has no cursor only because its next fire time depends on
// the end of an active run.
func (state *State) AwaitsCompletion(spec *jobdef.Spec) bool {
	if len(state.Runs) == 0 || state.Cursor != 0 {
		return false
	}
	if !spec.AfterCompletion() || spec.Exhausted(state.Claimed) {
		return false
	}
	return spec.FirstAllowed(max(state.Last, state.Manual)+spec.FireSchedule().CompletionInterval()) != 0
}

// Finished reports whether the job is enabled but has no fire times left.
func (state *State) Finished(spec *jobdef.Spec) bool {
	return state.Mode == ModeEnabled && state.Cursor == 0 && !state.AwaitsCompletion(spec)
}
