package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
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
	return s.skipBy(&spec, t, SkippedMisfire, action)
}

// resetCursor moves the cursor to the first fire time that is later than both t and the last
// decided fire time.
func (s *stepper) resetCursor(t clock.Micros) {
	if !rules.BreakNoLast {
		t = max(t, s.state.Last)
	}
	s.state.Cursor = s.spec.Next(t)
	if s.maxRunsReached() {
		s.state.Cursor = 0
	}
	s.effects.Changed = true
}

// onExcludedDate reports whether the cursor falls on one of the job's excluded dates.
func (s *stepper) onExcludedDate() bool {
	_, excluded := s.spec.Resolved.ExcludedUntil(s.state.Cursor.Time())
	return excluded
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

// advance moves the cursor past f, which has been decided.
func (s *stepper) advance(f clock.Micros) {
	s.state.Last = f
	s.state.Cursor = s.spec.Next(f)
	if s.maxRunsReached() {
		s.state.Cursor = 0
	}
	s.effects.Changed = true
}

// skipTo skips every undecided fire time that is due by t, and records them as one range. It
// returns false if the step's budget ran out first.
func (s *stepper) skipTo(t clock.Micros, kind OutcomeKind, reason string) bool {
	return s.skipBy(s.spec, t, kind, reason)
}

// skipBy is like skipTo, but computes due times from spec.
func (s *stepper) skipBy(spec *jobdef.Spec, t clock.Micros, kind OutcomeKind, reason string) bool {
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
func (s *stepper) skipRange(last clock.Micros, n int, kind OutcomeKind, reason string) {
	if s.spec.Resolved.Stride() != 0 {
		s.budget-- // a fixed interval is counted in constant time
	} else {
		s.budget -= min(n, s.budget)
	}
	s.state.Counts.Fires += uint64(n) //nolint:gosec // the value is positive
	s.record(EndedRun{Run: Run{Fire: s.state.Cursor}, Through: last, Count: n, Kind: kind, End: s.env.Now, Reason: reason})
	s.advance(last)
}

// end removes the run at index i and records o as its outcome. It sets o.Run and o.Count, and fills
// in the session and the reason if they are empty.
func (s *stepper) end(i int, o EndedRun) {
	o.Run = s.state.Runs[i]
	o.Count = 1
	if o.Session == "" {
		o.Session = o.Run.Owner()
	}
	if o.Reason == "" && o.Run.Origin != nil {
		o.Reason = "after " + o.Run.Origin.Trigger().String()
	}
	s.state.Runs = slices.Delete(s.state.Runs, i, i+1)
	if s.state.Mode == ModeDeleted {
		s.state.RemoveAt = max(s.state.RemoveAt, s.env.Now+outcomeRetention)
	}
	s.trackFailure(&o) // must precede record, because the failure determines which successes count
	s.trackSuccess(&o)
	s.record(o)
	s.addToOutbox(&o, 0)
}

// record adds an outcome to the counters, the effects and the recent outcomes.
func (s *stepper) record(o EndedRun) {
	*s.state.Counts.of(o.Kind) += uint64(o.Count) //nolint:gosec // the value is positive
	o.Seq = s.state.Seq
	s.state.Seq++
	s.effects.Ended = append(s.effects.Ended, o)
	s.effects.Changed = true
	s.addRecent(&o)
}

// addRecent appends a summary of o to the recent outcomes, and drops the oldest if the list is
// full.
func (s *stepper) addRecent(o *EndedRun) {
	switch old, keep := s.state.Recent, s.spec.HistorySize(); {
	case keep > 0:
		n := max(0, len(old)-keep+1)
		kept := append(make([]RecentOutcome, 0, len(old)-n+1), old[n:]...) // copy, because the input state shares the slice
		s.state.setHistory(old[:n], append(kept, s.recentOf(o)))
	case s.spec.Fast(): // storing the last success would cost more than disabling the history saves
		s.state.Recent = nil
		s.state.OldSuccess = 0
	default:
		s.state.setHistory([]RecentOutcome{s.recentOf(o)}, nil)
	}
}

// recentOf returns the summary of o that is stored in the state.
func (s *stepper) recentOf(o *EndedRun) RecentOutcome {
	r := RecentOutcome{
		Fire:       o.Run.Fire,
		Kind:       o.Kind,
		Count:      o.Count,
		Attempt:    o.Run.Attempt,
		Start:      o.Start,
		End:        o.End,
		HasDetails: o.hasDetails(),
	}
	if o.Count > 1 {
		r.Through = o.Through
	}
	if !s.spec.Fast() || s.spec.EveryPod != "" {
		r.Session = o.Session
	}
	return r
}

// activeRuns returns the number of runs that a new fire time can overlap with. These are all live
// runs except manual triggers that have never been claimed.
func (s *stepper) activeRuns() int {
	n := 0
	for i := range s.state.Runs {
		if r := &s.state.Runs[i]; !r.Fresh() || !r.Manual() {
			n++
		}
	}
	return n
}

// claimedRuns returns the number of runs that are claimed by a pod.
func (s *stepper) claimedRuns() int {
	n := 0
	for i := range s.state.Runs {
		if s.state.Runs[i].Claim != "" {
			n++
		}
	}
	return n
}

// hasRoom reports whether the job's capacity and overlap policy allow another run to start.
func (s *stepper) hasRoom() bool {
	return !s.atCapacity() && (s.spec.Overlap == jobdef.OverlapAllow || s.activeRuns() == 0)
}

// atCapacity reports whether a new trigger must wait, whatever the overlap policy.
func (s *stepper) atCapacity() bool {
	queued := func(r Run) bool { return r.Fresh() && !r.Manual() }
	return len(s.state.Runs) >= rules.MaxLiveRuns || s.spec.EveryPod != "" && (s.rolloutsFirst() || slices.ContainsFunc(s.state.Runs, queued))
}

// waitsForOthers reports whether the waiting run r cannot be claimed until another run ends. In
// general only claimed runs block r, because two waiting runs that blocked each other would
// deadlock. A new manual trigger also waits for queued fire times and retries.
func (s *stepper) waitsForOthers(r *Run) bool {
	switch {
	case s.spec.EveryPod != "":
		return s.waitsForPods(r)
	case s.spec.Overlap == jobdef.OverlapAllow:
		return false
	}
	return s.claimedRuns() > 0 || r.Fresh() && r.Manual() && s.activeRuns() > 0
}

// claimIndex returns the index of the run with the given original claim ID, or -1 if there is none.
func (s *stepper) claimIndex(claim string) int { return s.state.claimIndex(claim) }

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
