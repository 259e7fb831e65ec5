package pod

import "github.com/belfry-io/belfry/core/internal/clock"

// addClaims adds the queued entries that are ready to be claimed to b.
func (g *Pod) addClaims(b *batch, now clock.Reading) {
	budget := g.claimBudget(now)
	inTurns := budget > maxBatchOps // the size of the batch is the limit, not the worker slots
	if inTurns && len(g.claims.ahead.heap) > 0 && g.claims.claimTime() <= now.Store {
		budget -= g.addAhead(b, (len(b.ops)+maxBatchOps)/2, budget, now)
	}
	for budget > 0 && len(b.ops) < maxBatchOps {
		j := g.claims.nextDue(now.Store, inTurns)
		if j == nil {
			break
		}
		budget -= g.add(b, j, budget, 0, now)
	}
	if len(g.claims.ahead.heap) > 0 && (len(b.ops) > 0 || g.writeTime() <= now.Store || g.claims.claimTime() <= now.Store) { // claim early if a batch is being sent anyway
		budget -= g.addAhead(b, maxBatchOps, budget, now)
	}
	g.inbox.awaitingCompletions.Store(budget <= 0)
	// The pod counts as full only if it has overdue entries. Briefly waiting for short runs to
	// finish does not count.
	g.setFull(budget <= 0 && g.session.id != "" && !g.self.clockOff && g.claims.overdue(now.Store))
}

// addAhead adds the entries that may be claimed ahead of time, until b has size operations. It
// returns the number of claims.
func (g *Pod) addAhead(b *batch, size, budget int, now clock.Reading) (claims int) {
	lead, ahead := g.claims.lead(), &g.claims.ahead
	for claims < budget && len(b.ops) < size && len(ahead.heap) > 0 && ahead.heap[0].when <= now.Store+lead {
		claims += g.add(b, ahead.heap[0].job, budget-claims, lead, now)
		g.claims.claimed = now.Store
	}
	return claims
}

// claimBudget returns how many triggers the pod may claim at present (R17). The budget is the
// number of free worker slots plus a multiple of the short runs that the pod recently finished.
// This lets the pod claim many short runs in advance, but few runs that it could not start on time.
func (g *Pod) claimBudget(now clock.Reading) int {
	if g.session.id == "" || g.server.blocked || g.self.clockOff || now.Store < g.server.noClaimsBefore || g.drainState.passed(now) {
		return 0
	}
	free := g.opts.Concurrency - g.runs.busy - g.commits.pendingClaims
	if now.Mono-g.runs.lastProgress > stallThreshold {
		return free // long runs occupy all slots, so further claims would wait behind them
	}
	return free + claimBudgetFactor*g.claims.rate.recentFinishes(now.Mono)
}

// claimBudgetFactor multiplies the number of recently finished runs in claimBudget. With a factor
// of one, a pod that has fallen behind would never catch up, because runs that are claimed late do
// not finish in bursts.
const claimBudgetFactor = 4
