package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/storetype"
)

// put creates a job, updates its definition, or re-creates a deleted job. It returns false if the
// step must be repeated because the old schedule has too many undecided fire times.
func (s *stepper) put(e *Event) bool {
	j := *e.Job
	if e.Once {
		j.Schedule = schedule.At((s.env.Now - s.env.Now%clock.Millisecond).Time())
	}
	if e.Task {
		s.ef.Fire = s.taskFire(j.Schedule.Fixed())
		j.Schedule = schedule.At(s.ef.Fire.Time())
	}
	if e.Source.Past && s.spec != nil && j.IsTask() {
		return true // an import must not undo a cancellation or a new start time
	}
	exists := s.exists()
	if j.Schedule = j.Schedule.ForStore(j.ID); j.Schedule.IsLegacy() && (!exists || s.spec.Schedule.WithoutExclusions() != j.Schedule.Kept().WithoutExclusions()) {
		s.ef.Err = j.Schedule.Err()
		return true
	}
	j.Schedule = j.Schedule.Kept()
	if exists {
		if e.Create {
			s.ef.Err = errs.ErrExists
			return true
		}
		if j.Revision != 0 && j.Revision < s.spec.Revision {
			return true
		}
		if j.Revision == 0 {
			j.Revision = s.spec.Revision
		}
		if s.spec.Problem == nil && s.spec.Equal(&j) {
			s.updateSource(&e.Source)
			return s.pauseAs(e.Source.Paused)
		}
	}
	next := jobdef.NewSpec(j, s.nextRev())
	next.Source, next.Expires = e.Source.Name, true
	return s.define(next, e)
}

// exists reports whether the record holds a job that is not deleted.
func (s *stepper) exists() bool { return s.spec != nil && s.st.Mode != ModeDeleted }

// define installs a new or changed definition and positions the cursor. It returns false if the
// step must be repeated.
func (s *stepper) define(next *jobdef.Spec, e *Event) bool {
	exists := s.exists()
	rescheduled := exists && s.spec.Schedule.WithoutExclusions() != next.Schedule.WithoutExclusions()
	moved := !exists || rescheduled || !s.spec.NotBefore.Equal(next.NotBefore) || !s.spec.NotAfter.Equal(next.NotAfter)
	exhausted := next.Exhausted(s.st.Claimed)
	if exists && (moved || exhausted) && !s.decidePassed("edited") {
		return false
	}
	switch {
	case rescheduled:
		s.forgetSkips()
	case exists && (moved || s.spec.Schedule.Exclusions() != next.Schedule.Exclusions()):
		s.rewindSkips()
	}
	datesChanged := exists && s.spec.Schedule.Exclusions() != next.Schedule.Exclusions() && s.st.Cursor > s.env.Now // due fire times stay due

	from := s.env.Now
	if at := next.OneOff(); at != 0 && moved && !e.Once {
		switch store, runs := s.admitOneOff(next, e); {
		case !store:
			return true
		case runs:
			from = min(from, at-1)
		case e.Source.Paused == nil:
			s.st.Last = max(s.st.Last, at) // mark it finished, so that a later pause and resume cannot run it
		}
	}

	switch {
	case !exists:
		s.retire("deleted", anyRun)
		s.resetCounters()
		s.awaitMigration(e)
		s.restoreProgress(next, e.Source.Progress)
	case rescheduled && (s.spec.OneOff() != 0 || next.OneOff() != 0):
		s.retire("rescheduled", func(r *Run) bool { return !r.Manual() || e.Task })
	}
	if moved {
		s.pinBackfills()
	}
	s.redefine(next)
	if s.st.Mode == ModeEnabled && (moved || exhausted || datesChanged || s.st.Cursor == 0) {
		s.resetCursor(from)
	}
	if e.Once {
		s.runAsScheduled(next.OneOff())
	}
	return s.pauseAs(e.Source.Paused)
}

// runAsScheduled starts a one-off job immediately. It marks the job's fire time as decided, so that
// the job does not run a second time.
func (s *stepper) runAsScheduled(at clock.Micros) {
	s.st.Last = max(s.st.Last, at)
	s.runNow()
}

// resetCounters clears the counters and history left by a deleted job with the same ID.
func (s *stepper) resetCounters() {
	s.st.Mode, s.st.RemoveAt, s.st.Claimed, s.st.BusySince, s.st.OverlapUntil = ModeEnabled, 0, 0, 0, 0
	s.st.Failure, s.st.Skips, s.st.OldSuccess, s.st.SuccessFire, s.st.Checkpoint = nil, nil, 0, 0, nil
	s.st.Counts, s.st.Recent = Counts{Fires: uint64(len(s.st.Runs))}, nil // runs of the deleted job may still be live
}

// nextRev returns the revision number for a new definition. Pods cache definitions by this number,
// so it must never be reused. It is derived from the clock, because the previous number is lost
// when a tombstone is removed or a failover discards the latest write.
func (s *stepper) nextRev() uint64 { return max(s.st.SpecRev+1, uint64(s.env.Now)) } //nolint:gosec // the value is positive

// redefine makes next the job's current definition.
func (s *stepper) redefine(next *jobdef.Spec) {
	if s.spec != nil && (s.spec.EveryPod != next.EveryPod || s.spec.QueueName() != next.QueueName()) {
		s.cancelWaiting("edited", anyRun) // the job now runs on other pods
		s.st.Failure = nil
	}
	s.spec, s.ef.Spec = next, next
	s.st.Format, s.st.SpecRev = format.Version, next.Rev
	if s.st.Epoch == "" {
		s.st.Epoch = s.env.Epoch
	}
	if keep := next.HistorySize(); len(s.st.Recent) > keep {
		s.st.dropOldest(len(s.st.Recent) - keep)
	}
	s.ef.Changed = true
}

// pause stops the job's schedule. Runs that are already claimed or queued are not affected. It
// returns false if the step must be repeated.
func (s *stepper) pause(e *Event) bool {
	if e.Until != 0 && e.Until <= s.env.Now {
		s.ef.Err = &storetype.FieldError{Field: "until", Problem: e.Until.Time().Format(clock.TimeLayout) + " is in the past", Remedy: "use a future time, or omit it"}
		return true
	}
	if s.st.Mode == ModePaused && e.Until != 0 && (s.st.Until == 0 || e.Until < s.st.Until) {
		return true // the longer pause already covers this one
	}
	if s.spec.Resolved.Fixed() == 0 && !s.decidePassed("paused"+reasonSuffix(e.Reason)) { // a one-off job keeps its only fire time
		return false
	}
	if s.st.Mode == ModeEnabled {
		s.st.Since = s.env.Now
	}
	s.st.Mode, s.st.PauseReason, s.st.Until, s.st.Cursor, s.st.OverlapUntil = ModePaused, cmp.Or(e.Reason, s.st.PauseReason), e.Until, 0, 0
	s.ef.Changed = true
	return true
}

// resumeAt ends a pause at time t. Fire times that passed during the pause are ignored and get no
// outcome. The exception is the fire time of a one-off job, which would otherwise never run. The
// job's misfire policy applies to that fire time.
func (s *stepper) resumeAt(t clock.Micros) {
	if s.st.Mode != ModePaused {
		return
	}
	s.st.Mode, s.st.PauseReason, s.st.Since, s.st.Until = ModeEnabled, "", 0, 0
	if at := s.spec.Resolved.Fixed(); at != 0 {
		t = min(t, at-1)
	}
	s.resetCursor(t)
}

// updateSource records which job file the definition comes from. It is called when a put changes
// nothing else.
func (s *stepper) updateSource(f *PutSource) {
	if f.Name == "" || s.spec.Source == f.Name && s.spec.RemovedAt == 0 {
		return
	}
	next := jobdef.NewSpec(s.spec.Job, s.nextRev())
	next.Source, next.Expires = f.Name, s.spec.Expires
	s.redefine(next)
}

// markRemovedFromSource records that the job was removed from the job file that defined it.
func (s *stepper) markRemovedFromSource(file string) {
	if s.spec.Source != file || s.spec.RemovedAt != 0 {
		return
	}
	next := jobdef.NewSpec(s.spec.Job, s.nextRev())
	next.Source, next.RemovedAt, next.Expires = file, s.env.Now, s.spec.Expires
	s.redefine(next)
}

// pauseAs applies the pause p that accompanies a put. It does nothing if p is nil or has expired,
// or if the job is already paused.
func (s *stepper) pauseAs(p *Paused) bool {
	if p == nil || s.st.Mode == ModePaused || !p.Until.IsZero() && clock.FromTime(p.Until) <= s.env.Now {
		return true
	}
	return s.pause(&Event{Reason: p.Reason, Until: clock.FromTime(p.Until)})
}
