package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/rules"
)

// A run in a group needs a slot and a worker at the same time. It normally gives up either while it
// waits for the other, so it would starve on a busy pod in a busy group. A run that has missed a slot
// for lack of a worker therefore keeps whichever it gets first for a limited time (R40).

// keptWorkersDivisor limits the workers that wait for slots to this fraction of all, but at least one.
const keptWorkersDivisor = 4

// A slotWaiter is a job or a lane. The tasks of a lane count as one waiter, because a slot that
// passes from one of them to the next does not starve the lane.
type slotWaiter struct {
	job  string
	lane lane.ID
}

func waiterOf(job *heldJob) slotWaiter {
	if job.turn != nil {
		return slotWaiter{lane: job.turn.Lane()}
	}
	return slotWaiter{job: job.rec.Key}
}

// A missedSlot describes the latest slot whose reservation expired before its waiter got a worker.
type missedSlot struct {
	grantedAt time.Duration
	slotWait  time.Duration // how long the request was pending
	timeout   time.Duration // how long the waiter may keep a slot or a worker while it lacks the other
	retrying  bool          // the waiter has had a worker since, and has requested a slot again
}

// noteMissedSlot is called when an unused slot expires.
func (h *heldGroups) noteMissedSlot(slot *groupSlot) {
	if len(h.missed) >= rules.MaxLanes { // the entries of work that has run elsewhere accumulate
		clear(h.missed)
	}
	waiter := waiterOf(slot.job)
	h.missed[waiter] = missedSlot{grantedAt: slot.since, slotWait: slot.waited, timeout: max(slotReservation, h.missed[waiter].timeout)}
}

// extendTimeout is called when a run has a worker and requests a slot. After a miss, it extends the
// timeout to cover the shorter of the two waits, which is enough and leaves the least time idle.
func (h *heldGroups) extendTimeout(job *heldJob, now time.Duration) {
	waiter := waiterOf(job)
	if miss, ok := h.missed[waiter]; ok && !miss.retrying {
		workerWait := now - miss.grantedAt
		miss.timeout += 2 * min(miss.slotWait, workerWait)
		miss.retrying = true
		h.missed[waiter] = miss
	}
}

// keepTimeout returns how long a run may keep a worker or a slot because of a miss, or 0.
func (h *heldGroups) keepTimeout(job *heldJob) time.Duration {
	if miss := h.missed[waiterOf(job)]; miss.retrying {
		return miss.timeout
	}
	return 0
}

// forgetMissedSlot is called when a run uses its slot. The entry of a job lasts for as long as the
// job has to wait for its slots, so that not every fire time has to miss a slot first.
func (h *heldGroups) forgetMissedSlot(slot *groupSlot) {
	if slot.job.turn != nil || !slot.refused {
		delete(h.missed, waiterOf(slot.job))
	}
}

// keepOrFreeWorker decides about the worker that was set aside for a refused request.
func (pod *Pod) keepOrFreeWorker(request *pendingSlotRequest, now clock.Reading) {
	groups := &pod.groups
	limit := max(1, (pod.opts.Concurrency-pod.opts.ReservedWorkers)/keptWorkersDivisor)
	if wait := groups.keepTimeout(request.job); wait > 0 && len(groups.keeping) < limit {
		groups.keeping[request.job] = now.Mono + wait
		return
	}
	pod.freeAskingWorker(request.job)
}

// expireKeptWorkers frees the workers that have waited too long for a slot, or whose lane has started
// another task. It needs no alarm, because the event loop wakes regularly while tasks wait for workers.
func (pod *Pod) expireKeptWorkers(now clock.Reading) {
	for job, until := range pod.groups.keeping {
		if now.Mono >= until || pod.groups.keepTimeout(job) == 0 {
			pod.freeAskingWorker(job)
		}
	}
}

func (pod *Pod) freeAskingWorker(job *heldJob) {
	pod.groups.stopAsking(job)
	if job.turn != nil {
		pod.refuseTurn(job)
	}
}
