package pod

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// failedExpiryInterval is how often a pod removes the failed tasks whose retention has ended.
const failedExpiryInterval = time.Minute

// expireFailed passes the expired entries of the keyspace.FailedQueue to the event loop, which
// removes their records (R29).
func (r *dueReader) expireFailed(ctx context.Context) time.Duration {
	q := storetype.DueQuery{Queue: keyspace.FailedQueue, To: r.g.clock.StoreTime().Time(), Limit: pageSize}
	for recs, err := range storeio.IndexPages(ctx, r.g.store, r.g.stripes, q) {
		if err != nil {
			r.reportError(err)
			break
		}
		r.g.inbox.read(r.decode(ctx, recs))
		clock.Sleep(ctx, assign.SweepInterval/10) // leave capacity for claims
	}
	return duty.AfterInterval
}

// Expects reports whether op creates a task that is due at once and is assigned to this pod. The
// task then needs no change notification, because a client in the same process can offer it.
func (p *Pod) Expects(op *storetype.Op, ef *step.Effects) bool {
	now := p.clock.StoreTime()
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
		p.clients.assigner.SetPods(view.Pods)
	}
	return p.clients.assigner.ForBucket(op.New.Queue, assign.BucketOf(now)).RankOf(op.Old.Stripe, p.SessionID()) == 0
}

// A sharedAssigner is an assigner for the goroutines that call the Scheduler's methods.
type sharedAssigner struct {
	mu       sync.Mutex
	view     *fleet.View
	assigner assign.Assigner
}

// Offer passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a sweep finds it (R14).
func (p *Pod) Offer(op *storetype.Op, version uint64, st *step.State, ef *step.Effects) {
	ef.Spec.Labels = maps.Clone(ef.Spec.Labels) // the caller may modify its map
	j := &heldJob{rec: op.New, st: *st, spec: ef.Spec, due: ef.Due}
	j.rec.Version, j.rec.Spec, j.rec.State = version, nil, nil
	server := op.Server
	p.inbox.call(func(now clock.Reading) {
		if p.shared.idle.end(now.Mono); server == p.server.name && j.st.Epoch == p.server.epoch {
			p.handleRecord(j, now)
		}
	})
}
