package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// put creates a job, updates its definition, or re-creates a deleted job. It returns false if the
// step must be repeated because the old schedule has too many undecided fire times.
func (s *stepper) put(event *Event) bool {
	if event.Debounces() {
		return s.debounce(event)
	}
	j := *event.Job
	if event.Once {
		j.Schedule = jobtype.Schedule(schedule.At((s.env.Now - s.env.Now%clock.Millisecond).Time()))
	}
	if event.Task {
		s.effects.Fire = s.taskFire(j.FireSchedule().Fixed())
		j.Schedule = jobtype.Schedule(schedule.At(s.effects.Fire.Time()))
	}
	if event.Source.Past && s.spec != nil && j.IsTask() {
		return true // an import must not undo a cancellation or a new start time
	}

	exists := s.exists()
	j.Schedule = jobtype.Schedule(j.FireSchedule().ForStore(j.ID))
	if j.FireSchedule().IsLegacy() && !s.hasSchedule(j.FireSchedule().Kept()) {
		s.effects.Err = j.FireSchedule().Err()
		return true
	}
	j.Schedule = jobtype.Schedule(j.FireSchedule().Kept())

	if exists && event.ReuseID && len(s.state.Runs) == 0 && !s.state.AwaitsRun(s.spec) {
		return s.define(s.replacementOf(&j), event)
	}
	if exists {
		if event.Create {
			s.effects.Err = errs.ErrExists
			return true
		}
		if j.Revision != 0 && j.Revision < s.spec.Revision {
			return true
		}
		if j.Revision == 0 {
			j.Revision = s.spec.Revision
		}
		if s.spec.Defines(&j) {
			s.updateSource(&event.Source)
			return s.pauseAs(event.Source.Paused)
		}
	}

	var next *jobdef.Spec
	if exists {
		next = s.spec.Revise(j, s.nextRev())
		next.Source = jobsource.Update(s.spec.Source, event.Source.Name)
	} else {
		next = jobdef.NewSpec(j, s.nextRev())
		next.Source = event.Source.Name
	}
	next.RemovedAt = event.Source.RemovedAt
	next.Expires = true
	next.KeyFire = s.inheritedKeyFire(next)
	return s.define(next, event)
}

// exists reports whether the record holds a job that is not deleted.
func (s *stepper) exists() bool { return s.spec != nil && s.state.Mode != ModeDeleted }

// hasSchedule reports whether the job exists and has the given schedule, apart from excluded dates.
func (s *stepper) hasSchedule(other schedule.Schedule) bool {
	return s.exists() && s.spec.FireSchedule().WithoutExclusions() == other.WithoutExclusions()
}

// define installs a new or changed definition and positions the cursor. It returns false if the
// step must be repeated.
func (s *stepper) define(next *jobdef.Spec, event *Event) bool {
	exists := s.exists()
	rescheduled := exists && !s.hasSchedule(next.FireSchedule())
	sameBounds := exists && s.spec.NotBefore.Equal(next.NotBefore) && s.spec.NotAfter.Equal(next.NotAfter)
	moved := rescheduled || !sameBounds // also true for a new job
	scheduleEnds := moved || next.Exhausted(s.state.Claimed)
	keepsFireTime := exists && s.spec.AfterCompletion() && next.AfterCompletion() // it is computed again
	from := s.env.Now                                                             // the new schedule applies after this time
	if exists && scheduleEnds && !keepsFireTime {
		from = s.switchTime(next, event)
		if !s.decideThrough(from, "edited") {
			return false
		}
	}

	datesChanged := exists && s.spec.FireSchedule().Exclusions() != next.FireSchedule().Exclusions()
	switch {
	case rescheduled:
		s.forgetSkips()
	case exists && moved, datesChanged:
		s.rewindSkips()
	}
	datesMoveCursor := datesChanged && s.state.Cursor > s.env.Now // due fire times stay due

	if at := next.OneOff(); at != 0 && moved && !event.Once {
		store, runs := s.admitOneOff(next, event, from)
		switch {
		case !store:
			return true
		case runs:
			from = min(from, at-1)
		case event.Source.Paused == nil:
			s.state.Last = max(s.state.Last, at) // mark it finished, so that a later pause and resume cannot run it
		}
	}

	switch {
	case !exists:
		s.retire("deleted", anyRun)
		s.resetCounters()
		s.awaitMigration(event)
		s.restoreProgress(next, event.Source.Progress)
		from = s.inherit(next, event.Source.Inherited, from)
	case !rescheduled: // the live runs continue under the new definition
	case s.spec.OneOff() != 0 || next.OneOff() != 0:
		s.retire("rescheduled", func(r *Run) bool { return !r.Manual() || event.Task })
	}

	if exists && moved {
		s.pinBackfills()
	}
	s.prepareInterval(next)
	s.redefineJoin(next)
	s.redefine(next)
	s.startSuccessTimer()

	needsCursor := scheduleEnds || datesMoveCursor || s.state.Cursor == 0
	if s.state.Mode == ModeEnabled && needsCursor {
		s.resetCursor(from)
	}
	if event.Once {
		s.runAsScheduled(next.OneOff())
	}
	return s.pauseAs(event.Source.Paused)
}

// switchTime returns the time after which an edited schedule replaces the old one. That is now,
// unless the job is behind: it then catches up on the new schedule, from its oldest due fire time on.
func (s *stepper) switchTime(next *jobdef.Spec, event *Event) clock.Micros {
	if s.state.Cursor == 0 || event.Once || next.IsTask() || next.Exhausted(s.state.Claimed) {
		return s.env.Now
	}
	if first := next.FirstFrom(s.state.Cursor); first != 0 {
		return min(first-1, s.env.Now)
	}
	return s.env.Now
}

// runAsScheduled starts a one-off job immediately. It marks the job's fire time as decided, so that
// the job does not run a second time.
func (s *stepper) runAsScheduled(at clock.Micros) {
	s.state.Last = max(s.state.Last, at)
	s.runNow("")
}

// resetCounters clears the counters and history left by a deleted job with the same ID.
func (s *stepper) resetCounters() {
	s.state.Mode = ModeEnabled
	s.state.RemoveAt = 0
	s.state.Claimed = 0
	s.state.BusySince = 0
	s.state.OverlapUntil = 0
	s.state.Failure = nil
	s.state.IrregularFailure = nil
	s.state.WorkTime = 0
	s.state.streak = streakMark{}
	s.state.Skips = nil
	s.state.OldSuccess = 0
	s.state.SuccessFire = 0
	s.state.IntervalStart = 0
	s.state.Join = nil
	s.state.Checkpoint = nil
	// Runs of the deleted job may still be live.
	s.state.Counts = Counts{Fires: uint64(len(s.state.Runs))}
	s.state.Recent = nil
}

// nextRev returns the revision number for a new definition. Pods cache definitions by this number,
// so it must never be reused. It is derived from the clock, because the previous number is lost
// when a tombstone is removed or a failover discards the latest write.
func (s *stepper) nextRev() uint64 { return max(s.state.SpecRev+1, uint64(s.env.Now)) }

// redefine makes next the job's current definition.
func (s *stepper) redefine(next *jobdef.Spec) {
	if s.spec != nil && !runOnSamePods(s.spec, next) {
		s.cancelWaiting("edited", anyRun)
		s.state.Failure = nil
	}
	if s.spec == nil {
		s.state.Compact = next.Enqueued() // EncodeSpec clears it if the task has no compact form
	}
	s.spec = next
	s.effects.Spec = next
	s.state.Format = format.Version
	s.state.SpecRev = next.Rev
	if s.state.Epoch == "" {
		s.state.Epoch = s.env.Epoch
	}
	if keep := next.HistorySize(); len(s.state.Recent) > keep {
		s.state.dropOldest(len(s.state.Recent) - keep)
	}
	s.effects.Changed = true
}

func runOnSamePods(a, b *jobdef.Spec) bool {
	return a.EveryPod == b.EveryPod && a.QueueName() == b.QueueName()
}

// pause stops the job's schedule. Runs that are already claimed or queued are not affected. It
// returns false if the step must be repeated.
func (s *stepper) pause(event *Event) bool {
	if event.Until != 0 && event.Until <= s.env.Now {
		s.effects.Err = &storetype.FieldError{
			Field:   "until",
			Problem: event.Until.Time().Format(clock.TimeLayout) + " is in the past",
			Remedy:  "use a future time, or omit it",
		}
		return true
	}
	endsEarlier := s.state.Until == 0 || event.Until < s.state.Until
	if s.state.Mode == ModePaused && event.Until != 0 && endsEarlier {
		return true // the longer pause already covers this one
	}
	keepsFireTime := s.spec.Resolved.Fixed() != 0 || s.spec.AfterCompletion() // the job has only one
	if !keepsFireTime && !s.decidePassed("paused"+reasonSuffix(event.Reason)) {
		return false
	}

	if s.state.Mode == ModeEnabled {
		s.state.Since = s.env.Now
	}
	s.state.Mode = ModePaused
	s.state.PauseReason = cmp.Or(event.Reason, s.state.PauseReason)
	s.state.Until = event.Until
	s.state.Cursor = 0
	s.state.OverlapUntil = 0
	s.effects.Changed = true
	return true
}

// resumeAt ends a pause at time t. Fire times that passed during the pause are ignored and get no
// outcome. The exception is the fire time of a one-off job, which would otherwise never run. The
// job's misfire policy applies to that fire time.
func (s *stepper) resumeAt(t clock.Micros) {
	if s.state.Mode != ModePaused {
		return
	}
	s.state.Mode = ModeEnabled
	s.state.PauseReason = ""
	s.state.Since = 0
	s.state.Until = 0
	s.restartSuccessTimer(t)
	if at := s.spec.Resolved.Fixed(); at != 0 {
		t = min(t, at-1)
	}
	s.resetCursor(t)
}

// updateSource records which job file the definition comes from. It is called when a put changes
// nothing else.
func (s *stepper) updateSource(source *PutSource) {
	name := jobsource.Update(s.spec.Source, source.Name)
	addsLocation := s.spec.Source == jobsource.File(name) && !jobsource.InDirectory(name) // not worth rewriting every job after an upgrade
	unchanged := (s.spec.Source == name || addsLocation) && s.spec.RemovedAt == source.RemovedAt
	if source.Name == "" || unchanged {
		return
	}
	next := s.spec.Revise(s.spec.Job, s.nextRev())
	next.Source = name
	next.KeyFire = s.spec.KeyFire
	next.Expires = s.spec.Expires
	s.redefine(next)
}

// markRemovedFromSource records that the job was removed from the job file that defined it.
func (s *stepper) markRemovedFromSource(file string) {
	if !jobsource.Matches(s.spec.Source, file) || s.spec.RemovedAt != 0 {
		return
	}
	next := s.spec.Revise(s.spec.Job, s.nextRev())
	next.Source = s.spec.Source
	next.RemovedAt = s.env.Now
	next.KeyFire = s.spec.KeyFire
	next.Expires = s.spec.Expires
	s.redefine(next)
}

// pauseAs applies the pause that accompanies a put. It does nothing if paused is nil or has
// expired, or if the job is already paused.
func (s *stepper) pauseAs(paused *jobtype.Paused) bool {
	if paused == nil || s.state.Mode == ModePaused {
		return true
	}
	if !paused.Until.IsZero() && clock.FromTime(paused.Until) <= s.env.Now {
		return true
	}
	return s.pause(&Event{Reason: paused.Reason, Until: clock.FromTime(paused.Until)})
}
