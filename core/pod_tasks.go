package core

import (
	"context"
	"maps"
	"sync"
	"time"
)

// failedExpiryInterval is how often a pod removes the failed tasks whose retention has ended.
const failedExpiryInterval = time.Minute

// expireFailed passes the expired entries of the failedQueue to the event loop, which
// removes their records (R29).
func (r *dueReader) expireFailed(ctx context.Context) time.Duration {
	q := DueQuery{Queue: failedQueue, To: r.g.clock.storeTime().time(), Limit: pageSize}
	for recs, err := range indexPages(ctx, r.g.store, r.g.stripes, q) {
		if err != nil {
			r.reportError(err)
			break
		}
		r.g.inbox.read(r.decode(ctx, recs))
		sleep(ctx, sweepInterval/10) // leave capacity for claims
	}
	return afterInterval
}

// expects reports whether op creates a task that is due at once and is assigned to this pod. The
// task then needs no change notification, because a client in the same process can offer it.
func (p *pod) expects(op *Op, ef *effects) bool {
	now := p.clock.storeTime()
	dueAtOnce := ef.Due != 0 && ef.Due <= now && ef.Queue == ""
	if op.Old.Version != 0 || !dueAtOnce || !ef.Spec.IsTask() || !p.canRun(ef.Spec) {
		return false
	}
	view, status := p.shared.view.Load(), p.self.published.Load()
	hasRoom := status != nil && !status.full && status.claimsUntil == 0
	if view == nil || !hasRoom || p.shared.notClaiming.Load() {
		return false
	}
	p.clients.mu.Lock()
	defer p.clients.mu.Unlock()
	if p.clients.view != view {
		p.clients.view = view
		p.clients.assigner.setPods(view.pods)
	}
	return p.clients.assigner.forBucket(op.New.Queue, bucketOf(now)).rankOf(op.Old.Stripe, p.sessionID()) == 0
}

// A sharedAssigner is an assigner for the goroutines that call the Scheduler's methods.
type sharedAssigner struct {
	mu       sync.Mutex
	view     *clusterView
	assigner assigner
}

// offer passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a sweep finds it (R14).
func (p *pod) offer(op *Op, version uint64, st *state, ef *effects) {
	ef.Spec.Labels = maps.Clone(ef.Spec.Labels) // the caller may modify its map
	j := &heldJob{rec: op.New, st: *st, spec: ef.Spec, due: ef.Due}
	j.rec.Version, j.rec.Spec, j.rec.State = version, nil, nil
	server := op.Server
	p.inbox.call(func(now clockReading) {
		if p.shared.idle.end(now.mono); server == p.server.name && j.st.Epoch == p.server.epoch {
			p.handleRecord(j, now)
		}
	})
}
