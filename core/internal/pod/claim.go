package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// noLead is the claim lead time for an entry that is already due.
const noLead clock.Micros = 0

// addClaims adds the queued entries that are ready to be claimed to b.
func (pod *Pod) addClaims(b *batch, now clock.Reading) {
	lent := pod.workersLentToTasks(now)
	budget := pod.claimBudget(now) - lent
	inTurns := budget > maxBatchOps // the size of the batch is the limit, not the worker slots
	if inTurns && len(pod.claims.ahead.heap) > 0 && pod.claims.claimTime() <= now.Store {
		// Upcoming triggers get half of the remaining room, so that overdue entries cannot fill the batch.
		halfFull := (len(b.ops) + maxBatchOps) / 2
		budget -= pod.addAhead(b, halfFull, budget, now)
	}

	inTurns = inTurns || pod.claims.hasDue(now.Store-minGrace)
	for len(b.ops) < maxBatchOps && pod.freeWorkers(now) > lent {
		job := pod.claims.nextDue(now.Store, inTurns)
		if job == nil {
			break
		}
		pod.claims.lastDueClaim = now.Mono
		budget -= pod.add(b, job, pod.freeWorkers(now)-lent, noLead, now)
	}

	if len(pod.claims.ahead.heap) > 0 {
		sendingAnyway := len(b.ops) > 0 || pod.writeTime() <= now.Store
		if sendingAnyway || pod.claims.claimTime() <= now.Store {
			pod.addAhead(b, maxBatchOps, budget, now)
		}
	}
}

// addOverlapping adds the claims of jobs that already have a run on this pod to b.
func (pod *Pod) addOverlapping(b *batch, now clock.Reading) {
	for job := range pod.claims.overlapping {
		free := pod.freeWorkers(now)
		if free <= 0 || len(b.ops) >= maxBatchOps {
			return
		}
		delete(pod.claims.overlapping, job)
		if !job.awaitsStore() && job.rec.Queue != keyspace.WaitingQueue {
			pod.add(b, job, free, noLead, now)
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
	next, lent := clock.Never, pod.workersLentToTasks(now)
	if len(pod.jobs.chores.heap) > 0 && pod.mayClaim(now) {
		next = pod.jobs.chores.heap[0].when
	}
	next = min(next, pod.nextDeliveryTime(now))
	if first := pod.claims.earliest(); first != nil && (first.when > now.Store || pod.freeWorkers(now) > lent) {
		next = min(next, first.when)
	}
	if len(pod.claims.ahead.heap) > 0 && pod.claimBudget(now) > lent {
		next = min(next, pod.claims.claimTime())
	}
	if t := pod.lanes.NextLoaded(); t != nil && pod.hasWorkerFor(t, now) {
		next = min(next, now.Store)
	}
	return next
}

// addAhead adds the entries that may be claimed ahead of time, until b has size operations. It
// returns the number of claims.
func (pod *Pod) addAhead(b *batch, size, budget int, now clock.Reading) (claims int) {
	lead, ahead := pod.claims.lead(), &pod.claims.ahead
	for claims < budget && len(b.ops) < size && ahead.hasDue(now.Store+lead) {
		claims += pod.add(b, ahead.heap[0].job, budget-claims, lead, now)
		pod.claims.lastEarlyClaim = now.Store
	}
	return claims
}
