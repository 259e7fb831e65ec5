package lane

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Line is a range of positions in keyspace.WaitingQueue (R28). It usually holds one lane.
type Line int64

// These lines divide the index into regions. A scan in index order finds urgent lanes first. A
// plain lane is one without a group.
const (
	ExpiryLine      Line = 0
	MarkerLine      Line = 1 // like ExpiryLine; only pods and clients up to version 0.6.0 put records there
	FirstPlainLine  Line = 2
	FirstGroupLine  Line = 1 << 17
	firstCommonLine Line = 1 << 19 // groups without a positive priority
	EndOfLines      Line = 1<<21 - 1
)

// A Region is the range of lines from First up to, but not including, End.
type Region struct{ First, End Line }

// Regions returns the regions over which [ID.Line] spreads the lanes evenly, in index order.
func Regions() []Region {
	return []Region{{FirstPlainLine, FirstGroupLine}, {FirstGroupLine, firstCommonLine}, {firstCommonLine, EndOfLines}}
}

const (
	timeBits = 32
	cycle    = clock.Millisecond << timeBits // the period after which positions repeat
	maxAge   = 48 * clock.Day                // the part of a cycle that stands for the past

	// Horizon is how long before its due time a task can be in its lane.
	Horizon = 10 * clock.Minute
)

// Line returns the line that holds the lane. The result is part of the stored format.
func (id *ID) Line() Line {
	first, end := firstCommonLine, EndOfLines
	switch {
	case id.Group == "":
		first, end = FirstPlainLine, FirstGroupLine
	case id.Jobs || id.Priority > 0:
		first, end = FirstGroupLine, firstCommonLine
	}
	hash := keyspace.Mix(keyspace.Hash(id.Queue)) ^ keyspace.Hash(cmp.Or(id.Group, id.Handler))
	if simswitch.SmallHash && id.Group != "" {
		hash = keyspace.Mix(hash % 4)
	}
	// The priorities have adjacent lines, so that they cannot collide with each other.
	middle := first + jobdef.MaxPriority + Line(hash>>1)%(end-first-2*jobdef.MaxPriority)
	return middle - Line(id.Priority)
}

// PlainLane returns the lane without a group that a queue and a handler have in this line, if any.
func (l Line) PlainLane(queue, handler string) (ID, bool) {
	id := ID{Queue: queue, Handler: handler}
	id.Priority = int(id.Line() - l)
	return id, max(id.Priority, -id.Priority) <= jobdef.MaxPriority
}

// LineAt returns the line that contains a position.
func LineAt(position clock.Micros) Line { return Line(position >> timeBits) }

// Start returns the lowest position of the line.
func (l Line) Start() clock.Micros { return clock.Micros(l) << timeBits }

// Position returns the position in the line of a run that is due at t.
func (l Line) Position(t clock.Micros) clock.Micros { return l.Start() + inCycle(t)/clock.Millisecond }

func inCycle(t clock.Micros) clock.Micros { return (t%cycle + cycle) % cycle }

// oldest returns the earliest time for which a position stands at now.
func oldest(now clock.Micros) clock.Micros { return now - now%clock.Millisecond - maxAge }

// TimeAt returns the due time for which a position stands at now.
func TimeAt(position, now clock.Micros) clock.Micros {
	offset := (position - LineAt(position).Start()) * clock.Millisecond
	return oldest(now) + inCycle(offset-oldest(now))
}

// A Cursor is a place in a line. It precedes the entries with a later time, and those with the same
// time and a greater key. The zero value precedes all entries.
type Cursor struct {
	At  clock.Micros
	Key string
}

// Queries returns the queries for the line's entries after a cursor, without stripes and limits.
// There are two if the range crosses the wrap of the positions.
func (l Line) Queries(after Cursor, now clock.Micros) []storetype.DueQuery {
	if after.At < oldest(now) || after.At >= oldest(now)+cycle {
		after = Cursor{At: oldest(now)}
	}
	queries := l.Between(after.At, clock.MaxInstant, now)
	queries[0].AfterKey = after.Key
	return queries
}

// Between returns the queries for the line's entries with a time in [from, to), without stripes and
// limits. There are two if the range crosses the wrap of the positions.
func (l Line) Between(from, to, now clock.Micros) []storetype.DueQuery {
	from = max(from, oldest(now))
	to = min(to, oldest(now)+cycle)
	if from/clock.Millisecond >= to/clock.Millisecond {
		return nil
	}
	first, end := l.Position(from), l.Position(to)
	if first < end {
		return []storetype.DueQuery{Query(first, end)}
	}
	return []storetype.DueQuery{Query(first, (l + 1).Start()), Query(l.Start(), end)}
}

// Query returns the query for the positions in [from, to), without stripes and a limit.
func Query(from, to clock.Micros) storetype.DueQuery {
	return storetype.DueQuery{Queue: keyspace.WaitingQueue, From: from.Time(), To: to.Time()}
}

// NextHead returns the first position after the given one at which the oldest entries of a line can
// be. That is the start of the next line, or the part of this line from before the wrap.
func NextHead(position, now clock.Micros) clock.Micros {
	line := LineAt(position)
	if wrapped := line.Position(oldest(now)); position < wrapped {
		return wrapped
	}
	return (line + 1).Start()
}

// ExpiryPosition returns the position in ExpiryLine or MarkerLine of a record that can be removed at t.
func (l Line) ExpiryPosition(t clock.Micros) clock.Micros {
	return min(l.Start()+(t+clock.Second-1)/clock.Second, (l+1).Start()-1)
}

// Expired returns the query for the records that can be removed at now, without stripes and a limit.
func (l Line) Expired(now clock.Micros) storetype.DueQuery {
	return Query(l.Start()+1, l.ExpiryPosition(now+1))
}

// GroupQueries returns the queries for all lanes that a group can have in a queue, without stripes
// and limits.
func GroupQueries(queue, group string) []storetype.DueQuery {
	urgent := (&ID{Queue: queue, Group: group, Jobs: true}).Line()
	common := (&ID{Queue: queue, Group: group}).Line()
	return []storetype.DueQuery{
		Query((urgent - jobdef.MaxPriority).Start(), (urgent + jobdef.MaxPriority + 1).Start()),
		Query(common.Start(), (common + jobdef.MaxPriority + 1).Start()),
	}
}
