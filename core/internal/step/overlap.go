package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// skipsEagerly reports whether the simulation breaks R5 by skipping overlaps before the run ends.
func (s *stepper) skipsEagerly() bool {
	return simswitch.BreakEager && s.spec.Overlap == jobtype.OverlapSkip
}

// applyOverlapPolicy handles a due fire time that is blocked by live runs, and reports whether it
// decided the fire time. Only the "replace" policy acts immediately. The other policies are applied
// by runEnded.
func (s *stepper) applyOverlapPolicy(due clock.Micros) bool {
	if due > s.env.Now && !s.skipsEagerly() {
		return false
	}
	switch s.spec.Overlap {
	case jobtype.OverlapReplace:
		if f := s.overlapping(); s.activeRuns() == 0 || f == 0 || s.spec.DueAt(f) > s.env.Now {
			return false // backlog does not replace a run
		}
		s.replace()
		if len(s.state.Runs) >= simswitch.MaxLiveRuns {
			return false // the fire time waits until a cancelled run has ended
		}
		s.addLatest(s.env.Now)
		s.claimWaiting(s.precedesCursor) // the new run can start if the replaced runs were only waiting
		return true
	case jobtype.OverlapSkip:
		if simswitch.BreakEager {
			s.skipRange(s.state.Cursor, 1, jobtype.SkippedOverlap, "")
			return true
		}
	case jobtype.OverlapQueue, jobtype.OverlapAllow: // the fire time waits
	}
	return false // decided when the run ends
}

// replace cancels the live runs that a new fire time replaces. Queued manual runs stay.
func (s *stepper) replace() {
	for i := len(s.state.Runs) - 1; i >= 0; i-- {
		r := &s.state.Runs[i]
		switch {
		case r.Claim != "" && r.Cancel == "":
			r.Cancel = "replaced"
			s.effects.Announce = true
			s.effects.Changed = true
		case r.Claim != "" || r.queuedManual(): // already cancelled, or not replaceable
		case r.Fresh():
			s.end(i, EndedRun{Kind: jobtype.SkippedOverlap, End: s.env.Now, Reason: "replaced"})
		default:
			s.end(i, EndedRun{Kind: jobtype.Cancelled, End: s.env.Now, Reason: "replaced"})
		}
	}
}

// addLatest queues the latest fire time that is due by t. It skips all earlier undecided fire
// times, including backlog.
func (s *stepper) addLatest(t clock.Micros) {
	_, n := s.spec.CountDue(s.state.Cursor, t, s.budget)
	more := n >= s.budget && s.spec.Resolved.Stride() == 0 // the budget ran out before the latest fire time was found
	if n > 1 {
		s.skipRange(s.spec.NthAfter(s.state.Cursor, n-2), n-1, jobtype.SkippedOverlap, "replaced")
	}
	if more {
		s.budget = 0
		return
	}
	s.add(jobtype.CauseSchedule)
}

// overlapping returns the first undecided fire time that is due after BusySince, and so is an
// overlap rather than backlog. It returns 0 if there is none.
func (s *stepper) overlapping() clock.Micros {
	f := s.state.Cursor
	if s.spec.DueAt(f) > s.state.BusySince {
		return f
	}
	f = s.spec.Next(max(f, s.state.BusySince-clock.FromDuration(s.spec.Jitter)))
	for f != 0 && s.spec.DueAt(f) <= s.state.BusySince {
		f = s.spec.Next(f)
	}
	return f
}

// noHandlerRan turns the fire times in (from, to] into backlog. The caller reports that a run was
// live in that interval but its handler was not running, for example because the store stalled or
// the pod was dead. If earlier fire times did overlap with the handler, the job cannot keep up
// anyway, and noHandlerRan does nothing.
func (s *stepper) noHandlerRan(from, to clock.Micros) {
	anyDue := s.state.Cursor != 0 && s.state.Cursor <= to
	if !anyDue || s.spec.Overlap == jobtype.OverlapReplace || s.activeRuns() != 1 {
		return
	}
	if f := s.overlapping(); f != 0 && s.spec.DueAt(f) > from {
		s.state.BusySince = max(s.state.BusySince, to)
	}
}

// runsOneAtATime reports whether an active run blocks the job's next fire time. An every_pod job
// decides its overlaps for each pod instead, in fanOut.
func (s *stepper) runsOneAtATime() bool {
	return s.spec.Overlap != jobtype.OverlapAllow && s.spec.EveryPod == ""
}

// runEnded applies the overlap policy to the fire times that came due during a run that ended at t.
// It does nothing while other runs are active.
//
// Deciding overlaps at the end of a run has two benefits. Only fire times that were really due
// before the handler returned count as overlaps. They can also be recorded as a single outcome.
func (s *stepper) runEnded(t clock.Micros) {
	hasNextFire := s.state.Mode == ModeEnabled && s.state.Cursor != 0
	if !s.runsOneAtATime() || s.activeRuns() > 0 || !hasNextFire {
		return
	}
	if s.spec.MustRun() {
		if s.spec.DueAt(s.state.Cursor) <= s.env.Now {
			s.add(jobtype.CauseSchedule) // waiting for a run does not make the fire time a misfire
		}
		return
	}

	f := s.overlapping()
	if f == 0 || s.spec.DueAt(f) > t {
		return // no fire time came due during the run
	}
	switch s.spec.Overlap {
	case jobtype.OverlapReplace: // no step ran when they came due, so queue the latest one here
		s.addLatest(t)
		return
	case jobtype.OverlapQueue, jobtype.OverlapSkip, jobtype.OverlapAllow: // decided below
	}
	if f != s.state.Cursor {
		s.behind = true // older backlog runs first
		return
	}
	if s.spec.Overlap == jobtype.OverlapQueue { // queue the first overlap and skip the rest
		s.add(jobtype.CauseSchedule)
	}
	s.state.OverlapUntil = max(s.state.OverlapUntil, t)
	if s.skipTo(t, jobtype.SkippedOverlap, "") {
		s.state.OverlapUntil = 0
	}
}

// cancelQueued cancels all waiting runs, including those in rollouts.
func (s *stepper) cancelQueued(reason string) {
	for i, r := range slices.Backward(s.state.Runs) {
		if r.Claim == "" {
			s.end(i, EndedRun{Kind: jobtype.Cancelled, End: s.env.Now, Reason: reason})
		}
	}
	s.cancelWaiting(reason, anyRun)
	s.state.Runs = slices.Clip(s.state.Runs)
}
