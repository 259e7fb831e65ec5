package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// claimsSuspended reports whether a lost session, a rollback, a wrong clock or a drain keeps the
// pod from claiming.
func (pod *Pod) claimsSuspended(now clock.Reading) bool {
	return pod.session.id == "" || pod.server.blocked || pod.self.clockOff || pod.drainState.passed(now)
}

// mayClaim reports whether claims are neither suspended nor paused after a failover.
func (pod *Pod) mayClaim(now clock.Reading) bool {
	return !pod.claimsSuspended(now) && now.Store >= pod.server.noClaimsBefore
}

// freeWorkers returns how many more runs could start at once (R17). A run that was claimed early
// takes no worker until it is due, because frequent jobs would otherwise keep idle workers from
// everything else.
func (pod *Pod) freeWorkers(now clock.Reading) int {
	if !pod.mayClaim(now) {
		return 0
	}
	return pod.unclaimedWorkers() + pod.commits.earlyClaims + int(pod.runs.dispatcher.early.Load())
}

// claimedEarly reports whether a claimed run needs no worker yet. A manual run needs one at once,
// although its fire time can be slightly ahead to keep the trigger unique.
func claimedEarly(run *step.Run, spec *jobdef.Spec, now clock.Micros) bool {
	return !run.Manual() && run.DueAt(spec) > now
}

func (pod *Pod) unclaimedWorkers() int {
	return pod.opts.Concurrency - pod.runs.needingWorkers() - (pod.commits.pendingClaims - pod.commits.deliveryClaims)
}

// budgetFor returns how many triggers of a job the pod may claim while it writes the job's events.
func (pod *Pod) budgetFor(job *heldJob, now clock.Reading) int {
	switch {
	case job.spec.WaitsInLane() || job.rec.Queue == keyspace.WaitingQueue || !pod.mayClaim(now):
		return 0 // only a turn claims from a lane
	case job.spec.IsDelivery():
		return pod.deliveryBudget(pod.claims.receiverOf(job.spec), now)
	case !job.spec.NeedsWorker():
		return 1
	case pod.queuesBeforeAsking(job, now):
		return 0
	}

	var budget int
	if job.spec.ClaimsAhead() {
		budget = pod.claimBudget(now)
	} else {
		budget = pod.freeWorkers(now)
	}
	switch {
	case job.hasSlotOrRequest(): // a kept worker may be the job's own
		return budget
	case budget <= maxBatchOps && pod.claims.backlogged(now.Store):
		return 0 // the queued jobs may need all of these workers in the same batch
	}
	return budget - pod.workersKeptForSlots()
}

// claimBudget returns how many triggers of frequent jobs the pod may claim at present (R17). The
// budget is the number of unclaimed workers plus a multiple of the short runs that the pod recently
// finished. This lets the pod claim many short runs in advance, but few runs that it could not
// start on time.
func (pod *Pod) claimBudget(now clock.Reading) int {
	if !pod.mayClaim(now) {
		return 0
	}

	longRuns := now.Mono-pod.runs.lastProgress > stallThreshold
	othersStarve := now.Mono-pod.claims.lastDueClaim > minGrace.Duration() && pod.claims.othersWait
	if longRuns || othersStarve {
		return pod.unclaimedWorkers()
	}
	return pod.unclaimedWorkers() + claimBudgetFactor*pod.claims.rate.recentFinishes(now.Mono)
}

// needsFreeWorker reports whether an overdue job waits for a free worker. No worker becomes free while the
// pod claims more short runs than it has workers, so claimBudget must then stop those claims.
func (pod *Pod) needsFreeWorker(now clock.Reading) bool {
	overdue := now.Store - minGrace
	limit := min(overdue, pod.claims.oldest())
	for job, since := range pod.claims.overlapping {
		if since <= limit || job.hasReservedSlot() {
			return true
		}
	}
	for job := range pod.groups.asking {
		if _, starved := pod.groups.keeping[job]; starved || job.due <= overdue {
			return true
		}
	}
	return pod.claims.hasDue(overdue)
}

// claimBudgetFactor multiplies the number of recently finished runs in claimBudget. With a factor
// of one, a pod that has fallen behind would never catch up, because runs that are claimed late do
// not finish in bursts.
const claimBudgetFactor = 4
