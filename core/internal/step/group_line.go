package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Line is the sequence of parked jobs that share a group, a queue and a handler (R28). All lines
// are stored in the queue keyspace.WaitingQueue of the due index. An entry's "due time" is a
// position: its high bits identify the line, and its low bits are the second in which the run
// became due.
//
// Two lines can have the same number. Their jobs then share one line, which only affects the order.
type Line int64

// A position must be less than 2^53, because Redis stores it as a floating-point number.
const (
	lineSecondBits = 32
	lineCount      = 1<<21 - 2
)

// LineOf returns the line in which a job waits.
func LineOf(spec *jobdef.Spec) Line {
	return Line(1 + keyspace.Hash(spec.Group+"\n"+spec.QueueName()+"\n"+spec.HandlerName())%lineCount)
}

// LineAt returns the line that contains a position.
func LineAt(position clock.Micros) Line { return Line(position >> lineSecondBits) }

// Position returns the position in the line of a run that became due at t.
func (l Line) Position(t clock.Micros) clock.Micros {
	return clock.Micros(l)<<lineSecondBits | min(t/clock.Second, 1<<lineSecondBits-1)
}

// Query returns the query for the line's entries, without its stripes.
func (l Line) Query(limit int) storetype.DueQuery {
	return storetype.DueQuery{Queue: keyspace.WaitingQueue, From: l.Position(0).Time(), To: (l + 1).Position(0).Time(), Limit: limit}
}

// onlyWaitsForSlot reports whether the record needs no further step until it gets a group slot.
func (s *stepper) onlyWaitsForSlot() bool {
	allRunsWait := len(s.state.Runs) > 0 && s.claimedRuns() == 0
	otherWork := s.state.HasOutbox() || len(s.effects.Remaining) > 0 || s.state.OverlapUntil != 0
	return !s.timed && allRunsWait && !otherWork
}
