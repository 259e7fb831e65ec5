package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Transit is the part of a job's state that belongs to a migration or a restore (R33). It is
// immutable, and its methods accept nil. The JSON names are part of the stored format.
type Transit struct {
	// Arrived is the ID of the move that brought the job. The record is not removed until that move
	// has settled, because a resumed move would otherwise bring the job again.
	Arrived clock.Micros `json:"in,omitempty"`
	Local   bool         `json:"own,omitempty"` // the job was created in this store during the move

	// Waiting marks a job that was created while the store was receiving jobs. The source may have
	// a job with the same ID, so the job does not run until the migration has checked that.
	Waiting bool `json:"wait,omitempty"`

	Hold clock.Micros `json:"hold,omitempty"` // no run starts before this time, so that the job can be sealed

	// SkippedUntil is the time up to which a restore has skipped fire times, so that a resumed restore can
	// list them.
	SkippedUntil clock.Micros `json:"skip,omitempty"`

	// The migration has delayed the fire times that were due in this range. They are not misfires.
	From clock.Micros `json:"from,omitempty"`
	To   clock.Micros `json:"to,omitempty"`
}

// Waits reports whether the job must not run until the migration has checked its ID.
func (t *Transit) Waits() bool { return t != nil && t.Waiting }

// Holds reports whether the migration keeps the job from starting runs at now.
func (t *Transit) Holds(now clock.Micros) bool { return t != nil && now < t.Hold }

// excuses reports whether the migration has delayed a fire time with the given due time.
func (t *Transit) excuses(due clock.Micros) bool { return t != nil && t.From <= due && due <= t.To }

// OrZero returns a copy of t, or the zero Transit if t is nil.
func (t *Transit) OrZero() Transit {
	if t == nil {
		return Transit{}
	}
	return *t
}

// transitRecheck is how long the removal of a record is postponed while its move has not settled.
const transitRecheck = 2 * clock.Minute

// held reports whether a migration keeps the job from starting new triggers.
func (s *stepper) held() bool { return s.state.Transit.Holds(s.env.Now) }

// inTransit reports whether the record must be kept for a migration.
func (s *stepper) inTransit() bool {
	t := s.state.Transit
	if t == nil {
		return false
	}
	return t.Waiting || !s.env.Move.Settled(t.Arrived, s.env.Now, tombstoneRetention)
}

// keptForMove reports whether a migration postpones the removal of the record. An evacuation needs
// that for every record, because it takes a missing record for one that it has deleted itself. A
// client can still delete a job that is not in transit from a full store.
func (s *stepper) keptForMove() bool {
	if s.inTransit() {
		return true
	}
	return s.env.Move.Evacuable() && !s.env.StoreFull
}

// endTransit drops the job's transit once it has no effect.
func (s *stepper) endTransit() {
	if s.state.Transit == nil || s.inTransit() || s.held() {
		return
	}
	if s.state.Cursor == 0 || s.state.Cursor > s.state.Transit.To {
		s.state.Transit = nil
	}
}

// awaitMigration marks a job that is being created as waiting, if the source of a migration could
// have a job with the same ID.
func (s *stepper) awaitMigration(event *Event) {
	mayExistInSource := s.env.Move.Incoming() && !event.UniqueID && s.state.Transit.OrZero().Arrived != s.env.Move.ID
	if mayExistInSource && !simswitch.BreakWaiting {
		s.state.Transit = &Transit{Waiting: true}
	}
}

// skipPassed skips the fire times up to t, because they may have run in another store or in writes
// that the store has lost. That includes the runs that were queued, for example for a group slot.
// It reports whether it decided all fire times.
func (s *stepper) skipPassed(t clock.Micros, reason string) bool {
	if s.spec.AtLeastOnceTask() {
		return true
	}
	for i := 0; i < len(s.state.Runs); {
		if r := &s.state.Runs[i]; r.Claim == "" && r.Due <= t && r.startsAtMostOnce(s.spec) {
			s.end(i, EndedRun{Kind: jobtype.SkippedMisfire, End: s.env.Now, Reason: reason})
		} else {
			i++
		}
	}
	return s.decideThrough(t, reason)
}

// startsAtMostOnce reports whether the waiting run r must be skipped if it may have started
// already. Retries, manual runs, backfills and downstream runs are repeated instead, except for
// those of a task.
func (r *Run) startsAtMostOnce(spec *jobdef.Spec) bool {
	if spec.Reruns() {
		return false
	}
	return spec.Enqueued() || r.queuedScheduled()
}

// WaitedBy reports whether the job had a fire time or an unclaimed run that was due by t.
func (state *State) WaitedBy(t clock.Micros) bool {
	cursorDue := state.Cursor != 0 && state.Cursor <= t
	return cursorDue || slices.ContainsFunc(state.Runs, func(r Run) bool { return r.Claim == "" && r.Due <= t })
}
