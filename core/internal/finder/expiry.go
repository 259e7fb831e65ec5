package finder

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
)

const (
	// failedExpiryInterval is how often a pod removes the failed tasks whose retention has ended.
	failedExpiryInterval = time.Minute

	// The other finished tasks are removed every second, or less often while there are none.
	expiryInterval     = time.Second
	idleExpiryInterval = 30 * time.Second
)

// Duties returns the scans that pass finished tasks to the pod when their retention has ended, so that it
// removes their records (R29).
func (f *Finder) Duties() []duty.Duty {
	return []duty.Duty{
		{On: duty.ClaimingPods, Interval: expiryInterval, Run: f.newReader().expireFinished},
		{On: duty.ClaimingPods, Interval: failedExpiryInterval, Run: f.newReader().expireFailed},
	}
}

func (r *reader) expireFailed(ctx context.Context) time.Duration {
	r.expire(ctx, rangeOf(keyspace.FailedQueue, r.Stripes, 0, r.clock.StoreTime(), LargePage))
	return duty.AfterInterval
}

// expireFinished reads this pod's share of the expiry lines, whatever the tasks' queues.
func (r *reader) expireFinished(ctx context.Context) time.Duration {
	now, wait := r.clock.StoreTime(), idleExpiryInterval
	for line := lane.ExpiryLine; line < lane.FirstPlainLine; line++ {
		first, err := r.next(ctx, new(rangeOf(keyspace.WaitingQueue, r.Stripes, line.Start()+1, lane.FirstPlainLine.Start(), 1)))
		if err != nil {
			return duty.AfterInterval
		}
		if len(first) == 0 {
			break
		}

		line = lane.LineAt(clock.FromTime(first[0].Due)) // the query has skipped any empty line
		if first[0].Due.Before(line.Expired(now + clock.FromDuration(idleExpiryInterval)).To) {
			wait = max(expiryInterval, r.pollInterval())
		}
		if expired := line.Expired(now); first[0].Due.Before(expired.To) {
			expired.Stripes = r.expiryShare(now)
			expired.Limit = LargePage
			r.expire(ctx, scan{DueQuery: expired})
		}
	}
	return wait
}

// expiryShare returns the stripes whose finished tasks this pod removes.
func (f *Finder) expiryShare(now clock.Micros) []int {
	var pods []assign.Assignee
	for _, peer := range f.view.Load().All {
		pods = append(pods, assign.NewAssignee(peer.ID, assign.StickyPeriod{}))
	}
	// The shares change every ten seconds, so that other pods take over from a stalled one.
	assignment := assign.New(assign.Key{Bucket: assign.BucketOf(now) / 10, IgnoreSticky: true}, len(f.Stripes), pods)
	return assignment.PrimaryStripes(f.Sessions.Session().ID)
}

func (r *reader) expire(ctx context.Context, s scan) {
	for page := range r.pages(ctx, &s) {
		r.post(ctx, page)
		if r.Load().Suspended {
			return
		}
	}
}
