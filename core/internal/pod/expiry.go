package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// failedExpiryInterval is how often a pod removes the failed tasks whose retention has ended.
	failedExpiryInterval = time.Minute

	// The other finished tasks are removed every second, or less often while there are none.
	expiryInterval     = time.Second
	idleExpiryInterval = 30 * time.Second
)

// expireFailed passes the expired entries of keyspace.FailedQueue to the event loop, which
// removes their records (R29).
func (r *dueReader) expireFailed(ctx context.Context) time.Duration {
	query := storetype.DueQuery{Queue: keyspace.FailedQueue, From: time.Unix(0, 0).UTC(), To: r.pod.clock.StoreTime().Time()}
	r.expire(ctx, query, r.pod.allStripes)
	return duty.AfterInterval
}

// expireFinished does the same for this pod's share of the expiry line, whatever the tasks' queues.
func (r *dueReader) expireFinished(ctx context.Context) time.Duration {
	now := r.pod.clock.StoreTime()
	soon := lane.Expired(now + clock.FromDuration(idleExpiryInterval))
	soon.Stripes = r.pod.allStripes
	soon.Limit = 1
	first, err := r.due(ctx, soon)
	switch {
	case err != nil:
		r.reportError(err)
		return duty.AfterInterval
	case len(first) == 0:
		return idleExpiryInterval
	}

	expired := lane.Expired(now)
	if !first[0].Due.Before(expired.To) {
		return duty.AfterInterval
	}

	var pods []assign.Assignee
	for _, peer := range r.pod.shared.view.Load().All {
		if peer.Status.Lanes {
			pods = append(pods, assign.NewAssignee(peer.ID, assign.Version, assign.StickyPeriod{}))
		}
	}
	// The shares change every ten seconds, so that other pods take over from a stalled one.
	assignment := assign.New(assign.Key{Bucket: assign.BucketOf(now) / 10, IgnoreSticky: true}, r.pod.stripes, pods)
	r.expire(ctx, expired, assignment.PrimaryStripes(r.pod.SessionID()))
	return duty.AfterInterval
}

func (r *dueReader) expire(ctx context.Context, query storetype.DueQuery, stripes []int) {
	query.Stripes = stripes
	query.Limit = prefetchPageSize
	for len(stripes) > 0 && !r.pod.shared.notClaiming.Load() {
		recs, err := r.due(ctx, query)
		if err != nil {
			r.reportError(err)
		}
		if len(recs) == 0 {
			return
		}
		query.From = recs[len(recs)-1].Due
		query.AfterKey = recs[len(recs)-1].Key
		r.post(ctx, recs)
	}
}
