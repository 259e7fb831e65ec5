package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A run in a group needs a slot and a worker at the same time. It normally gives up either while it
// waits for the other, so it would starve on a busy pod in a busy group. A run that has missed a slot
// for lack of a worker therefore keeps one of the two for a limited time, and waits for the one that
// becomes free more often (R40).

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
	task      *dispatch.Task // nil for a job
	grantedAt time.Duration
	slotWait  time.Duration // how long the request was pending
	timeout   time.Duration // how long the waiter may keep a resource while it lacks the other
	keeps     resource      // noResource until the waiter has had a worker, and has requested a slot again
}

// A resource is one of the two things that a run in a group needs.
type resource uint8

const (
	noResource resource = iota
	slotResource
	workerResource
)

// noteMissedSlot is called when an unused slot expires.
func (h *heldGroups) noteMissedSlot(slot *groupSlot) {
	if len(h.missed) >= simswitch.MaxLanes { // the entries of work that has run elsewhere accumulate
		clear(h.missed)
	}
	previous, _ := h.missOf(slot.job)
	timeout := max(slotReservation, previous.timeout)
	h.missed[waiterOf(slot.job)] = missedSlot{task: slot.job.turn, grantedAt: slot.since, slotWait: slot.waited, timeout: timeout}
}

// missOf returns the latest miss of a job or its lane. A task that has since left the lane, usually to
// run on another pod, has not starved.
func (h *heldGroups) missOf(job *heldJob) (missedSlot, bool) {
	miss, ok := h.missed[waiterOf(job)]
	if miss.task != nil && miss.task.Stage() == dispatch.Gone {
		return missedSlot{}, false
	}
	return miss, ok
}

// extendTimeout is called when a run has a worker and requests a slot. After a miss, it extends the
// timeout to cover the shorter of the two waits, which is enough and leaves the least time idle.
func (h *heldGroups) extendTimeout(job *heldJob, now time.Duration) {
	if miss, ok := h.missOf(job); ok && miss.keeps == noResource {
		workerWait := now - miss.grantedAt
		miss.timeout += 2 * min(miss.slotWait, workerWait)
		miss.keeps = slotResource
		if miss.slotWait < workerWait {
			miss.keeps = workerResource
		}
		h.missed[waiterOf(job)] = miss
	}
}

// keepTimeout returns how long a run may keep a resource because of a miss, or 0.
func (h *heldGroups) keepTimeout(job *heldJob, kept resource) time.Duration {
	if miss, _ := h.missOf(job); miss.keeps == kept {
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

// yieldRoundTrips is how long a pod takes to get a slot that another pod releases on request: a
// notification and a write in each direction, and a conflict.
const yieldRoundTrips = 8

// workerTimeout returns how long a refused request may keep its worker. An offered task is usually
// refused because another pod has an unused slot for it. If the task gave up its worker before that pod
// yields, busy pods could pass the slot around without ever starting the task.
func (pod *Pod) workerTimeout(job *heldJob) time.Duration {
	timeout := pod.groups.keepTimeout(job, workerResource)
	if timeout > 0 && (job.group.failed || !pod.competesWithOtherPods(job)) {
		timeout = 0
	}
	if job.turn != nil && job.turn.Shared() {
		return max(timeout, yieldRoundTrips*pod.plan.RoundTrip())
	}
	return timeout
}

// competesWithOtherPods reports whether only the runs of other pods stand between a refused run and its
// start. Otherwise a kept worker would block a run of this pod that must go first.
func (pod *Pod) competesWithOtherPods(job *heldJob) bool {
	if job.turn != nil && job.turn.Outranked() || slices.ContainsFunc(job.group.slots, (*groupSlot).awaitsTaskWorker) {
		return false
	}
	return job.group.record.HasOtherPods(pod.groups.pod)
}

// keepOrFreeWorker decides about the worker that was set aside for a refused request.
func (pod *Pod) keepOrFreeWorker(job *heldJob, now clock.Reading) {
	until := now.Store + clock.FromDuration(pod.workerTimeout(job))
	if !pod.plan.Reserve(&job.entry, plan.Reservation{Reason: plan.ForSlot, From: min(job.due, now.Store), Until: until, Turn: job.turn != nil}) {
		pod.freeAskingWorker(job)
	}
}

func (pod *Pod) expireKeptWorkers(clock.Reading) {
	for job := range pod.plan.Expire {
		pod.freeAskingWorker(jobOf(job))
	}
	for job := range pod.plan.Owners(plan.ForSlot) {
		if pod.workerTimeout(jobOf(job)) == 0 {
			pod.freeAskingWorker(jobOf(job))
		}
	}
}

func (pod *Pod) freeAskingWorker(job *heldJob) {
	pod.groups.stopAsking(job)
	if job.turn != nil {
		pod.refuseTurn(job)
	}
}

// releaseWaitingJobs lets pods with free workers take the jobs that wait for group slots, if long runs
// occupy this pod. The next step of each job makes its entry due again, and names its taker.
func (pod *Pod) releaseWaitingJobs(now clock.Reading) {
	if !pod.plan.MayClaim() || pod.slotBudget(nil, now) > 0 {
		return
	}
	queued := func(run step.Run) bool { return run.Claim == "" && run.Due <= now.Store }
	for _, job := range pod.jobs.byKey {
		if job.group == nil || job.turn != nil || job.awaitsStore() || !slices.ContainsFunc(job.state.Runs, queued) {
			continue
		}
		for peer := range pod.admission.HealthyPeers(admission.ClassOf(job.spec)) {
			if peer.Status.Free > 0 {
				job.taker = peer.ID
				pod.groups.withdraw(job)
				pod.plan.SetTimer(&job.entry, now.Store)
				break
			}
		}
	}
}
