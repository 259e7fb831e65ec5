package assign

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// BucketLength is the length of a bucket. A bucket is a range of due times whose entries are
// assigned to pods together.
const BucketLength = clock.Second

// Version identifies the algorithm that assigns due entries to pods. Pods that use
// different algorithms are still safe, but they compete for the same entries.
const Version = 2

// SweepInterval is how often each pod scans the due index for overdue entries (R14).
const SweepInterval = 300 * time.Millisecond

// BucketOf returns the number of the bucket that contains a due time.
func BucketOf(due clock.Micros) int64 { return int64(due / BucketLength) }

// BucketStart returns the start time of bucket b.
func BucketStart(b int64) clock.Micros { return clock.Micros(b) * BucketLength }

// An Assignment ranks the pods for each stripe of one queue and one bucket. The ranking is the
// order in which pods may claim the stripe's due entries (R13). Every pod computes the assignment
// independently. If two pods disagree and claim the same entry, one of them gets a conflict.
type Assignment struct {
	bucket int64
	Sticky bool       // stripes keep their ranking for stickyTerm buckets
	Pods   []Assignee // pods that serve the queue, in no particular order
	hash   []uint64   // by stripe
	first  []int      // for each stripe, the index into Pods of the first rank
}

// A Key identifies an assignment.
type Key struct {
	Queue        string
	Bucket       int64
	IgnoreSticky bool // compute a non-sticky assignment even if a pod requests a sticky one
}

// An Assignee holds the properties of a pod that affect the assignment.
type Assignee struct {
	Session     string
	hash        uint64
	Bypassed    bool         // the pod is full or suspected dead; it is skipped but stays ranked, so that other pods keep their stripes
	ClaimsUntil clock.Micros // when the draining pod stops claiming; 0 if it is not draining
	sticky      StickyPeriod
}

// NewAssignee returns the assignee for a session.
func NewAssignee(session string, sticky StickyPeriod) Assignee {
	return Assignee{Session: session, hash: keyspace.Hash(session), sticky: sticky}
}

// leavesBy reports whether the pod stops claiming before the bucket ends. In that case all its
// entries in the bucket go to the next rank.
func (p *Assignee) leavesBy(bucket int64) bool {
	return p.ClaimsUntil != 0 && p.ClaimsUntil < BucketStart(bucket+1)
}

// New ranks the pods for each stripe by a hash of the pod, the stripe and the bucket
// (rendezvous hashing). To balance the load, no pod ranks first for more than ceil(stripes/pods)
// stripes. A sticky assignment hashes the stripe's term number instead of the bucket.
func New(key Key, stripes int, pods []Assignee) *Assignment {
	result := &Assignment{
		bucket: key.Bucket,
		Sticky: !key.IgnoreSticky && isSticky(key.Bucket, pods),
		Pods:   pods,
	}
	if len(pods) == 0 {
		return result
	}

	salt := keyspace.Hash(key.Queue)
	order, hash := make([]int, stripes), make([]uint64, stripes)
	for i := range order {
		period := key.Bucket
		if result.Sticky {
			period = (key.Bucket + int64(i)) / stickyTerm
		}
		order[i] = i
		hash[i] = keyspace.Mix(salt ^ keyspace.Mix(uint64(period)) ^ uint64(i+1))
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(hash[a], hash[b]) })

	result.hash = hash
	result.first = make([]int, stripes)
	firsts := make([]int, len(pods))
	limit := (stripes + len(pods) - 1) / len(pods)
	for _, stripe := range order {
		best := -1
		for p := range pods {
			if firsts[p] < limit && (best < 0 || result.compareHashes(stripe, p, best) < 0) {
				best = p
			}
		}
		firsts[best]++
		result.first[stripe] = best
	}
	return result
}

// compareHashes orders two indices into Pods by each pod's hash combined with the stripe's hash.
func (a *Assignment) compareHashes(stripe, left, right int) int {
	x, y := &a.Pods[left], &a.Pods[right]
	if order := cmp.Compare(keyspace.Mix(a.hash[stripe]^y.hash), keyspace.Mix(a.hash[stripe]^x.hash)); order != 0 {
		return order
	}
	return cmp.Compare(x.Session, y.Session)
}

// compareRanks orders two indices into Pods by their ranks for a stripe.
func (a *Assignment) compareRanks(stripe, left, right int) int {
	switch {
	case left == right:
		return 0
	case left == a.first[stripe]:
		return -1
	case right == a.first[stripe]:
		return 1
	}
	return a.compareHashes(stripe, left, right)
}

// Ranking returns the indices into Pods in the order of their ranks for a stripe.
func (a *Assignment) Ranking(stripe int) []int {
	order := make([]int, len(a.Pods))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(left, right int) int { return a.compareRanks(stripe, left, right) })
	return order
}

// RankOf returns the number of pods that rank before session for a stripe, not counting bypassed
// pods. It returns -1 if the session is not in the assignment or stops claiming before the bucket
// ends.
func (a *Assignment) RankOf(stripe int, session string) int {
	self := a.indexOf(session)
	if self < 0 || stripe < 0 || stripe >= len(a.first) {
		return -1
	}
	return a.countBefore(stripe, self, len(a.Pods))
}

// indexOf returns the index into Pods of a session that claims during the whole bucket, or -1.
func (a *Assignment) indexOf(session string) int {
	return slices.IndexFunc(a.Pods, func(p Assignee) bool { return p.Session == session && !p.leavesBy(a.bucket) })
}

// countBefore counts the claiming pods that rank before Pods[self], up to limit.
func (a *Assignment) countBefore(stripe, self, limit int) (n int) {
	for i := 0; i < len(a.Pods) && n < limit; i++ {
		if p := &a.Pods[i]; !p.Bypassed && !p.leavesBy(a.bucket) && a.compareRanks(stripe, i, self) < 0 {
			n++
		}
	}
	return n
}

// PrimaryStripes returns the stripes for which session ranks first.
func (a *Assignment) PrimaryStripes(session string) []int { return a.stripesWithin(1, session) }

// stripesWithin returns the stripes for which session has one of the given number of first ranks.
func (a *Assignment) stripesWithin(ranks int, session string) (stripes []int) {
	self := a.indexOf(session)
	for stripe := range a.first {
		if self >= 0 && a.countBefore(stripe, self, ranks) < ranks {
			stripes = append(stripes, stripe)
		}
	}
	return stripes
}

// An Assigner computes assignments and caches them until the set of pods changes.
type Assigner struct {
	stripes     int
	pods        map[string][]Assignee // by queue
	assignments map[Key]*Assignment
}

// NewAssigner returns an assigner that knows no pods yet.
func NewAssigner(stripes int) Assigner {
	return Assigner{stripes: stripes, assignments: map[Key]*Assignment{}}
}

// SetPods replaces the set of pods and clears the cache.
func (a *Assigner) SetPods(pods map[string][]Assignee) {
	a.pods = pods
	a.assignments = map[Key]*Assignment{}
}

// ForBucket returns the assignment for a queue and a bucket.
func (a *Assigner) ForBucket(queue string, bucket int64) *Assignment {
	return a.Get(Key{Queue: queue, Bucket: bucket})
}

// Get returns the assignment for a key. The result is cached, so the caller must not modify it.
func (a *Assigner) Get(key Key) *Assignment {
	if cached := a.assignments[key]; cached != nil {
		return cached
	}
	if len(a.assignments) > 64 { // evict old buckets
		clear(a.assignments)
	}
	cached := New(key, a.stripes, a.pods[key.Queue])
	a.assignments[key] = cached
	return cached
}

// BacklogAfterGraces is the number of grace periods after which an overdue entry counts as backlog.
const BacklogAfterGraces = 3

// shortestTurn is how long the first two ranks may take an entry after its first grace period.
const shortestTurn = clock.Micros((SweepInterval + SweepInterval/3) / time.Microsecond)

// MayTake reports whether the pod may take an overdue entry. The pod at rank r may take it after r
// grace periods. Backlog belongs to the pod that ranks first in the current bucket. A different pod
// therefore tries the backlog every second, and a store that has stalled sees no thundering herd.
//
// The first two ranks keep their turn for a sweep interval plus a margin for store latency. A
// shorter turn could fall between two sweeps, and the entry could go to the same dead pod again.
func (a *Assigner) MayTake(rec *storetype.Record, session string, now, grace clock.Micros) bool {
	due := clock.FromTime(rec.Due)
	over := now - due
	if simswitch.BreakAnyPod && over >= grace {
		return true
	}

	rank := func() int { return a.ForBucket(rec.Queue, BucketOf(due)).RankOf(rec.Stripe, session) }
	if over < BacklogAfterGraces*grace {
		r := rank()
		return r >= 0 && over >= clock.Micros(r)*grace
	}
	if over < grace+shortestTurn {
		if r := rank(); r == 0 || r == 1 {
			return true
		}
	}
	return a.OwnsBacklog(rec, session, now)
}

// OwnsBacklog reports whether the pod ranks first for an entry's stripe in the current bucket.
func (a *Assigner) OwnsBacklog(rec *storetype.Record, session string, now clock.Micros) bool {
	return a.ForBacklog(rec.Queue, now).RankOf(rec.Stripe, session) == 0
}

// ForBacklog returns the assignment that divides a queue's backlog at present.
func (a *Assigner) ForBacklog(queue string, now clock.Micros) *Assignment {
	return a.Get(Key{Queue: queue, Bucket: BucketOf(now), IgnoreSticky: true})
}

// SweepStripes returns the stripes that can have an entry for which MayTake is true, in order.
func (a *Assigner) SweepStripes(queue, session string, now, grace clock.Micros) []int {
	stripes := a.ForBacklog(queue, now).PrimaryStripes(session)
	for bucket := BucketOf(now - max(BacklogAfterGraces*grace, grace+shortestTurn)); bucket <= BucketOf(now); bucket++ {
		stripes = append(stripes, a.ForBucket(queue, bucket).stripesWithin(BacklogAfterGraces, session)...)
	}
	slices.Sort(stripes)
	return slices.Compact(stripes)
}
