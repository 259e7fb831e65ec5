package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// maxDecided is the maximum number of fire times that one step decides individually.
const maxDecided = 10000

// decidePassed skips the fire times that have passed without being claimed, and records action as
// the reason. It is called before a request stops or replaces the schedule. It reports whether it
// decided all of those fire times.
func (s *stepper) decidePassed(action string) bool { return s.decideThrough(s.env.Now, action) }

// decideThrough is like decidePassed, but skips the fire times up to t.
func (s *stepper) decideThrough(t clock.Micros, action string) bool {
	if s.state.Mode != ModeEnabled {
		return true
	}
	spec := *s.spec
	spec.Jitter = 0 // a fire time counts as passed even if jitter delays its start
	return s.skipBy(&spec, t, jobtype.SkippedMisfire, action)
}

// resetCursor moves the cursor to the first fire time that is later than both t and the last
// decided fire time.
func (s *stepper) resetCursor(t clock.Micros) {
	if !simswitch.BreakNoLast {
		t = max(t, s.state.Last)
	}
	s.state.Cursor = s.nextFire(t)
	s.effects.Changed = true
}

// nextFire returns the job's first fire time after t, or 0 if it has none.
func (s *stepper) nextFire(t clock.Micros) clock.Micros {
	switch {
	case s.maxRunsReached():
		return 0
	case s.spec.AfterCompletion():
		return s.fireAfterCompletion(t)
	}
	return s.spec.Next(t)
}

// maxRunsReached reports whether the job has reached MaxRuns.
func (s *stepper) maxRunsReached() bool { return s.spec.Exhausted(s.state.Claimed) }

// refundRun subtracts a skipped trigger from the count that MaxRuns limits. If the job had reached
// MaxRuns, its schedule resumes.
func (s *stepper) refundRun() {
	finished := s.maxRunsReached()
	s.state.Claimed = max(s.state.Claimed, 1) - 1
	if finished && s.state.Mode == ModeEnabled {
		s.resetCursor(s.env.Now)
	}
}

// advance moves the cursor past fire, which has been decided.
func (s *stepper) advance(fire clock.Micros) {
	s.state.Last = fire
	s.state.Cursor = s.nextFire(fire)
	s.effects.Changed = true
}

// skipTo skips every undecided fire time that is due by t, and records them as one range. It
// returns false if the step's budget ran out first.
func (s *stepper) skipTo(t clock.Micros, kind jobtype.OutcomeKind, reason string) bool {
	return s.skipBy(s.spec, t, kind, reason)
}

// skipBy is like skipTo, but computes due times from spec.
func (s *stepper) skipBy(spec *jobdef.Spec, t clock.Micros, kind jobtype.OutcomeKind, reason string) bool {
	for s.state.Cursor != 0 && s.budget > 0 {
		last, n := spec.CountDue(s.state.Cursor, t, s.budget)
		if n == 0 {
			break
		}
		s.skipRange(last, n, kind, reason)
	}
	return s.state.Cursor == 0 || spec.DueAt(s.state.Cursor) > t
}

// skipRange records one skipped outcome for the n fire times from the cursor through last, and
// advances the cursor past them.
func (s *stepper) skipRange(last clock.Micros, n int, kind jobtype.OutcomeKind, reason string) {
	if s.spec.Resolved.Stride() != 0 {
		s.budget-- // a fixed interval is counted in constant time
	} else {
		s.budget -= min(n, s.budget)
	}
	s.state.Counts.Fires += uint64(n)
	s.record(EndedRun{Run: Run{Fire: s.state.Cursor}, Through: last, Count: n, Kind: kind, End: s.env.Now, Reason: reason})
	if last <= s.env.Now {
		s.restartInterval(s.env.Now)
	}
	s.advance(last)
}

// manualFire allocates a fire time for a manual trigger. These fire times are unique and increasing
// within a job. They are never a whole millisecond, so they cannot collide with a scheduled fire
// time.
func (s *stepper) manualFire() clock.Micros {
	f := s.env.Now - s.env.Now%clock.Millisecond + clock.Millisecond/2
	for f <= s.state.Manual {
		f += clock.Millisecond
	}
	s.state.Manual = f
	return f
}
