package dispatch

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// maxTiedTasks is the number of serial tasks with one due time that still run in the order in which
// they were enqueued. The index orders them by key, so a read must find all of them.
const maxTiedTasks = 2000

// confirm marks the tasks whose predecessors a serial read must have found (R51). The read has
// covered the times before end.
func (d *Dispatcher) confirm(read *Read, end clock.Micros) {
	l := read.lane
	seen := l.seen
	l.seen = nil
	found, tied := make(map[place]bool, len(read.found)), 0
	for i := range read.found {
		o := &read.found[i]
		found[placeOf(o)] = true
		if o.At == end {
			tied++
		}
		if d.tasks[o.Key] == nil && len(l.seen) < d.headLimit(l) {
			l.seen = append(l.seen, placeOf(o).hash())
		}
	}
	for _, t := range slices.Clone(l.tasks) {
		covered := t.at < end || t.at == end && tied >= maxTiedTasks
		switch {
		case !covered || !t.known && !slices.Contains(seen, t.hash()): // the read proves nothing
		case !found[t.place]:
			d.distrust(t)
		case min(t.at, t.ready) <= read.began: // until it is due, a new task can go before it
			t.confirmed = true
		}
	}
}
