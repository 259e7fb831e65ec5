package dispatch

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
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
	found, tied := make(map[*Task]bool, len(l.tasks)), 0
	for _, o := range read.found {
		if o.At == end {
			tied++
		}
		switch t := d.tasks[o.Key]; {
		case t != nil && t.place == placeOf(o):
			found[t] = true
		case t == nil && len(l.seen) < d.headLimit(l):
			l.seen = append(l.seen, placeOf(o).hash())
		}
	}
	for _, t := range slices.Clone(l.tasks) {
		covered := t.at < end || t.at == end && tied >= maxTiedTasks
		switch {
		case !covered || !t.known && !slices.Contains(seen, t.hash()) && !simswitch.BreakConfirm: // the read proves nothing
		case !found[t]:
			d.distrust(t)
		case min(t.at, t.ready) <= read.began: // until it is due, a new task can go before it
			t.confirmed = true
		}
	}
}
