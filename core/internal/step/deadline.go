package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/jobtype"
)

// Texts in the outcome of a task that its deadline has ended.
const (
	reasonNoTimeLeft = "the deadline leaves no time for another attempt"
	errorExpired     = "the deadline passed while the task was waiting"
)

// waitsWithDeadline reports whether the record is a task that has a deadline and waits for an
// attempt. The pod that runs an attempt enforces the deadline itself.
func (s *stepper) waitsWithDeadline() bool {
	if s.spec.Deadline.IsZero() || !s.exists() || s.claimedRuns() > 0 {
		return false
	}
	return len(s.state.Runs) > 0 || s.state.awaitsFirstAttempt(s.spec)
}

// enforceDeadline ends a waiting task whose deadline has passed (R41). The outcome is TimedOut.
func (s *stepper) enforceDeadline() {
	if !s.spec.MissesDeadline(s.env.Now) || !s.waitsWithDeadline() || s.state.Transit.Waits() {
		return
	}
	s.resumeAt(s.env.Now)
	if s.state.Cursor != 0 {
		s.add(jobtype.CauseSchedule)
	}
	for i := range slices.Backward(s.state.Runs) {
		s.end(i, EndedRun{Kind: jobtype.TimedOut, End: s.env.Now, Error: errorExpired})
	}
	s.effects.Announce = s.effects.Announce || s.spec.Ordered // the next task of its lane can start
}
