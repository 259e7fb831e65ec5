package core

// taskFire returns the fire time for a task that must not start before at. A task whose time has
// passed fires now, and always later than an earlier task with the same ID (R3).
func (s *stepper) taskFire(at micros) micros {
	return max(at, s.env.Now-s.env.Now%millisecond, s.st.Last-s.st.Last%millisecond+millisecond)
}

// atLeastOnceTask reports whether the job is a task that should run again rather than be skipped
// when it is unknown whether it ran.
func (s *spec) atLeastOnceTask() bool {
	return s.Recover == RecoverRerun && s.enqueued() && !breakTaskRollback
}

// endedInFailure reports whether the job has nothing left to run and its last run failed, timed out,
// was lost or was missed.
func (st *state) endedInFailure() bool {
	if st.Mode != modeEnabled || !st.idle() {
		return false
	}
	if len(st.Recent) == 0 {
		return st.Failure != nil
	}
	k := st.Recent[len(st.Recent)-1].Kind
	return k.isFailure() || k == SkippedMisfire
}

// checkTaskRequest rejects a request that would make an enqueued task run twice or never.
func (s *stepper) checkTaskRequest(e *event) error {
	if !s.exists() || !s.spec.enqueued() {
		return nil
	}
	switch {
	case e.typ == evRunNow && !s.st.endedInFailure(), e.typ == evBackfill:
		return &FieldError{Field: "id", Problem: "a task runs only once", Remedy: "reschedule the task to start it now, or enqueue another task"}
	case e.typ == evSkip:
		return &FieldError{Field: "id", Problem: "a task cannot be skipped", Remedy: "cancel or reschedule the task"}
	case e.typ == evPause && s.st.idle():
		return &FieldError{Field: "id", Problem: "the task has already finished", Remedy: "check the task's status"}
	}
	return nil
}

// unpauseFinishedTask ends the pause of a task that has nothing left to run. A paused task would
// neither expire nor be listed as failed.
func (s *stepper) unpauseFinishedTask() {
	if s.st.Mode == modePaused && s.spec != nil && s.spec.IsTask() && len(s.st.Runs) == 0 && s.spec.oneOff() <= s.st.Last {
		s.resumeAt(s.env.Now)
	}
}
