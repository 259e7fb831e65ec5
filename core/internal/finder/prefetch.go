package finder

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// prefetch reads a queue's entries that are assigned to this pod in each bucket, shortly before the
// bucket starts.
func (r *reader) prefetch(ctx context.Context, queue *queueState) {
	next := int64(0) // next bucket to read
	for ctx.Err() == nil {
		if r.idle.sleep(ctx, r.clock.Now(), assign.BucketLength+maxReadLead, idleMaxSleep) {
			// Earlier entries are announced or found by a sweep.
			next = assign.BucketOf(r.clock.StoreTime()+r.readLead()) + 1
			continue
		}

		now := r.clock.Now()
		if bucket := assign.BucketOf(now.Store + r.readLead()); next < bucket || next > bucket+2 {
			next = bucket // the store's clock may have stepped back
		}
		if wait := assign.BucketStart(next) - r.readLead() - now.Store; wait > 0 {
			ctxtime.Sleep(ctx, min(wait.Duration(), fleet.MaxSleep))
			continue
		}

		if r.refreshView() && !r.idle.covers(assign.BucketStart(next+1)) {
			r.readBucket(ctx, queue, next)
			took := min(clock.FromDuration(r.clock.Now().Mono-now.Mono), maxReadLead)
			queue.readTime.Store(int64(max(took, clock.Micros(queue.readTime.Load())*3/4)))
			if r.requiredLead() > r.readLead()+50*clock.Millisecond {
				r.Sessions.RequestHeartbeat()
			}
		}
		next++
	}
}

// readBucket reads a queue's entries in a bucket that are assigned to this pod. If the pod's buckets hold
// many entries, it requests sticky assignment.
func (r *reader) readBucket(ctx context.Context, queue *queueState, bucket int64) {
	stripes := r.assigner.ForBucket(queue.name, bucket).PrimaryStripes(r.Sessions.Session().ID)
	if len(stripes) == 0 {
		return
	}

	queue.reading.Store(true)
	defer queue.reading.Store(false)
	perStripe := int(queue.entries.Load())/len(stripes) + 1
	share := shareReader{reader: r, queue: queue, unthrottled: unthrottledEntries}
	// Each query covers about half a page, so that the store reads no entry twice.
	for some := range slices.Chunk(stripes, max(1, LargePage/2/perStripe)) {
		if !share.read(ctx, rangeOf(queue.name, some, assign.BucketStart(bucket), assign.BucketStart(bucket+1), LargePage)) {
			break
		}
	}

	queue.entries.Store(int64(share.entries))
	all := int64(0)
	for i := range r.queues {
		all += r.queues[i].entries.Load()
	}
	if all >= simswitch.StickyThreshold {
		r.sticky.Store(new(r.sticky.Load().Next(bucket)))
	}
}

// readBacklogs reads this pod's share of a queue's overdue entries whenever the sweep has found a
// large backlog, for example after an outage.
//
// The sweep divides a backlog anew every second, and each pod reads all of it. Here the pods divide
// the stripes once, so that each entry is read and claimed by only one pod.
func (r *reader) readBacklogs(ctx context.Context, queue *queueState) {
	for ctxtime.SleepOrWake(ctx, forever, queue.backlog.wake) {
		if queue.backlog.take(largeBacklog) && !queue.reading.Load() && r.refreshView() {
			stripes := r.assigner.Get(assign.Key{Queue: queue.name, IgnoreSticky: true}).PrimaryStripes(r.Sessions.Session().ID)
			share := shareReader{reader: r, queue: queue}
			share.read(ctx, rangeOf(queue.name, stripes, 1, r.clock.StoreTime()-backlogAge, LargePage))
		}
	}
}

// Flow control of a shareReader. It bounds the pod's memory during a burst of any size.
const (
	unthrottledEntries = 20_000        // entries of a bucket that are read without waiting for claims
	maxWaitingEntries  = 2 * LargePage // unclaimed entries at which reading pauses
	throttlePoll       = 2 * time.Millisecond
	maxThrottlePoll    = 100 * time.Millisecond
)

// A shareReader passes entries that are assigned to this pod on, as fast as the pod claims them.
type shareReader struct {
	*reader

	queue       *queueState
	unthrottled int // number of entries after which the reader waits for claims
	entries     int // number of entries read
}

// largeInstant is the number of entries with one due time after which the rest of them are read
// stripe by stripe. On some stores, a page costs more the more entries the query's range holds.
const largeInstant = 3 * LargePage

// read completes a scan, and reports whether it has reached the end.
func (r *shareReader) read(ctx context.Context, s scan) bool {
	s.patient = true
	atOneInstant := 0 // entries in consecutive pages that ended at the same due time
	for s.inPass() && r.awaitClaims(ctx) {
		from := s.From
		page, err := r.next(ctx, &s)
		if err != nil {
			return false
		}
		r.post(ctx, page)
		r.entries += len(page)

		atOneInstant += len(page)
		if !s.From.Equal(from) {
			atOneInstant = 0
		}
		if atOneInstant < largeInstant || len(s.Stripes) == 1 {
			continue
		}
		instant := s
		instant.To = s.From.Add(time.Microsecond)
		for instant.Stripes = range slices.Chunk(s.Stripes, 1) {
			if !r.read(ctx, instant) {
				return false
			}
		}
		s.skipTo(instant.To)
		atOneInstant = 0
	}
	return !s.inPass()
}

// awaitClaims waits while the pod is behind with the entries that it holds. It returns false if the
// reader should stop.
func (r *shareReader) awaitClaims(ctx context.Context) bool {
	for wait := throttlePoll; ctx.Err() == nil && !r.Filter.OnHold(r.queue.name); wait = min(wait+throttlePoll, maxThrottlePoll) {
		switch load := r.Load(); {
		case r.entries < r.unthrottled:
			return true
		case load.Suspended:
			return false
		case r.queue.waiting.Load() < maxWaitingEntries || !load.Behind:
			return true
		}
		ctxtime.Sleep(ctx, wait)
	}
	return false
}
