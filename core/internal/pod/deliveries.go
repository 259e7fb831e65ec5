package pod

import "github.com/belfry-io/belfry/core/internal/clock"

// The jobs that pass notifications to a handler need no worker, so that a backlog cannot delay an
// alert. One check can create thousands of them, so they have a limit of their own, which equals
// the pod's concurrency.

// deliveryBudget returns how many more deliveries the pod may claim.
func (pod *Pod) deliveryBudget(now clock.Reading) int {
	if !pod.mayClaim(now) {
		return 0
	}
	return pod.opts.Concurrency - pod.runs.deliveries - pod.commits.deliveryClaims
}

// addDeliveries adds the claims of due deliveries to b.
func (pod *Pod) addDeliveries(b *batch, now clock.Reading) {
	waiting := &pod.claims.deliveries
	for len(b.ops) < maxBatchOps && waiting.hasDue(now.Store) && pod.deliveryBudget(now) > 0 {
		job := waiting.heap[0].job
		pod.add(b, job, pod.budgetFor(job, now), noLead, now)
	}
}
