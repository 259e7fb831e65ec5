package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// placeTask moves a task that waits to its lane, and a finished task to the expiry line (R28).
func (s *stepper) placeTask() {
	if s.state.Idle() {
		s.effects.Queue = keyspace.WaitingQueue
		s.effects.Due = lane.ExpiryLine.ExpiryPosition(s.effects.Due)
		return
	}
	onlyWaits := s.claimedRuns() == 0 && !s.state.pausedBeforeItsRun() && !s.hasOtherWork()
	if s.state.ReadyAt() == 0 || !onlyWaits && !s.spec.Ordered {
		return
	}

	due := s.state.TaskDue(s.spec)
	start := due
	if s.spec.Ordered && s.state.Place.Fire != 0 {
		start = s.state.Place.Fire // the ticket can be far ahead of it
	}
	if start <= s.env.Now+lane.Horizon || s.spec.Ordered && s.state.Place.Kind == placeImmediate {
		s.enterLane(due)
		return
	}
	spread := clock.Micros(keyspace.Hash(s.spec.ID) % uint64(lane.Horizon-clock.Minute))
	s.effects.Due = min(cmp.Or(s.effects.Due, start), start-lane.Horizon+spread)
}

// enterLane places the record in its lane, in the order of the given time.
func (s *stepper) enterLane(due clock.Micros) {
	label := lane.LabelOf(s.spec)
	id := label.Lane()
	s.state.Lane = label.Encode(s.spec.ID)
	s.effects.Queue = keyspace.WaitingQueue
	s.effects.Due = id.Line().Position(due)
}

// TaskDue returns the time that orders an unfinished task among the others. A retry goes behind the
// tasks that are due before it, but a task keeps its place if its pod has failed or if it is ordered.
func (state *State) TaskDue(spec *jobdef.Spec) clock.Micros {
	if spec.Ordered && state.hasPlace(spec.OneOff()) {
		return state.Place.at()
	}
	if len(state.Runs) == 0 {
		return spec.OneOff()
	}
	run := &state.Runs[0]
	past := run.PastAttempts
	if spec.Ordered || len(past) == 0 || past[len(past)-1].Kind == jobtype.Lost {
		return run.Fire
	}
	return run.Due
}

// ReadyAt returns when a record in a lane needs its next step, or 0 if it has no run left. For a
// running task, that is the expiry of its claim.
func (state *State) ReadyAt() clock.Micros {
	if state.pausedBeforeItsRun() {
		return cmp.Or(state.Until, clock.MaxInstant)
	}
	if len(state.Runs) == 0 {
		return state.Cursor
	}
	return state.Runs[0].Due
}

func (state *State) pausedBeforeItsRun() bool {
	return state.Mode == ModePaused && len(state.Runs) == 0
}

// QueuedInGroup reports whether the record is a due task that waits in a group's lane. Its first run
// counts as queued, although no write has created that run yet.
func (state *State) QueuedInGroup(spec *jobdef.Spec, now clock.Micros) bool {
	due := state.Cursor != 0 && state.Cursor <= now && len(state.Runs) == 0
	return due && spec.Group != "" && spec.WaitsInLane()
}

// onlyWaitsForSlot reports whether the record needs no further step until it gets a group slot.
func (s *stepper) onlyWaitsForSlot() bool {
	allRunsWait := len(s.state.Runs) > 0 && s.claimedRuns() == 0
	return !s.timed && allRunsWait && !s.hasOtherWork()
}

// hasOtherWork reports whether the record needs a step that must not wait for a worker.
func (s *stepper) hasOtherWork() bool {
	return s.state.HasOutbox() || len(s.effects.Remaining) > 0 || s.state.OverlapUntil != 0
}

// A LaneEntry describes a record in a lane, without its definition.
type LaneEntry struct {
	lane.Label

	Key      string
	Stripe   int
	Position clock.Micros
	At       clock.Micros // the time for which the position stands; a ticket can put it after Ready
	Ready    clock.Micros // see State.ReadyAt
	Rev      uint64       // see State.Rank
	Running  bool
	Stray    bool // the record must leave the line: its label names another line, or its deadline has passed
}

// InLane reports whether the index entry of a record is in a lane.
func InLane(rec *storetype.Record) bool {
	return rec.Queue == keyspace.WaitingQueue && lane.LineAt(clock.FromTime(rec.Due)) >= lane.FirstPlainLine
}

// LaneEntryOf describes a record for which InLane is true.
func LaneEntryOf(rec *storetype.Record, state *State, now clock.Micros) LaneEntry {
	position := clock.FromTime(rec.Due)
	label := lane.DecodeLabel(rec.Key, state.Lane)
	id := label.Lane()
	running := len(state.Runs) > 0 && state.Runs[0].Claim != ""
	expired := label.Deadline != 0 && label.Deadline <= now && !running
	return LaneEntry{
		Label:    label,
		Key:      rec.Key,
		Stripe:   rec.Stripe,
		Position: position,
		At:       lane.TimeAt(position, now),
		Ready:    state.ReadyAt(),
		Rev:      state.Rank(),
		Running:  running,
		Stray:    id.Line() != lane.LineAt(position) || expired,
	}
}
