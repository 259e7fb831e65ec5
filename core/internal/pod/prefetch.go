package pod

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// A queueState is what the goroutines of a pod share about one job queue.
type queueState struct {
	name     string
	backlog  chan struct{} // signals that the sweep has found more work than it can read
	waiting  atomic.Int64  // entries that the pod holds and has not claimed yet
	readTime atomic.Int64  // time needed to prefetch a bucket, in microseconds
	load     atomic.Int64  // number of entries in the last prefetched bucket
	reading  atomic.Bool   // a bucket is being prefetched
}

func newQueueStates(names []string) []queueState {
	queues := make([]queueState, len(names))
	for i, name := range names {
		queues[i].name = name
		queues[i].backlog = make(chan struct{}, 1)
	}
	return queues
}

// prefetch reads a queue's entries that are assigned to this pod in each bucket, shortly before the
// bucket starts. It runs until ctx ends. Each queue has its own goroutine, so that a burst in one
// queue does not delay the others.
func (r *dueReader) prefetch(ctx context.Context, queue *queueState) {
	next := int64(0) // next bucket to read
	for ctx.Err() == nil {
		if r.pod.shared.idle.sleep(ctx, r.pod.clock.Now(), assign.BucketLength+maxReadLead, idleMaxSleep) {
			// Earlier entries are announced or found by a sweep.
			next = assign.BucketOf(r.pod.clock.Now().Store+r.pod.shared.readLead()) + 1
			continue
		}

		now := r.pod.clock.Now().Store
		if bucket := assign.BucketOf(now + r.pod.shared.readLead()); next < bucket || next > bucket+2 {
			// The store's clock may have stepped back.
			next = bucket
		}
		if wait := assign.BucketStart(next) - r.pod.shared.readLead() - now; wait > 0 {
			clock.Sleep(ctx, min(wait.Duration(), maxLoopSleep))
			continue
		}

		if r.refreshView() && !r.pod.shared.idle.covers(assign.BucketStart(next+1)) {
			began := r.pod.clock.Now().Mono
			r.readBucket(ctx, queue, next)
			took := min(clock.FromDuration(r.pod.clock.Now().Mono-began), maxReadLead)
			queue.readTime.Store(int64(max(took, clock.Micros(queue.readTime.Load())*3/4)))
			if r.pod.shared.requiredLead() > r.pod.shared.readLead()+50*clock.Millisecond {
				r.pod.fleet.sessions.RequestHeartbeat()
			}
		}
		next++
	}
}

// readBucket reads a queue's entries in a bucket that are assigned to this pod.
func (r *dueReader) readBucket(ctx context.Context, queue *queueState, bucket int64) {
	stripes := r.assigner.ForBucket(queue.name, bucket).PrimaryStripes(r.pod.fleet.sessions.Session().ID)
	if len(stripes) == 0 {
		return
	}

	queue.reading.Store(true)
	defer queue.reading.Store(false)
	perStripe := int(queue.load.Load())/len(stripes) + 1
	reader := rangeReader{
		dueReader:   r,
		queue:       queue,
		from:        assign.BucketStart(bucket),
		to:          assign.BucketStart(bucket + 1),
		unthrottled: unthrottledEntries,
	}
	// Each query covers about half a page, so that the store reads no entry twice.
	for some := range slices.Chunk(stripes, max(1, prefetchPageSize/2/perStripe)) {
		if !reader.readStripes(ctx, some) {
			break
		}
	}

	queue.load.Store(int64(reader.entries))
	all := int64(0)
	for i := range r.pod.shared.queues {
		all += r.pod.shared.queues[i].load.Load()
	}
	if all >= simswitch.StickyThreshold {
		r.pod.shared.requestSticky(bucket)
	}
}

// readBacklogs reads this pod's share of a queue's overdue entries whenever the sweep has found a
// large backlog, for example after an outage. It runs until ctx ends.
//
// The sweep divides a backlog anew every second, and each pod reads all of it. Here the pods divide
// the stripes once, so that each entry is read and claimed by only one pod.
func (r *dueReader) readBacklogs(ctx context.Context, queue *queueState) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-queue.backlog:
		}
		if queue.reading.Load() || !r.refreshView() {
			continue
		}
		stripes := r.assigner.Get(assign.Key{Queue: queue.name, IgnoreSticky: true}).PrimaryStripes(r.pod.fleet.sessions.Session().ID)
		reader := rangeReader{dueReader: r, queue: queue, from: 1, to: r.pod.clock.StoreTime() - backlogAge}
		if len(stripes) > 0 {
			reader.readStripes(ctx, stripes)
		}
	}
}

// Flow control of a rangeReader. It bounds the pod's memory during a burst of any size.
const (
	unthrottledEntries = 20_000               // entries of a bucket that are read without waiting for claims
	maxWaitingEntries  = 2 * prefetchPageSize // unclaimed entries at which reading pauses
	throttlePoll       = 2 * time.Millisecond
	maxThrottlePoll    = 100 * time.Millisecond
)

// A rangeReader passes the entries of a time range to the event loop.
type rangeReader struct {
	*dueReader

	queue       *queueState
	from, to    clock.Micros
	unthrottled int // number of entries after which the reader waits for claims
	entries     int // number of entries read
}

// readStripes reads the entries of the given stripes, and reports whether it read all of them.
func (r *rangeReader) readStripes(ctx context.Context, stripes []int) bool {
	return r.read(ctx, storetype.DueQuery{
		Queue:   r.queue.name,
		Stripes: stripes,
		From:    r.from.Time(),
		To:      r.to.Time(),
		Limit:   prefetchPageSize,
	})
}

// largeInstant is the number of entries with one due time after which the rest of them are read
// stripe by stripe. On some stores, a page costs more the more entries the query's range holds.
const largeInstant = 3 * prefetchPageSize

// read passes each page of a query to the event loop, and reports whether it reached the end.
func (r *rangeReader) read(ctx context.Context, query storetype.DueQuery) bool {
	atOneInstant := 0 // entries in consecutive pages that ended at the same due time
	for r.awaitClaims(ctx) {
		recs, err := r.pod.store.Due(ctx, query)
		if err != nil {
			r.reportError(err)
			return false
		}
		if len(recs) == 0 {
			return true
		}
		r.post(ctx, recs)
		r.entries += len(recs)

		last := recs[len(recs)-1]
		if last.Due.Equal(query.From) {
			atOneInstant += len(recs)
		} else {
			atOneInstant = 0
		}
		query.From = last.Due
		query.AfterKey = last.Key
		if atOneInstant < largeInstant || len(query.Stripes) == 1 {
			continue
		}

		nextInstant := query.From.Add(time.Microsecond)
		if !r.readByStripe(ctx, query, nextInstant) {
			return false
		}
		query.From = nextInstant
		query.AfterKey = ""
		atOneInstant = 0
	}
	return false
}

// readByStripe reads the entries of a query that are due before end, with a separate query for each
// stripe. It reports whether it read all of them.
func (r *rangeReader) readByStripe(ctx context.Context, query storetype.DueQuery, end time.Time) bool {
	query.To = end
	for stripe := range slices.Chunk(query.Stripes, 1) {
		query.Stripes = stripe
		if !r.read(ctx, query) {
			return false
		}
	}
	return true
}

// awaitClaims waits while the pod is behind with the entries that it holds. It returns false if the
// reader should stop.
func (r *rangeReader) awaitClaims(ctx context.Context) bool {
	wait := throttlePoll
	for ctx.Err() == nil && !r.pod.onHold(r.queue.name) {
		if r.entries < r.unthrottled {
			return true
		}
		if r.pod.shared.notClaiming.Load() {
			return false
		}
		if r.queue.waiting.Load() < maxWaitingEntries || !r.pod.shared.behind.Load() {
			return true
		}
		clock.Sleep(ctx, wait)
		wait = min(wait+throttlePoll, maxThrottlePoll)
	}
	return false
}
