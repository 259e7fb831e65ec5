package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// noLead is the claim lead time for an entry that is already due.
const noLead clock.Micros = 0

// addClaims adds the queued entries that are ready to be claimed to b.
func (pod *Pod) addClaims(b *batch, now clock.Reading) {
	pod.addGranted(b, now)
	pod.addOverlapping(b, pod.claims.oldest(), now)

	inTurns := pod.claimBudget(now)-pod.keptWorkers(now) > maxBatchOps // the size of the batch is the limit, not the worker slots
	if inTurns && len(pod.claims.ahead.heap) > 0 && pod.claims.claimTime() <= now.Store {
		// Upcoming triggers get half of the remaining room, so that overdue entries cannot fill the batch.
		halfFull := (len(b.ops) + maxBatchOps) / 2
		pod.addAhead(b, halfFull, now)
	}

	inTurns = inTurns || pod.claims.backlogged(now.Store)
	for len(b.ops) < maxBatchOps && pod.workersForJobs(now) > 0 {
		job := pod.claims.nextDue(now.Store, inTurns)
		if job == nil {
			break
		}
		pod.addDue(b, job, pod.workersForJobs(now), now)
	}

	if len(pod.claims.ahead.heap) > 0 {
		sendingAnyway := len(b.ops) > 0 || pod.writeTime() <= now.Store
		if sendingAnyway || pod.claims.claimTime() <= now.Store {
			pod.addAhead(b, maxBatchOps, now)
		}
	}
	pod.addOverlapping(b, clock.Never, now)
}

// addDue offers free workers to a due job. It sets lastDueClaim, which lets the pod claim beyond its
// workers again (see claimBudget). It does not do so for a job from the ahead queue, or while a slot
// request has yet to use its worker, because the waiting jobs would starve.
func (pod *Pod) addDue(b *batch, job *heldJob, workers int, now clock.Reading) {
	neededFreeWorker := job.queue != &pod.claims.ahead
	pod.add(b, job, workers, noLead, now)
	if neededFreeWorker && len(pod.groups.asking) == 0 {
		pod.claims.lastDueClaim = now.Mono
	}
}

// addGranted adds the claims of the jobs that have a group slot to b. They may use the workers that
// other jobs keep, because those jobs may be waiting for the same slots.
func (pod *Pod) addGranted(b *batch, now clock.Reading) {
	for len(b.ops) < maxBatchOps && pod.grantedHasWorker(now) {
		if job := pod.claims.granted().heap[0].job; job.hasReservedSlot() {
			pod.addDue(b, job, 1, now)
		} else { // the reservation has expired
			pod.claims.awaitWorker(job, job.when)
		}
	}
}

func (pod *Pod) grantedHasWorker(now clock.Reading) bool {
	return len(pod.claims.granted().heap) > 0 && pod.freeWorkers(now) > pod.workersLentToTasks(now)
}

// addOverlapping adds the claims of jobs that already have a run on this pod to b, if they began
// to wait by the given time or have a group slot.
func (pod *Pod) addOverlapping(b *batch, waitingBy clock.Micros, now clock.Reading) {
	for job, since := range pod.claims.overlapping {
		free := pod.freeWorkers(now)
		if free <= 0 || len(b.ops) >= maxBatchOps {
			return
		}
		if !job.hasReservedSlot() {
			free -= pod.workersKeptForSlots()
			if free <= 0 || since > waitingBy {
				continue
			}
		}
		delete(pod.claims.overlapping, job)
		if !job.awaitsStore() && job.rec.Queue != keyspace.WaitingQueue {
			pod.addDue(b, job, free, now)
		}
	}
}

// addChores adds the writes that move tasks to their lanes or remove expired records to b. They
// fill at most half of a batch, so that they delay claims only a little.
func (pod *Pod) addChores(b *batch, now clock.Reading) {
	size := min(len(b.ops)+maxBatchOps/2, maxBatchOps)
	for len(b.ops) < size && pod.jobs.chores.hasDue(now.Store) && pod.mayClaim(now) {
		pod.add(b, pod.jobs.chores.heap[0].job, 0, noLead, now)
	}
}

// nextClaimTime returns when a batch is next needed for a claim or a chore, unless a worker becomes
// free earlier.
func (pod *Pod) nextClaimTime(now clock.Reading) clock.Micros {
	if now.Store < pod.server.noClaimsBefore {
		return pod.server.noClaimsBefore
	}
	next := clock.Never
	if len(pod.jobs.chores.heap) > 0 && pod.mayClaim(now) {
		next = pod.jobs.chores.heap[0].when
	}
	next = min(next, pod.nextDeliveryTime(now))
	if first := pod.claims.earliest(); first != nil && (first.when > now.Store || pod.workersForJobs(now) > 0) {
		next = min(next, first.when)
	}
	if len(pod.claims.ahead.heap) > 0 && pod.claimBudget(now) > pod.keptWorkers(now) {
		next = min(next, pod.claims.claimTime())
	}
	overlapHasWorker := len(pod.claims.overlapping) > 0 && pod.freeWorkers(now) > pod.workersKeptForSlots()
	if overlapHasWorker || pod.grantedHasWorker(now) {
		next = min(next, now.Store)
	}
	if t := pod.lanes.NextLoaded(); t != nil && pod.hasWorkerFor(t, now) {
		next = min(next, now.Store)
	}
	return next
}

// addAhead adds the entries that may be claimed ahead of time, until b has size operations.
func (pod *Pod) addAhead(b *batch, size int, now clock.Reading) {
	lead, ahead := pod.claims.lead(), &pod.claims.ahead
	budget := pod.claimBudget(now)
	for len(b.ops) < size && ahead.hasDue(now.Store+lead) {
		available := budget - pod.keptWorkers(now)
		if available <= 0 {
			return
		}
		budget -= pod.add(b, ahead.heap[0].job, available, lead, now)
		pod.claims.lastEarlyClaim = now.Store
	}
}
