package dispatch

import (
	"cmp"
	"math"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// A pod tracks at most simswitch.MaxLanes lanes of each queue. If it owns more, they take turns in its memory.

const (
	evictionSample = 8

	minSearchInterval = 100 * time.Millisecond
)

// overflow describes the lanes for which the pod has had no room.
type overflow struct {
	readyAt    clock.Micros // when the first of them can use a worker; never if there is none
	searchedAt time.Duration

	// A scan finds the lanes in the order of their lines. Only the lines from first on may displace
	// lanes that wait for workers, so that the early lines do not win every time.
	first lane.Line
	next  lane.Line // the value of first for the next scan
}

// makeRoom reports whether the pod can track another lane, whose task is ready at the given time.
func (d *Dispatcher) makeRoom(id *lane.ID, ready clock.Micros) bool {
	if d.laneCount[id.Queue] < simswitch.MaxLanes || id.Group == "" {
		return true
	}
	victim := d.leastUrgentLane(id.Queue)
	if victim == nil { // all lanes have workers, whose number is limited too
		return true
	}

	o, line := &d.overflow, id.Line()
	order := cmp.Or(cmp.Compare(max(ready, d.now.Store), d.neededAt(victim)), victim.id.Priority-id.Priority)
	hasTurn := order == 0 && line >= o.first
	if order < 0 || hasTurn && victim.pace.turnAt != 0 {
		o.readyAt = min(o.readyAt, d.neededAt(victim))
		d.abandon(victim)
		return true
	}
	o.readyAt = min(o.readyAt, max(ready, d.now.Store))
	if hasTurn {
		o.next = min(cmp.Or(o.next, line), line)
	}
	return false
}

// leastUrgentLane returns the least urgent of a few random lanes of groups in a queue, or nil.
func (d *Dispatcher) leastUrgentLane(queue string) (victim *laneState) {
	seen := 0
	for _, l := range d.lanes {
		if l.id.Queue != queue || l.id.Group == "" || l.inUse() {
			continue
		}
		if victim == nil || d.compareUrgency(victim, l) < 0 {
			victim = l
		}
		if seen++; seen == evictionSample {
			break
		}
	}
	return victim
}

// inUse reports whether the lane is being read, or has a worker of this pod or of another.
func (l *laneState) inUse() bool {
	return l.read != nil || l.stages.preparing()+l.stages.claimed() > 0 || len(l.tasks) > 0 && l.tasks[0].running
}

func (d *Dispatcher) compareUrgency(a, b *laneState) int {
	return cmp.Or(cmp.Compare(d.neededAt(a), d.neededAt(b)), b.id.Priority-a.id.Priority, cmp.Compare(a.pace.turnAt, b.pace.turnAt))
}

// neededAt estimates when a lane can next use a worker.
func (d *Dispatcher) neededAt(l *laneState) clock.Micros {
	at := min(d.wantsWorkerAt(l))
	if at == clock.Never || l.checkAt != 0 {
		at = min(at, d.now.Store+clock.FromDuration(d.pollInterval()))
	}
	return max(at, d.now.Store)
}

// nextSearch returns the time until the lanes for which there was no room should get their turn.
func (d *Dispatcher) nextSearch() time.Duration {
	o, interval := &d.overflow, minSearchInterval
	if o.readyAt == clock.Never {
		return math.MaxInt64
	}
	if len(d.lanes) >= simswitch.MaxLanes/2 && d.chooser.Waiting() {
		interval = d.pollInterval()
	}
	return max(min(o.readyAt-d.now.Store, maxSleep).Duration(), o.searchedAt+interval-d.now.Mono)
}

func (d *Dispatcher) findForgotten() {
	if d.nextSearch() <= 0 {
		d.overflow = overflow{readyAt: clock.Never, searchedAt: d.now.Mono, first: d.overflow.next}
		d.host.Scan()
	}
}
