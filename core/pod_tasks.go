package core

import (
	"context"
	"maps"
	"sync"
	"time"
)

// failedExpiryInterval is how often a pod removes the failed tasks whose retention has ended.
const failedExpiryInterval = time.Minute

// expireFailed periodically passes the expired entries of the failedQueue to the event loop, which
// removes their records (R29). It runs until ctx ends.
func (r *dueReader) expireFailed(ctx context.Context) {
	for {
		if sleep(ctx, failedExpiryInterval); ctx.Err() != nil {
			return
		}
		if !r.refreshView() {
			continue
		}
		q := DueQuery{Queue: failedQueue, To: r.g.clock.storeTime().time(), Limit: pageSize}
		for recs, err := range indexPages(ctx, r.g.store, r.g.stripes, q) {
			if err != nil {
				r.reportError(err)
				break
			}
			r.g.inbox.read(r.decode(ctx, recs))
			sleep(ctx, sweepInterval/10) // leave capacity for claims
		}
	}
}

// ownPodFor returns the scheduler's own pod if the request creates a task that is due at once and is
// assigned to that pod. The task then needs no change notification, and the pod need not read it.
func (s *Scheduler) ownPodFor(x *request, op *Op) *engine {
	g, now := s.engine.Load(), s.clock.storeTime()
	if g == nil || op.Old.Version != 0 || x.ef.Due == 0 || x.ef.Due > now || x.ef.Queue != "" || !x.ef.Spec.IsTask() || !g.canRun(x.ef.Spec) {
		return nil
	}
	view, status := g.shared.view.Load(), g.self.published.Load()
	if view == nil || status == nil || status.full || status.claimsUntil != 0 || g.shared.notClaiming.Load() {
		return nil
	}
	g.clients.mu.Lock()
	defer g.clients.mu.Unlock()
	if g.clients.view != view {
		g.clients.view, g.clients.assigner.stripes = view, g.stripes
		g.clients.assigner.setPods(view.pods)
	}
	if g.clients.assigner.forBucket(op.New.Queue, bucketOf(now)).rankOf(op.Old.Stripe, s.Session()) != 0 {
		return nil
	}
	return g
}

// A sharedAssigner is an assigner for the goroutines that call the Scheduler's methods.
type sharedAssigner struct {
	mu       sync.Mutex
	view     *clusterView
	assigner assigner
}

// offer passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a sweep finds it (R14).
func (g *engine) offer(x *request, op *Op, version uint64) {
	x.ef.Spec.Labels = maps.Clone(x.ef.Spec.Labels) // the caller may modify its map
	j := &heldJob{rec: op.New, st: x.next, spec: x.ef.Spec, due: x.ef.Due}
	j.rec.Version, j.rec.Spec, j.rec.State = version, nil, nil
	server := op.Server
	g.inbox.call(func(now clockReading) {
		if g.shared.idle.end(now.mono); server == g.server.name && j.st.Epoch == g.server.epoch {
			g.handleRecord(j, now)
		}
	})
}
