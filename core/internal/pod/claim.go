package pod

import "github.com/belfry-io/belfry/core/internal/clock"

// noLead is the claim lead time for an entry that is already due.
const noLead clock.Micros = 0

// addClaims adds the queued entries that are ready to be claimed to b.
func (pod *Pod) addClaims(b *batch, now clock.Reading) {
	budget := pod.claimBudget(now)
	inTurns := budget > maxBatchOps // the size of the batch is the limit, not the worker slots
	if inTurns && len(pod.claims.ahead.heap) > 0 && pod.claims.claimTime() <= now.Store {
		// Upcoming triggers get half of the remaining room, so that overdue entries cannot fill the batch.
		halfFull := (len(b.ops) + maxBatchOps) / 2
		budget -= pod.addAhead(b, halfFull, budget, now)
	}

	for budget > 0 && len(b.ops) < maxBatchOps {
		job := pod.claims.nextDue(now.Store, inTurns)
		if job == nil {
			break
		}
		budget -= pod.add(b, job, budget, noLead, now)
	}

	if len(pod.claims.ahead.heap) > 0 {
		sendingAnyway := len(b.ops) > 0 || pod.writeTime() <= now.Store
		if sendingAnyway || pod.claims.claimTime() <= now.Store {
			budget -= pod.addAhead(b, maxBatchOps, budget, now)
		}
	}

	pod.inbox.awaitingCompletions.Store(budget <= 0)
	// The pod counts as full only if it has overdue entries. Briefly waiting for short runs to
	// finish does not count.
	outOfSlots := budget <= 0 && pod.session.id != "" && !pod.self.clockOff
	pod.setFull(outOfSlots && pod.claims.overdue(now.Store))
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

// claimsSuspended reports whether a lost session, a rollback, a wrong clock or a drain keeps the
// pod from claiming.
func (pod *Pod) claimsSuspended(now clock.Reading) bool {
	return pod.session.id == "" || pod.server.blocked || pod.self.clockOff || pod.drainState.passed(now)
}

// claimBudget returns how many triggers the pod may claim at present (R17). The budget is the
// number of free worker slots plus a multiple of the short runs that the pod recently finished.
// This lets the pod claim many short runs in advance, but few runs that it could not start on time.
func (pod *Pod) claimBudget(now clock.Reading) int {
	if pod.claimsSuspended(now) || now.Store < pod.server.noClaimsBefore {
		return 0
	}

	free := pod.opts.Concurrency - pod.runs.busy - pod.commits.pendingClaims
	if now.Mono-pod.runs.lastProgress > stallThreshold {
		return free // long runs occupy all slots, so further claims would wait behind them
	}
	return free + claimBudgetFactor*pod.claims.rate.recentFinishes(now.Mono)
}

// claimBudgetFactor multiplies the number of recently finished runs in claimBudget. With a factor
// of one, a pod that has fallen behind would never catch up, because runs that are claimed late do
// not finish in bursts.
const claimBudgetFactor = 4
