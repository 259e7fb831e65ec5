package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// taskFire returns the fire time for a task that must not start before at. A task whose time has
// passed fires now, and always later than an earlier task with the same ID (R3).
func (s *stepper) taskFire(at clock.Micros) clock.Micros {
	return max(at, s.env.Now-s.env.Now%clock.Millisecond, s.state.Last-s.state.Last%clock.Millisecond+clock.Millisecond)
}

// replacementOf returns the definition of a task that takes the place of the stored one, and discards what
// belongs to the stored task.
func (s *stepper) replacementOf(task *jobdef.Job) *jobdef.Spec {
	s.state.Checkpoint = nil
	s.state.RemoveAt = 0 // the record may be the marker of a discarded task
	next := jobdef.NewSpec(*task, s.nextRev())
	next.Expires = true
	return next
}

// EndedInFailure reports whether the job has nothing left to run and its last run failed, timed
// out, was lost or was missed.
func (state *State) EndedInFailure() bool {
	if state.Mode != ModeEnabled || !state.Idle() {
		return false
	}
	if len(state.Recent) == 0 {
		return state.Failure != nil
	}
	return FailsTask(state.Recent[len(state.Recent)-1].Kind)
}

// AwaitsRun reports whether a task has yet to get the run for its start time.
func (state *State) AwaitsRun(spec *jobdef.Spec) bool {
	pausedBeforeFire := state.Mode == ModePaused && spec.OneOff() > state.Last
	return state.Cursor != 0 || pausedBeforeFire
}

// FailsTask reports whether a task that ends with this outcome counts as failed.
func FailsTask(k jobtype.OutcomeKind) bool { return k.IsFailure() || k == jobtype.SkippedMisfire }

// checkTaskRequest rejects a request that would make an enqueued task run twice or never.
func (s *stepper) checkTaskRequest(event *Event) error {
	if !s.exists() || !s.spec.Enqueued() {
		return nil
	}
	startsAttempt := event.Type == EventRunNow || event.Type == EventRetryNow
	switch {
	case event.Type == EventRunNow && !s.state.EndedInFailure(), event.Type == EventBackfill:
		return &storetype.FieldError{
			Field:   "id",
			Problem: "a task runs only once",
			Remedy:  "retry the task if an attempt has failed, reschedule it if it waits for its start time, or enqueue another task",
		}
	case startsAttempt && s.spec.MissesDeadline(s.env.Now):
		return &storetype.FieldError{
			Field:   "id",
			Problem: "the task's deadline has passed",
			Remedy:  "delete the task, and enqueue it with a later deadline",
		}
	case event.Type == EventSkip:
		return &storetype.FieldError{Field: "id", Problem: "a task cannot be skipped", Remedy: "cancel or reschedule the task"}
	case event.Type == EventPause && s.state.Idle():
		return &storetype.FieldError{Field: "id", Problem: "the task has already finished", Remedy: "check the task's status"}
	}
	return nil
}

// retryNow ends the delay of a retry or a snooze. It adds no attempt, so repeating it cannot run a
// task twice.
func (s *stepper) retryNow() {
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		if r.Claim != "" || r.Fresh() || r.Due <= s.env.Now {
			continue
		}
		r.Due = s.env.Now
		if n := len(r.PastAttempts); n > 0 {
			r.PastAttempts = slices.Clone(r.PastAttempts) // copy, because the input state shares the slice
			r.PastAttempts[n-1].Next = r.Due
		}
		s.effects.Fire = r.Fire
		s.effects.Changed = true
	}
	if s.effects.Fire == 0 {
		s.effects.Err = &storetype.FieldError{
			Field:   "id",
			Problem: "the task has not failed, or is already being retried",
			Remedy:  "check the task's status",
		}
	}
}

// AttemptEndedSince reports whether an earlier attempt of a live run has ended at or after t.
func (state *State) AttemptEndedSince(t clock.Micros) bool {
	return slices.ContainsFunc(state.Runs, func(r Run) bool {
		n := len(r.PastAttempts)
		return n > 0 && r.PastAttempts[n-1].End >= t
	})
}

// unpauseFinishedTask ends the pause of a task that has nothing left to run. A paused task would
// neither expire nor be listed as failed.
func (s *stepper) unpauseFinishedTask() {
	pausedTask := s.state.Mode == ModePaused && s.spec != nil && s.spec.IsTask()
	if pausedTask && len(s.state.Runs) == 0 && s.spec.OneOff() <= s.state.Last {
		s.resumeAt(s.env.Now)
	}
}
