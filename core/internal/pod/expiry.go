package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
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

// expireFinished does the same for this pod's share of the expiry lines, whatever the tasks' queues.
func (r *dueReader) expireFinished(ctx context.Context) time.Duration {
	now := r.pod.clock.StoreTime()
	wait := idleExpiryInterval
	for line := lane.ExpiryLine; line < lane.FirstPlainLine; line++ {
		head := lane.Query(line.Start()+1, lane.FirstPlainLine.Start())
		head.Stripes = r.pod.allStripes
		head.Limit = 1
		first, err := r.due(ctx, head)
		if err != nil {
			r.reportError(err)
			return duty.AfterInterval
		}
		if len(first) == 0 {
			break
		}

		line = lane.LineAt(clock.FromTime(first[0].Due)) // the query has skipped any empty line
		if first[0].Due.Before(line.Expired(now + clock.FromDuration(idleExpiryInterval)).To) {
			wait = max(expiryInterval, r.pod.pollInterval())
		}
		if expired := line.Expired(now); first[0].Due.Before(expired.To) {
			r.expire(ctx, expired, r.expiryShare(now))
		}
	}
	return wait
}

// expiryShare returns the stripes whose finished tasks this pod removes.
func (r *dueReader) expiryShare(now clock.Micros) []int {
	var pods []assign.Assignee
	for _, peer := range r.pod.shared.view.Load().All {
		if peer.Status.Generation() >= fleet.Version4 {
			pods = append(pods, assign.NewAssignee(peer.ID, assign.Version, assign.StickyPeriod{}))
		}
	}
	// The shares change every ten seconds, so that other pods take over from a stalled one.
	assignment := assign.New(assign.Key{Bucket: assign.BucketOf(now) / 10, IgnoreSticky: true}, r.pod.stripes, pods)
	return assignment.PrimaryStripes(r.pod.SessionID())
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
