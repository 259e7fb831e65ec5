package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// A receiver holds the pod's deliveries to one notification receiver.
//
// The jobs that pass notifications to a handler need no worker, so that a backlog cannot delay an
// alert. One check can create thousands of them, so they are limited to the pod's concurrency. The
// limit applies to each receiver, because one whose handler hangs would use up a shared limit.
type receiver struct {
	waiting jobQueue
	active  int // pending claims, and runs whose handlers have not returned
}

// receiverOf returns the receiver of a delivery.
func (p *claimPlanner) receiverOf(spec *jobdef.Spec) *receiver {
	key := spec.Receiver()
	if p.receivers[key] == nil {
		p.receivers = lazymap.Set(p.receivers, key, &receiver{})
	}
	return p.receivers[key]
}

// deliveryBudget returns how many more deliveries to r the pod may claim.
func (pod *Pod) deliveryBudget(r *receiver, now clock.Reading) int {
	if !pod.mayClaim(now) {
		return 0
	}
	return pod.opts.Concurrency - r.active
}

// nextDeliveryTime returns when a delivery can next be claimed, unless a handler returns earlier.
func (pod *Pod) nextDeliveryTime(now clock.Reading) clock.Micros {
	next := clock.Never
	for _, r := range pod.claims.receivers {
		if len(r.waiting.heap) > 0 && pod.deliveryBudget(r, now) > 0 {
			next = min(next, r.waiting.heap[0].when)
		}
	}
	return next
}

// addDeliveries adds the claims of due deliveries to b, and forgets the idle receivers.
func (pod *Pod) addDeliveries(b *batch, now clock.Reading) {
	for key, r := range pod.claims.receivers {
		for len(b.ops) < maxBatchOps && r.waiting.hasDue(now.Store) && pod.deliveryBudget(r, now) > 0 {
			job := r.waiting.heap[0].job
			pod.add(b, job, pod.budgetFor(job, now), noLead, now)
		}
		if r.active == 0 && len(r.waiting.heap) == 0 {
			delete(pod.claims.receivers, key)
		}
	}
}
