package slots

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// A run in a group needs a slot and a worker at the same time. It normally gives up either while it
// waits for the other, so it would starve on a busy pod in a busy group. A run that has missed a slot
// for lack of a worker therefore keeps one of the two for a limited time, and waits for the one that
// becomes free more often (R40).

// A miss describes the latest slot of a series that expired before its run got a worker.
type miss struct {
	waiter    Waiter
	grantedAt time.Duration
	slotWait  time.Duration // how long the request was pending
	timeout   time.Duration // how long the next run may keep a resource while it lacks the other
	keeps     resource      // noResource until the series has had a worker, and has requested a slot again
}

// A resource is one of the two things that a run in a group needs.
type resource uint8

const (
	noResource resource = iota
	slotResource
	workerResource
)

func (t *Table) noteMiss(slot *Request) {
	if len(t.missed) >= simswitch.MaxLanes { // the entries of work that has run elsewhere accumulate
		clear(t.missed)
	}
	previous, _ := t.missOf(slot)
	t.missed[slot.Series] = miss{waiter: slot.Waiter, grantedAt: slot.since, slotWait: slot.took, timeout: max(Reservation, previous.timeout)}
}

// missOf returns the latest miss of a request's series. A run that has since left, usually for another
// pod, has not starved.
func (t *Table) missOf(r *Request) (miss, bool) {
	m, ok := t.missed[r.Series]
	if !ok || m.waiter.Gone() {
		return miss{}, false
	}
	return m, true
}

// extendTimeout is called for a new request. After a miss, it extends the timeout to cover the shorter
// of the two waits, which is enough and leaves the least time idle.
func (t *Table) extendTimeout(r *Request) {
	if m, ok := t.missOf(r); ok && m.keeps == noResource {
		workerWait := t.now.Mono - m.grantedAt
		m.timeout += 2 * min(m.slotWait, workerWait)
		m.keeps = slotResource
		if m.slotWait < workerWait {
			m.keeps = workerResource
		}
		t.missed[r.Series] = m
	}
}

func (t *Table) forgetMiss(slot *Request) {
	if !slot.Recurs || !slot.refused {
		delete(t.missed, slot.Series)
	}
}

// keepTimeout returns how long a run may keep a resource because of a miss, or 0.
func (t *Table) keepTimeout(r *Request, kept resource) time.Duration {
	if m, _ := t.missOf(r); m.keeps == kept {
		return m.timeout
	}
	return 0
}

// expiryOf returns when a reserved slot stops waiting for a worker.
func (t *Table) expiryOf(slot *Request) time.Duration {
	return slot.since + max(Reservation, t.keepTimeout(slot, slotResource))
}

// WorthAWorker reports whether a new request is likely to use a worker that is kept until the store
// responds. Each request to a full group would otherwise leave one idle for a round trip.
func (t *Table) WorthAWorker(r *Request) bool {
	return !r.group.failed && (!r.group.full || t.keepTimeout(r, workerResource) > 0)
}

// yieldRoundTrips is how long a pod takes to get a slot that another pod releases on request: a
// notification and a write in each direction, and a conflict.
const yieldRoundTrips = 8

// KeepWorkerFor returns how much longer a refused request may keep its worker. The result can shrink at
// any time. A shared run is usually refused because another pod has an unused slot for it. If the run
// gave up its worker before that pod yields, busy pods could pass the slot around without starting it.
func (t *Table) KeepWorkerFor(r *Request) time.Duration {
	timeout := t.keepTimeout(r, workerResource)
	if timeout > 0 && !t.competesWithOtherPods(r) {
		timeout = 0
	}
	if r.Waiter.Shared() {
		timeout = max(timeout, yieldRoundTrips*t.conditions.RoundTrip)
	}
	return r.since + timeout - t.now.Mono
}

// competesWithOtherPods reports whether only the runs of other pods stand between a refused run and its
// start. Otherwise a kept worker would block a run of this pod that must go first.
func (t *Table) competesWithOtherPods(r *Request) bool {
	needsWorker := func(slot *Request) bool { return slot.stage == reserved && slot.Waiter.Yields() }
	if r.group.failed || r.Waiter.Outranked() || slices.ContainsFunc(r.group.slots, needsWorker) {
		return false
	}
	return r.group.state.HasOtherPods(t.config.Member)
}
