package core

import (
	"cmp"
)

// put creates a job, updates its definition, or re-creates a deleted job. It returns false if the
// step must be repeated because the old schedule has too many undecided fire times.
func (s *stepper) put(e *event) bool {
	j := *e.job
	if e.once {
		j.Schedule = At((s.env.Now - s.env.Now%millisecond).time())
	}
	if e.task {
		s.ef.Fire = s.taskFire(j.Schedule.fixed())
		j.Schedule = At(s.ef.Fire.time())
	}
	if e.source.past && s.spec != nil && j.IsTask() {
		return true // an import must not undo a cancellation or a new start time
	}
	exists := s.exists()
	if j.Schedule = j.Schedule.forStore(j.ID); j.Schedule.legacy && (!exists || s.spec.Schedule.withoutExclusions() != j.Schedule.Kept().withoutExclusions()) {
		s.ef.Err = j.Schedule.Err()
		return true
	}
	j.Schedule = j.Schedule.Kept()
	if exists {
		if e.create {
			s.ef.Err = ErrExists
			return true
		}
		if j.Revision != 0 && j.Revision < s.spec.Revision {
			return true
		}
		if j.Revision == 0 {
			j.Revision = s.spec.Revision
		}
		if s.spec.problem == nil && s.spec.equal(&j) {
			s.updateSource(&e.source)
			return s.pauseAs(e.source.paused)
		}
	}
	next := newSpec(j, s.nextRev())
	next.Source, next.expires = e.source.name, true
	return s.define(next, e)
}

// exists reports whether the record holds a job that is not deleted.
func (s *stepper) exists() bool { return s.spec != nil && s.st.Mode != modeDeleted }

// define installs a new or changed definition and positions the cursor. It returns false if the
// step must be repeated.
func (s *stepper) define(next *spec, e *event) bool {
	exists := s.exists()
	rescheduled := exists && s.spec.Schedule.withoutExclusions() != next.Schedule.withoutExclusions()
	moved := !exists || rescheduled || !s.spec.NotBefore.Equal(next.NotBefore) || !s.spec.NotAfter.Equal(next.NotAfter)
	exhausted := next.exhausted(s.st.Claimed)
	if exists && (moved || exhausted) && !s.decidePassed("edited") {
		return false
	}
	switch {
	case rescheduled:
		s.forgetSkips()
	case exists && (moved || s.spec.Schedule.excluded != next.Schedule.excluded):
		s.rewindSkips()
	}
	datesChanged := exists && s.spec.Schedule.excluded != next.Schedule.excluded && s.st.Cursor > s.env.Now // due fire times stay due

	from := s.env.Now
	if at := next.oneOff(); at != 0 && moved && !e.once {
		switch store, runs := s.admitOneOff(next, e); {
		case !store:
			return true
		case runs:
			from = min(from, at-1)
		case e.source.paused == nil:
			s.st.Last = max(s.st.Last, at) // mark it finished, so that a later pause and resume cannot run it
		}
	}

	switch {
	case !exists:
		s.retire("deleted", anyRun)
		s.resetCounters()
		s.awaitMigration(e)
		s.restoreProgress(next, e.source.progress)
	case rescheduled && (s.spec.oneOff() != 0 || next.oneOff() != 0):
		s.retire("rescheduled", func(r *run) bool { return !r.manual() || e.task })
	}
	if moved {
		s.pinBackfills()
	}
	s.redefine(next)
	if s.st.Mode == modeEnabled && (moved || exhausted || datesChanged || s.st.Cursor == 0) {
		s.resetCursor(from)
	}
	if e.once {
		s.runAsScheduled(next.oneOff())
	}
	return s.pauseAs(e.source.paused)
}

// runAsScheduled starts a one-off job immediately. It marks the job's fire time as decided, so that
// the job does not run a second time.
func (s *stepper) runAsScheduled(at micros) {
	s.st.Last = max(s.st.Last, at)
	s.runNow()
}

// resetCounters clears the counters and history left by a deleted job with the same ID.
func (s *stepper) resetCounters() {
	s.st.Mode, s.st.RemoveAt, s.st.Claimed, s.st.BusySince, s.st.OverlapUntil = modeEnabled, 0, 0, 0, 0
	s.st.Failure, s.st.Skips, s.st.OldSuccess, s.st.SuccessFire, s.st.Checkpoint = nil, nil, 0, 0, nil
	s.st.Counts, s.st.Recent = counts{Fires: uint64(len(s.st.Runs))}, nil // runs of the deleted job may still be live
}

// nextRev returns the revision number for a new definition. Pods cache definitions by this number,
// so it must never be reused. It is derived from the clock, because the previous number is lost
// when a tombstone is removed or a failover discards the latest write.
func (s *stepper) nextRev() uint64 { return max(s.st.SpecRev+1, uint64(s.env.Now)) } //nolint:gosec // the value is positive

// redefine makes next the job's current definition.
func (s *stepper) redefine(next *spec) {
	if s.spec != nil && (s.spec.EveryPod != next.EveryPod || s.spec.queue() != next.queue()) {
		s.cancelWaiting("edited", anyRun) // the job now runs on other pods
		s.st.Failure = nil
	}
	s.spec, s.ef.Spec = next, next
	s.st.Format, s.st.SpecRev = formatVersion, next.Rev
	if s.st.Epoch == "" {
		s.st.Epoch = s.env.Epoch
	}
	if keep := next.historySize(); len(s.st.Recent) > keep {
		s.st.dropOldest(len(s.st.Recent) - keep)
	}
	s.ef.Changed = true
}

// pause stops the job's schedule. Runs that are already claimed or queued are not affected. It
// returns false if the step must be repeated.
func (s *stepper) pause(e *event) bool {
	if e.until != 0 && e.until <= s.env.Now {
		s.ef.Err = &FieldError{Field: "until", Problem: e.until.time().Format(timeLayout) + " is in the past", Remedy: "use a future time, or omit it"}
		return true
	}
	if s.st.Mode == modePaused && e.until != 0 && (s.st.Until == 0 || e.until < s.st.Until) {
		return true // the longer pause already covers this one
	}
	if s.spec.sched.fixed() == 0 && !s.decidePassed("paused"+reasonSuffix(e.reason)) { // a one-off job keeps its only fire time
		return false
	}
	if s.st.Mode == modeEnabled {
		s.st.Since = s.env.Now
	}
	s.st.Mode, s.st.PauseReason, s.st.Until, s.st.Cursor, s.st.OverlapUntil = modePaused, cmp.Or(e.reason, s.st.PauseReason), e.until, 0, 0
	s.ef.Changed = true
	return true
}

// resumeAt ends a pause at time t. Fire times that passed during the pause are ignored and get no
// outcome. The exception is the fire time of a one-off job, which would otherwise never run. The
// job's misfire policy applies to that fire time.
func (s *stepper) resumeAt(t micros) {
	if s.st.Mode != modePaused {
		return
	}
	s.st.Mode, s.st.PauseReason, s.st.Since, s.st.Until = modeEnabled, "", 0, 0
	if at := s.spec.sched.fixed(); at != 0 {
		t = min(t, at-1)
	}
	s.resetCursor(t)
}

// updateSource records which job file the definition comes from. It is called when a put changes
// nothing else.
func (s *stepper) updateSource(f *putSource) {
	if f.name == "" || s.spec.Source == f.name && s.spec.RemovedAt == 0 {
		return
	}
	next := newSpec(s.spec.Job, s.nextRev())
	next.Source, next.expires = f.name, s.spec.expires
	s.redefine(next)
}

// markRemovedFromSource records that the job was removed from the job file that defined it.
func (s *stepper) markRemovedFromSource(file string) {
	if s.spec.Source != file || s.spec.RemovedAt != 0 {
		return
	}
	next := newSpec(s.spec.Job, s.nextRev())
	next.Source, next.RemovedAt, next.expires = file, s.env.Now, s.spec.expires
	s.redefine(next)
}

// pauseAs applies the pause p that accompanies a put. It does nothing if p is nil or has expired,
// or if the job is already paused.
func (s *stepper) pauseAs(p *Paused) bool {
	if p == nil || s.st.Mode == modePaused || !p.Until.IsZero() && microsOf(p.Until) <= s.env.Now {
		return true
	}
	return s.pause(&event{reason: p.Reason, until: microsOf(p.Until)})
}
