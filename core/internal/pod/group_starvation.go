package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
)

// A run in a group needs a slot and a worker at the same time. It normally gives up either while it
// waits for the other, so it would starve on a busy pod in a busy group. A run that has missed a slot
// for lack of a worker therefore keeps its next worker while it waits for the slot again (R40).

// keptWorkersDivisor limits the workers that wait for slots to this fraction of all, but at least one.
const keptWorkersDivisor = 4

// noteMissedSlot records that a slot's reservation has expired before its run got a worker. The run
// may keep a worker for twice as long as it has waited for that slot, so repeated misses end.
func (h *heldGroups) noteMissedSlot(slot *groupSlot) {
	if len(h.missed) >= maxLanes { // the entries of work that has run elsewhere accumulate
		clear(h.missed)
	}
	id := slot.request.Job
	h.missed[id] = max(h.missed[id], 2*slot.waited+slotReservation)
}

// forgetMissedSlot is called for a granted request. The entry of a job lasts for as long as the job
// has to wait for its slots, so that not every fire time has to miss a slot first.
func (h *heldGroups) forgetMissedSlot(request *pendingSlotRequest) {
	if !request.refused || request.job.spec.WaitsInLane() {
		delete(h.missed, request.Job)
	}
}

// keepOrFreeWorker decides about the worker that was set aside for a refused request.
func (pod *Pod) keepOrFreeWorker(request *pendingSlotRequest, now clock.Reading) {
	groups := &pod.groups
	limit := max(1, (pod.opts.Concurrency-pod.opts.ReservedWorkers)/keptWorkersDivisor)
	if wait := groups.missed[request.Job]; wait > 0 && len(groups.keeping) < limit {
		groups.keeping[request.job] = now.Mono + wait
		return
	}
	pod.freeAskingWorker(request.job, now)
}

// expireKeptWorkers frees the workers that have waited too long for a slot. It needs no alarm,
// because the event loop wakes regularly while tasks wait for workers.
func (pod *Pod) expireKeptWorkers(now clock.Reading) {
	for job, until := range pod.groups.keeping {
		if now.Mono >= until {
			pod.freeAskingWorker(job, now)
		}
	}
}

func (pod *Pod) freeAskingWorker(job *heldJob, now clock.Reading) {
	pod.groups.stopAsking(job)
	if job.turn != nil {
		pod.refuseTurn(job.turn, now)
	}
}
