package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/jobtype"
)

// OwnerRecheckInterval is how often an expired claim is checked while its owner is not known to be
// dead.
const OwnerRecheckInterval = 250 * clock.Millisecond

// nextDue returns the time at which the record needs its next step, or 0 if it needs none. It also
// sets effects.Remove if the record can be deleted. done reports whether this step finished all of
// its work.
func (s *stepper) nextDue(done bool) clock.Micros { //nolint:revive // done is input data, not a mode switch
	if s.spec == nil {
		return 0
	}
	if !done || s.state.OverlapUntil != 0 {
		return s.env.Now
	}

	due := clock.Micros(0)
	soonest := func(t clock.Micros) {
		s.timed = s.timed || t > s.env.Now
		if t != 0 && t <= s.env.Now && s.env.GroupWait != 0 {
			t = s.env.Now + s.env.GroupWait
		}
		earliest := due == 0 || t < due
		if t != 0 && earliest {
			due = t
		}
	}

	starts := !s.state.OutboxFull(s.spec) // otherwise the next acknowledgement wakes the job
	if starts {
		soonest(s.cursorDue())
	}
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		switch {
		case r.Claim != "" && r.Due <= s.env.Now:
			soonest(s.env.Now + OwnerRecheckInterval)
		case r.Claim != "":
			soonest(r.Due)
		case starts && !s.waitsForOthers(r):
			soonest(r.Due)
		}
	}
	if starts && s.backfillOrRolloutReady() {
		soonest(s.env.Now)
	}

	if s.state.Mode == ModePaused {
		soonest(s.state.Until)
	}
	if s.waitsWithDeadline() {
		soonest(s.spec.DeadlineAt())
	}
	if s.state.needsDelivery() {
		soonest(cmp.Or(s.state.Chain.RedeliverAt, s.env.Now))
	}
	if t := s.removalTime(); t != 0 {
		if t <= s.env.Now && s.keptForMove() {
			t = s.env.Now + transitRecheck
		}
		s.effects.Remove = s.env.Now >= t
		soonest(t)
	}
	return s.broadcastDue(due)
}

// backfillOrRolloutReady reports whether a backfill or a rollout has a run that could start now.
func (s *stepper) backfillOrRolloutReady() bool {
	if s.state.ReadyBackfill() >= 0 && s.hasRoom() {
		return true
	}
	_, podAvailable := s.waitingPods()
	return podAvailable && s.rolloutHasRoom()
}

// chooseQueue moves the record to an internal queue of the due index if it belongs there.
func (s *stepper) chooseQueue() {
	s.state.Lane = ""
	switch {
	case s.state.Transit.Waits():
		s.effects.Queue = keyspace.IncomingQueue
		s.effects.Due = s.env.Now
	case s.spec != nil && s.spec.Ordered && s.state.pausedBeforeItsRun():
		s.placeTask()
	case s.spec == nil || s.effects.Due == 0: // the record has no entry in the due index
	case s.state.EndedInFailure() && s.spec.IsTask():
		s.effects.Queue = keyspace.FailedQueue
		s.state.Lane = s.spec.QueueName() // so that counting the failed tasks needs no definitions
	case s.spec.WaitsInLane():
		s.placeTask()
	case s.env.Park && s.onlyWaitsForSlot():
		s.enterLane(s.state.Runs[0].DueAt(s.spec))
	}
}

// cursorDue returns the time at which the next scheduled fire time must be decided. It returns 0 if
// there is no such fire time, or if the decision must wait for a run to end.
func (s *stepper) cursorDue() clock.Micros {
	if s.state.Mode != ModeEnabled || s.state.Cursor == 0 {
		return 0
	}
	if s.atCapacity() && !s.canReplaceRun() {
		return 0
	}
	f := s.state.Cursor
	if s.activeRuns() > 0 && s.runsOneAtATime() && !s.skipsEagerly() {
		if s.spec.Overlap != jobtype.OverlapReplace {
			return 0
		}
		f = s.overlapping()
		if f == 0 {
			return 0
		}
	}
	return s.spec.DueAt(f)
}

// canReplaceRun reports whether a new fire time would cancel a live run.
func (s *stepper) canReplaceRun() bool {
	replaceable := func(r Run) bool { return r.Cancel == "" && !r.queuedManual() }
	return s.spec.Overlap == jobtype.OverlapReplace && slices.ContainsFunc(s.state.Runs, replaceable)
}
