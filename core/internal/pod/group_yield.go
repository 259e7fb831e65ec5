package pod

import (
	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// A slot that waits for a task's worker is idle. The pod releases it before its reservation expires if
// a run with a higher priority wants it (R40), or if another pod can start the task (R52).

// awaitsTaskWorker reports whether the slot is reserved for a task that has no worker.
func (slot *groupSlot) awaitsTaskWorker() bool {
	return !slot.spare() && slot.run == nil && slot.job.turn != nil && slot.job.turn.Stage() == dispatch.Granted
}

// releaseYieldedSlots must follow the assignment of workers and precede passSlots, so that a task which
// has just received a slot has its chance of a worker first.
func (pod *Pod) releaseYieldedSlots(group *heldGroup) {
	if pod.lanes.Count(dispatch.Granted) > 0 { // saves a scan of all slots in most rounds of the event loop
		group.releaseSlots(func(slot *groupSlot) bool { return pod.yieldsSlot(group, slot) })
	}
}

// yieldsSlot reports whether a slot waits for a task's worker, although another run should have it.
func (pod *Pod) yieldsSlot(group *heldGroup, slot *groupSlot) bool {
	if !slot.awaitsTaskWorker() {
		return false
	}
	return pod.higherPriorityWaits(group, slot) || slot.job.turn.Shared() && pod.helperWaits(group, slot)
}

// higherPriorityWaits reports whether a job or a task with a higher priority than the slot's task has
// requested a slot on any pod.
func (pod *Pod) higherPriorityWaits(group *heldGroup, slot *groupSlot) bool {
	first := slot.request.Since
	if rival, ok := group.record.FirstWaiter(pod.groups.pod); ok {
		first = min(first, rival)
	}
	for _, request := range group.requests {
		first = min(first, request.Since)
	}
	return !lane.SameSlotPriority(first, slot.request.Since)
}

// helperWaits reports whether another pod wants a slot for the slot's offered task or an earlier one.
// A later task counts too if its pod is idle and able to run the offered one, because that pod requests
// no further slot in the lane while it waits.
func (pod *Pod) helperWaits(group *heldGroup, slot *groupSlot) bool {
	for rival := range group.record.Waiters(pod.groups.pod) {
		since := rival.Waits[0]
		if since <= slot.request.Since || lane.SameSlotPriority(since, slot.request.Since) && pod.isIdleHelper(rival.Session, slot.job) {
			return true
		}
	}
	return false
}

// isIdleHelper reports whether another pod has no backlog, and can take a job's attempts.
func (pod *Pod) isIdleHelper(session string, job *heldJob) bool {
	for peer := range pod.admission.HealthyPeers(admission.ClassOf(job.spec)) {
		if peer.ID == session {
			return !peer.Status.Backlog
		}
	}
	return false
}
