package slots

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

const (
	// Reservation is how long a granted slot waits for a worker, unless its run has missed one.
	Reservation = time.Second

	// maxRecordAge is how long a pod passes slots on without having read the group's record, in case it
	// misses the notification of another pod's request. Even after a stale read, the pod stops before a
	// migration moves the first task.
	maxRecordAge = storeio.MoveSettle - time.Second

	// Moving a slot leaves it idle for several round trips. After a short run, a pod therefore yields a
	// slot to another pod's earlier run of the same priority only once in each interval.
	shortRun      = 100 * time.Millisecond
	yieldInterval = 2 * time.Second
)

// reviewSlots keeps, passes on or releases each slot of a group.
func (t *Table) reviewSlots(g *group) {
	for i := 0; i < len(g.slots); {
		slot := g.slots[i]
		if holder := t.nextHolder(g, slot); holder != nil {
			g.slots[i] = holder
			i++
			continue
		}
		g.slots = slices.Delete(g.slots, i, i+1)
		if slot.counted && neverStarts(slot.run) {
			g.unused++
		}
	}
}

// nextHolder returns the slot itself if it is kept, the request to which it has passed, or nil if it is released.
func (t *Table) nextHolder(g *group, slot *Request) *Request {
	switch slot.stage { //nolint:exhaustive // the others hold no slot
	case running:
		return slot
	case reserved:
		return t.keepReserved(g, slot)
	case ended:
		if slot.run != nil && slot.Limits.Serial() && slot.Waiter.SuccessorHasWorker() {
			return slot // a lower priority would get the slot before the successor has requested it
		}
		if !slot.passes() {
			return nil
		}
		slot.stage = spare
		slot.took = 0
		if slot.run != nil {
			slot.took = t.now.Mono - slot.since
			slot.since = t.now.Mono
		}
	}
	return t.useSpare(g, slot)
}

func (t *Table) keepReserved(g *group, slot *Request) *Request {
	switch {
	case slot.Waiter.Yields() && t.hasBetterUse(g, slot):
	case slot.Waiter.Claiming() || t.now.Mono < t.expiryOf(slot):
		return slot
	default:
		t.noteMiss(slot)
	}
	slot.stage = expired
	t.answers = append(t.answers, Answer{slot, Expired})
	return nil
}

// hasBetterUse reports whether a slot that waits for a worker is wanted by a run with a higher priority, or
// by another pod that can start the slot's run.
func (t *Table) hasBetterUse(g *group, slot *Request) bool {
	if len(g.requests) > 0 && outranks(g.requests[0].Since, slot.Since) {
		return true
	}
	for rival := range g.state.Waiters(t.config.Member) {
		since := rival.Waits[0]
		if outranks(since, slot.Since) {
			return true
		}
		// An idle pod requests no further slot in the lane while it waits, so its later run counts too.
		if slot.Waiter.Shared() && (since <= slot.Since || lane.SameSlotPriority(since, slot.Since) && t.config.IdleHelper(rival.Session, slot)) {
			return true
		}
	}
	return false
}

// outranks reports whether one position in a group's order has a higher priority than another.
func outranks(a, b clock.Micros) bool { return a < b && !lane.SameSlotPriority(a, b) }

// useSpare is nextHolder for a spare (R53).
func (t *Table) useSpare(g *group, slot *Request) *Request {
	current := !g.uncertain && slot.session == t.session && t.now.Mono-g.syncedAt < maxRecordAge
	if !current || g.moving || !g.state.AllowsHandover(slot.limits.Limit) {
		return nil
	}

	rival, contested := g.state.FirstWaiter(t.config.Member)
	if len(g.requests) == 0 {
		wanted := t.now.Mono-slot.since < dispatch.BusyInterval && slot.Waiter.HasSuccessor(t.now.Store)
		if contested && slot.Waiter.SuccessorHasWorker() || !contested && wanted {
			return slot
		}
		return nil
	}

	first := g.requests[0]
	if g.state.Apply(first.limits, first.Due, t.now.Store) != slot.limits {
		return nil
	}
	mayPass := first.Passes && slot.took < shortRun && t.now.Mono < g.nextYield && lane.SameSlotPriority(first.Since, rival)
	if contested && rival < first.Since && !mayPass {
		g.nextYield = t.now.Mono + yieldInterval
		return nil
	}
	t.reserve(first)
	g.passedAt = t.now.Mono
	return first
}

// neverStarts reports whether a slot or a permit counts towards no rate. run is nil if none was claimed.
func neverStarts(run Run) bool {
	if run == nil {
		return true
	}
	at, decided := run.Start()
	return decided && at == 0
}
