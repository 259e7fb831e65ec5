package dispatch

import (
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	maxGroupReads = 16 // queries of groups' lanes in flight

	// The delay after a failed read doubles from 60 ms to about half a second.
	firstReadRetry   = 60 * clock.Millisecond
	maxReadDoublings = 3
)

// ErrIncomplete is the host's response to a serial read while tasks may still be on their way into
// the lane.
var ErrIncomplete = errors.New("the lane may be incomplete")

// A Read extends the head of one lane, in as many pages as it needs.
type Read struct {
	Queue   string
	Serial  bool // the read starts at the beginning of the lane, and confirms the order (R51)
	Ordered bool // the lane has had ordered tasks

	lane    *laneState
	since   time.Duration // when the read was requested, and later when it began
	began   clock.Micros
	queries []storetype.DueQuery // the rest of the line; nil until the read begins
	cursor  lane.Cursor
	found   []Observation
	omitted place // the first place for which a serial read had no room in found
}

// Queries returns the queries for the rest of the line. The next page is the first result that is
// not empty.
func (r *Read) Queries() []storetype.DueQuery { return r.queries }

// readQueue holds the reads of groups, which wait for each other because there can be thousands.
type readQueue struct {
	waiting  []*Read // highest priority first
	inFlight int
	movedAt  time.Duration // when one of them last got a page
	workers  int           // the sum of laneState.readers
}

// requestRead starts a read of a lane, unless it has one or must wait after a failure.
func (d *Dispatcher) requestRead(l *laneState) {
	if l.read == nil && l.retryAt <= d.now.Store {
		l.read = &Read{Queue: l.id.Queue, lane: l, since: d.now.Mono}
		d.queueRead(l.read)
	}
}

func (d *Dispatcher) queueRead(read *Read) {
	id := &read.lane.id
	if id.Group == "" {
		d.sendRead(read)
		return
	}
	i := len(d.reads.waiting)
	for i > 0 && d.reads.waiting[i-1].lane.id.Priority < id.Priority {
		i--
	}
	d.reads.waiting = slices.Insert(d.reads.waiting, i, read)
}

func (d *Dispatcher) startReads() {
	for len(d.reads.waiting) > 0 && d.reads.inFlight < maxGroupReads {
		read := d.reads.waiting[0]
		d.reads.waiting = d.reads.waiting[1:]
		if read.lane.read == read {
			d.sendRead(read)
		}
	}
}

func (d *Dispatcher) sendRead(read *Read) {
	if read.queries == nil {
		d.beginRead(read)
	}
	if read.lane.id.Group != "" {
		d.reads.inFlight++
	}
	d.host.Read(read)
}

func (d *Dispatcher) beginRead(read *Read) {
	l := read.lane
	l.missed = clock.Never
	read.began = d.now.Store
	read.since = d.now.Mono
	read.Serial = l.serial
	read.Ordered = l.ordered
	read.omitted = place{at: clock.Never}

	limit := l.pace.nextPage(d.now.Mono, l.readers, d.headLimit(l)/2)
	if read.Serial { // the page has the tasks to confirm, and those for the next read
		limit += max(limit, len(l.tasks)) + len(l.turns) + len(l.aside) + l.stages.claimed()
		for _, t := range l.tasks {
			t.known = true
		}
	} else {
		read.cursor = l.cursor
	}
	read.queries = l.id.Line().Queries(read.cursor, read.began)
	for i := range read.queries {
		read.queries[i].Stripes = l.stripes
		read.queries[i].Limit = min(limit, storetype.MaxBatch)
	}
}

// HandlePage processes the result of [Host.Read]. The page has one observation for each record, each
// with its Position and At. The dispatcher takes ownership of the page.
func (d *Dispatcher) HandlePage(read *Read, page []Observation, err error) {
	l := read.lane
	if l.id.Group != "" {
		d.reads.inFlight--
		if err == nil {
			d.reads.movedAt = d.now.Mono
		}
	}
	if l.read != read {
		return
	}
	if err != nil {
		d.noteFailure(l, err)
		d.endRead(l)
		return
	}

	d.addPage(read, page)
	switch {
	case len(read.queries) == 0 || d.hasEnough(read):
		d.extendHead(read)
		d.endRead(l)
	case d.mayAwaitRead(l):
		d.sendRead(read)
	default: // a long read must not delay the others
		d.queueRead(read)
	}
}

func (d *Dispatcher) noteFailure(l *laneState, err error) {
	if !errors.Is(err, ErrIncomplete) {
		d.activity.LastFailure = d.now.Mono
	}
	l.retryAt = d.now.Store + firstReadRetry<<min(l.failures, maxReadDoublings)
	l.failures++
}

func (d *Dispatcher) addPage(read *Read, page []Observation) {
	if len(page) == 0 {
		read.queries = nil
		return
	}
	for len(read.queries) > 1 && !inRange(&read.queries[0], page[0].Position) {
		read.queries = read.queries[1:]
	}
	last, query := &page[len(page)-1], &read.queries[0]
	read.cursor = lane.Cursor{At: last.At, Key: last.Key}
	query.From = last.Position.Time()
	query.AfterKey = last.Key
	query.Limit = min(4*query.Limit, 2*simswitch.ScanPage)

	own := slices.DeleteFunc(page, func(o Observation) bool {
		return !o.InLane || d.laneKeyOf(&o.Label) != read.lane.laneKey || !d.belongs(read.lane, &o)
	})
	read.found = append(read.found, own...)
	if read.Serial {
		d.keepFirstPlaces(read)
	}
}

func inRange(query *storetype.DueQuery, position clock.Micros) bool {
	return clock.FromTime(query.From) <= position && position < clock.FromTime(query.To)
}

// hasEnough reports whether a read has found a task that the pod could not use before. A serial read
// must also have passed that task's millisecond, unless it has no room for more tasks.
func (d *Dispatcher) hasEnough(read *Read) bool {
	if !read.Serial {
		return len(read.found) > 0
	}
	needed := read.omitted.at
	for i := range read.found {
		o := &read.found[i]
		if t := d.tasks[o.Key]; !d.departed.outdate(o) && (t == nil || t.stage == Waiting && !read.lane.usable(t)) {
			needed = o.At
			break
		}
	}
	return needed < read.cursor.At
}

// extendHead adds the result of a read to its lane.
func (d *Dispatcher) extendHead(read *Read) {
	l := read.lane
	end := read.cursor.At
	if len(read.queries) == 0 {
		end = clock.Never
	}
	l.cursor = read.cursor
	l.unread = end
	l.failures = 0
	l.retryAt = 0
	l.rewind(min(l.missed, read.omitted.at))

	for i := range read.found {
		o := &read.found[i]
		if d.tasks[o.Key] != nil {
			d.Observe(o)
		} else if !d.departed.outdate(o) {
			d.track(l, o)
		}
	}
	if read.Serial {
		d.confirm(read, end)
	}
}
