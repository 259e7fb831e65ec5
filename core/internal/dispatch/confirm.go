package dispatch

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// keepFirstPlaces sorts the result of a serial read, and limits it to the tasks for the head and for
// the next read. The index sorts the tasks of one millisecond by key, so a read must pass all of them
// to find the first, and their number has no limit.
func (d *Dispatcher) keepFirstPlaces(read *Read) {
	read.found = slices.DeleteFunc(read.found, func(o Observation) bool {
		// A long read can outlast the memory of a departure.
		return placeOf(&o).compare(read.omitted) >= 0 || d.departed.outdate(&o) && d.tasks[o.Key] == nil
	})
	slices.SortFunc(read.found, func(a, b Observation) int { return placeOf(&a).compare(placeOf(&b)) })

	l := read.lane
	room := 2*d.headLimit(l) + len(l.guests) + len(l.turns) + len(l.aside) + l.stages.claimed()
	if len(read.found) > room {
		read.omitted = placeOf(&read.found[room])
		read.found = slices.Delete(read.found, room, len(read.found))
	}
}

// confirm marks the tasks whose predecessors a serial read must have found (R51). The read has
// covered the times before end.
func (d *Dispatcher) confirm(read *Read, end clock.Micros) {
	l := read.lane
	seen := l.seen
	l.seen = nil
	found := make(map[*Task]bool, len(l.tasks))
	for i := range read.found {
		o := &read.found[i]
		switch t := d.tasks[o.Key]; {
		case t != nil && t.place == placeOf(o):
			found[t] = true
		case t == nil && len(l.seen) < d.headLimit(l):
			l.seen = append(l.seen, placeOf(o).hash())
		}
	}
	for _, t := range slices.Clone(l.tasks) {
		covered := t.at < end && t.compare(read.omitted) < 0
		switch {
		case !covered || !t.known && !slices.Contains(seen, t.hash()) && !simswitch.BreakConfirm: // the read proves nothing
		case !found[t]:
			d.distrust(t)
		case min(t.at, t.ready) <= read.began: // until it is due, a new task can go before it
			t.confirmed = true
		}
	}
}
