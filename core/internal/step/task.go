package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

// taskFire returns the fire time for a task that must not start before at. A task whose time has
// passed fires now, and always later than an earlier task with the same ID (R3).
func (s *stepper) taskFire(at clock.Micros) clock.Micros {
	return max(at, s.env.Now-s.env.Now%clock.Millisecond, s.st.Last-s.st.Last%clock.Millisecond+clock.Millisecond)
}

// EndedInFailure reports whether the job has nothing left to run and its last run failed, timed out,
// was lost or was missed.
func (st *State) EndedInFailure() bool {
	if st.Mode != ModeEnabled || !st.Idle() {
		return false
	}
	if len(st.Recent) == 0 {
		return st.Failure != nil
	}
	k := st.Recent[len(st.Recent)-1].Kind
	return k.IsFailure() || k == SkippedMisfire
}

// checkTaskRequest rejects a request that would make an enqueued task run twice or never.
func (s *stepper) checkTaskRequest(e *Event) error {
	if !s.exists() || !s.spec.Enqueued() {
		return nil
	}
	switch {
	case e.Type == EventRunNow && !s.st.EndedInFailure(), e.Type == EventBackfill:
		return &storetype.FieldError{Field: "id", Problem: "a task runs only once", Remedy: "reschedule the task to start it now, or enqueue another task"}
	case e.Type == EventSkip:
		return &storetype.FieldError{Field: "id", Problem: "a task cannot be skipped", Remedy: "cancel or reschedule the task"}
	case e.Type == EventPause && s.st.Idle():
		return &storetype.FieldError{Field: "id", Problem: "the task has already finished", Remedy: "check the task's status"}
	}
	return nil
}

// unpauseFinishedTask ends the pause of a task that has nothing left to run. A paused task would
// neither expire nor be listed as failed.
func (s *stepper) unpauseFinishedTask() {
	if s.st.Mode == ModePaused && s.spec != nil && s.spec.IsTask() && len(s.st.Runs) == 0 && s.spec.OneOff() <= s.st.Last {
		s.resumeAt(s.env.Now)
	}
}
