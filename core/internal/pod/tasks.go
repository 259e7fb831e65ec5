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

// expireFailed passes the expired entries of keyspace.FailedQueue to the event loop, which
// removes their records (R29).
func (r *dueReader) expireFailed(ctx context.Context) time.Duration {
	q := storetype.DueQuery{Queue: keyspace.FailedQueue, To: r.pod.clock.StoreTime().Time(), Limit: pageSize}
	for recs, err := range storeio.IndexPages(ctx, r.pod.store, r.pod.stripes, q) {
		if err != nil {
			r.reportError(err)
			break
		}
		r.pod.inbox.read(r.decode(ctx, recs))
		clock.Sleep(ctx, assign.SweepInterval/10) // leave capacity for claims
	}
	return duty.AfterInterval
}

// Expects reports whether op creates a task that is due at once and is assigned to this pod. The
// task then needs no change notification, because a client in the same process can offer it.
func (pod *Pod) Expects(op *storetype.Op, effects *step.Effects) bool {
	now := pod.clock.StoreTime()
	dueAtOnce := effects.Due != 0 && effects.Due <= now && effects.Queue == ""
	newDueTask := op.Old.Version == 0 && dueAtOnce && effects.Spec.IsTask()
	if !newDueTask || !pod.canRun(effects.Spec) {
		return false
	}

	view, status := pod.shared.view.Load(), pod.self.published.Load()
	hasRoom := status != nil && !status.full && status.claimsUntil == 0
	if view == nil || !hasRoom || pod.shared.notClaiming.Load() {
		return false
	}

	pod.clients.mu.Lock()
	defer pod.clients.mu.Unlock()
	if pod.clients.view != view {
		pod.clients.view = view
		pod.clients.assigner.SetPods(view.Pods)
	}
	return pod.clients.assigner.ForBucket(op.New.Queue, assign.BucketOf(now)).RankOf(op.Old.Stripe, pod.SessionID()) == 0
}

// A sharedAssigner is an assigner for the goroutines that call the methods of core.Scheduler.
type sharedAssigner struct {
	mu       sync.Mutex
	view     *fleet.View
	assigner assign.Assigner
}

// Offer passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a sweep finds it (R14).
func (pod *Pod) Offer(op *storetype.Op, version uint64, state *step.State, effects *step.Effects) {
	effects.Spec.Labels = maps.Clone(effects.Spec.Labels) // the caller may modify its map
	job := &heldJob{rec: op.New, state: *state, spec: effects.Spec, due: effects.Due}
	job.rec.Version = version
	job.rec.Spec = nil
	job.rec.State = nil
	server := op.Server
	pod.inbox.call(func(now clock.Reading) {
		pod.shared.idle.end(now.Mono)
		if server == pod.server.name && job.state.Epoch == pod.server.epoch {
			pod.handleRecord(job, now)
		}
	})
}
