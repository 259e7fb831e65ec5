package pod

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/rules"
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
func (r *dueReader) prefetch(ctx context.Context, q *queueState) {
	next := int64(0) // next bucket to read
	for ctx.Err() == nil {
		if r.pod.shared.idle.sleep(ctx, r.pod.clock.Now(), assign.BucketLength+maxReadLead, idleMaxSleep) {
			next = assign.BucketOf(r.pod.clock.Now().Store+r.pod.shared.readLead()) + 1 // earlier entries are announced or found by a sweep
			continue
		}
		now := r.pod.clock.Now().Store
		if b := assign.BucketOf(now + r.pod.shared.readLead()); next < b || next > b+2 { // the store's clock may have stepped back
			next = b
		}
		if wait := assign.BucketStart(next) - r.pod.shared.readLead() - now; wait > 0 {
			clock.Sleep(ctx, min(wait.Duration(), maxLoopSleep))
			continue
		}
		if r.refreshView() && !r.pod.shared.idle.covers(assign.BucketStart(next+1)) {
			began := r.pod.clock.Now().Mono
			r.readBucket(ctx, q, next)
			took := min(clock.FromDuration(r.pod.clock.Now().Mono-began), maxReadLead)
			q.readTime.Store(int64(max(took, clock.Micros(q.readTime.Load())*3/4)))
			if r.pod.shared.requiredLead() > r.pod.shared.readLead()+50*clock.Millisecond {
				r.pod.fleet.sessions.RequestHeartbeat()
			}
		}
		next++
	}
}

// readBucket reads a queue's entries in bucket b that are assigned to this pod.
func (r *dueReader) readBucket(ctx context.Context, q *queueState, b int64) {
	stripes := r.assigner.ForBucket(q.name, b).PrimaryStripes(r.pod.fleet.sessions.Session().ID)
	if len(stripes) == 0 {
		return
	}
	q.reading.Store(true)
	defer q.reading.Store(false)
	each := int(q.load.Load())/len(stripes) + 1
	rr := rangeReader{
		dueReader:   r,
		queue:       q,
		from:        assign.BucketStart(b),
		to:          assign.BucketStart(b + 1),
		unthrottled: unthrottledEntries,
	}
	for some := range slices.Chunk(stripes, max(1, prefetchPageSize/2/each)) { // half a page for each query, so that the store reads no entry twice
		if !rr.readStripes(ctx, some) {
			break
		}
	}
	q.load.Store(int64(rr.entries))
	all := int64(0)
	for i := range r.pod.shared.queues {
		all += r.pod.shared.queues[i].load.Load()
	}
	if all >= rules.StickyThreshold {
		r.pod.shared.requestSticky(b)
	}
}

// readBacklogs reads this pod's share of a queue's overdue entries whenever the sweep has found a
// large backlog, for example after an outage. It runs until ctx ends.
//
// The sweep divides a backlog anew every second, and each pod reads all of it. Here the pods divide
// the stripes once, so that each entry is read and claimed by only one pod.
func (r *dueReader) readBacklogs(ctx context.Context, q *queueState) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.backlog:
		}
		if q.reading.Load() || !r.refreshView() {
			continue
		}
		stripes := r.assigner.Get(assign.Key{Queue: q.name, IgnoreSticky: true}).PrimaryStripes(r.pod.fleet.sessions.Session().ID)
		rr := rangeReader{dueReader: r, queue: q, from: 1, to: r.pod.clock.StoreTime() - backlogAge}
		if len(stripes) > 0 {
			rr.readStripes(ctx, stripes)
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

func (r *rangeReader) read(ctx context.Context, q storetype.DueQuery) bool {
	for same := 0; r.awaitClaims(ctx); {
		recs, err := r.pod.store.Due(ctx, q)
		if err != nil {
			r.reportError(err)
			return false
		}
		if len(recs) == 0 {
			return true
		}
		r.pod.inbox.read(r.decode(ctx, recs))
		r.entries += len(recs)
		last := recs[len(recs)-1]
		same += len(recs)
		if !last.Due.Equal(q.From) {
			same = 0
		}
		q.From = last.Due
		q.AfterKey = last.Key
		if same < largeInstant || len(q.Stripes) == 1 {
			continue
		}
		one := q
		one.To = q.From.Add(time.Microsecond)
		for one.Stripes = range slices.Chunk(q.Stripes, 1) {
			if !r.read(ctx, one) {
				return false
			}
		}
		q.From = one.To
		q.AfterKey = ""
		same = 0
	}
	return false
}

// awaitClaims waits while the pod is behind with the entries that it holds. It returns false if the
// reader should stop.
func (r *rangeReader) awaitClaims(ctx context.Context) bool {
	for wait := throttlePoll; ctx.Err() == nil && !r.pod.onHold(r.queue.name); wait = min(wait+throttlePoll, maxThrottlePoll) {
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
	}
	return false
}
