package core

import (
	"cmp"
	"slices"
)

// bucketLength is the length of a bucket. A bucket is a range of due times whose entries are
// assigned to pods together.
const bucketLength = second

// assignmentVersion identifies the algorithm that assigns due entries to pods. Pods that use
// different algorithms are still safe, but they compete for the same entries.
const assignmentVersion = stickyAssignmentVersion

// bucketOf returns the number of the bucket that contains a due time.
func bucketOf(due micros) int64 { return int64(due / bucketLength) }

// bucketStart returns the start time of bucket b.
func bucketStart(b int64) micros { return micros(b) * bucketLength }

// An assignment ranks the pods for each stripe of one queue and one bucket. The ranking is the
// order in which pods may claim the stripe's due entries (R13). Every pod computes the assignment
// independently. If two pods disagree and claim the same entry, one of them gets a conflict.
type assignment struct {
	bucket int64
	sticky bool       // stripes keep their ranking for stickyTerm buckets
	pods   []assignee // pods that serve the queue, in no particular order
	rank   [][]int    // for each stripe, indices into pods in rank order
}

// An assignmentKey identifies an assignment.
type assignmentKey struct {
	queue        string
	bucket       int64
	ignoreSticky bool // compute a non-sticky assignment even if a pod requests a sticky one
}

// An assignee holds the properties of a pod that affect the assignment.
type assignee struct {
	session     string
	hash        uint64
	bypassed    bool   // the pod is full or suspected dead; it is skipped but stays ranked, so that other pods keep their stripes
	claimsUntil micros // when the draining pod stops claiming; 0 if it is not draining
	version     int    // the pod's assignmentVersion
	sticky      stickyPeriod
}

// newAssignee returns the assignee for a session.
func newAssignee(session string, info *podInfo) assignee {
	return assignee{session: session, hash: hashString(session), version: info.AssignmentVersion, sticky: info.Sticky}
}

// leavesBy reports whether the pod stops claiming before the bucket ends. In that case all its
// entries in the bucket go to the next rank.
func (p *assignee) leavesBy(bucket int64) bool {
	return p.claimsUntil != 0 && p.claimsUntil < bucketStart(bucket+1)
}

// newAssignment ranks the pods for each stripe by a hash of the pod, the stripe and the bucket
// (rendezvous hashing). To balance the load, no pod ranks first for more than ceil(stripes/pods)
// stripes. A sticky assignment hashes the stripe's term number instead of the bucket.
func newAssignment(k assignmentKey, stripes int, pods []assignee) *assignment {
	result := &assignment{bucket: k.bucket, sticky: !k.ignoreSticky && isSticky(k.bucket, pods), pods: pods, rank: make([][]int, stripes)}
	if len(pods) == 0 {
		return result
	}
	salt := hashString(k.queue)
	order, hash := make([]int, stripes), make([]uint64, stripes)
	for i := range order {
		time := k.bucket
		if result.sticky {
			time = (k.bucket + int64(i)) / stickyTerm
		}
		order[i], hash[i] = i, mix(salt^mix(uint64(time))^uint64(i+1)) //nolint:gosec // overflow is harmless in a hash
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(hash[a], hash[b]) })
	firsts := make([]int, len(pods))
	limit := (stripes + len(pods) - 1) / len(pods)
	for _, stripe := range order {
		r := result.hashOrder(hash[stripe])
		for i, p := range r {
			if firsts[p] < limit {
				firsts[p]++
				r = slices.Insert(slices.Delete(r, i, i+1), 0, p)
				break
			}
		}
		result.rank[stripe] = r
	}
	return result
}

// hashOrder returns the indices of all pods, sorted by each pod's hash combined with the stripe's
// hash.
func (a *assignment) hashOrder(stripe uint64) []int {
	order := make([]int, len(a.pods))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(left, right int) int {
		x, y := &a.pods[left], &a.pods[right]
		return cmp.Or(cmp.Compare(mix(stripe^y.hash), mix(stripe^x.hash)), cmp.Compare(x.session, y.session))
	})
	return order
}

// rankOf returns the number of pods that rank before session for a stripe, not counting bypassed
// pods. It returns -1 if the session is not in the assignment or stops claiming before the bucket
// ends.
func (a *assignment) rankOf(stripe int, session string) int {
	if stripe < 0 || stripe >= len(a.rank) {
		return -1
	}
	n := 0
	for _, i := range a.rank[stripe] {
		p := &a.pods[i]
		switch gone := p.leavesBy(a.bucket); {
		case p.session == session && gone:
			return -1
		case p.session == session:
			return n
		case !p.bypassed && !gone:
			n++
		}
	}
	return -1
}

// primaryStripes returns the stripes for which session ranks first.
func (a *assignment) primaryStripes(session string) []int {
	var s []int
	for stripe := range a.rank {
		if a.rankOf(stripe, session) == 0 {
			s = append(s, stripe)
		}
	}
	return s
}

// An assigner computes assignments and caches them until the set of pods changes.
type assigner struct {
	stripes     int
	pods        map[string][]assignee // by queue
	assignments map[assignmentKey]*assignment
}

// newAssigner returns an assigner that knows no pods yet.
func newAssigner(stripes int) assigner {
	return assigner{stripes: stripes, assignments: map[assignmentKey]*assignment{}}
}

// setPods replaces the set of pods and clears the cache.
func (a *assigner) setPods(pods map[string][]assignee) {
	a.pods = pods
	a.assignments = map[assignmentKey]*assignment{}
}

// forBucket returns the assignment for a queue and a bucket.
func (a *assigner) forBucket(queue string, bucket int64) *assignment {
	return a.get(assignmentKey{queue: queue, bucket: bucket})
}

func (a *assigner) get(k assignmentKey) *assignment {
	if cached := a.assignments[k]; cached != nil {
		return cached
	}
	if len(a.assignments) > 64 { // evict old buckets
		clear(a.assignments)
	}
	cached := newAssignment(k, a.stripes, a.pods[k.queue])
	a.assignments[k] = cached
	return cached
}

// backlogAfterGraces is the number of grace periods after which an overdue entry counts as backlog.
const backlogAfterGraces = 3

// mayTake reports whether the pod may take an overdue entry. The pod at rank r may take it after r
// grace periods. Backlog belongs to the pod that ranks first in the current bucket. A different pod
// therefore tries the backlog every second, and a store that has stalled sees no thundering herd.
//
// The first two ranks keep their turn for a sweep interval plus a margin for store latency. A
// shorter turn could fall between two sweeps, and the entry could go to the same dead pod again.
func (a *assigner) mayTake(rec *Record, session string, now, grace micros) bool {
	due := microsOf(rec.Due)
	over := now - due
	if breakAnyPod && over >= grace {
		return true
	}
	rank := func() int { return a.forBucket(rec.Queue, bucketOf(due)).rankOf(rec.Stripe, session) }
	if over < backlogAfterGraces*grace {
		r := rank()
		return r >= 0 && over >= micros(r)*grace
	}
	if over < grace+toMicros(sweepInterval+sweepInterval/3) {
		if r := rank(); r == 0 || r == 1 {
			return true
		}
	}
	return a.get(assignmentKey{rec.Queue, bucketOf(now), true}).rankOf(rec.Stripe, session) == 0
}

// Under high load the assignment is sticky: a stripe stays with the same pod for a minute.
//
// A pod that completes a run late keeps the job's next fire time (R18). If stripes were reassigned
// every second, that pod would also receive its share of the jobs that other pods completed. It
// would fall further behind and end up with most of the work.

const (
	stickyAssignmentVersion = 2                  // first assignmentVersion that supports sticky assignment
	stickyTerm              = 60                 // number of buckets for which a stripe keeps its pod; terms are staggered by stripe
	stickyDelay             = 4 * second         // time for a request to reach all pods before it takes effect
	stickyDuration          = 2 * minute         // how far into the future a request extends
	stickyRenewBefore       = stickyDuration / 2 // a request is extended when less than this remains
)

// A stickyPeriod is the time range for which a pod requests sticky assignment.
type stickyPeriod struct {
	From micros `json:"from"`
	To   micros `json:"to"`
}

// covers reports whether the period contains the whole bucket.
func (p stickyPeriod) covers(bucket int64) bool {
	return p.From <= bucketStart(bucket) && bucketStart(bucket+1) <= p.To
}

// next returns the period to request after the pod has found many entries in a bucket.
func (p stickyPeriod) next(bucket int64) stickyPeriod {
	at := bucketStart(bucket)
	switch {
	case p.To <= at+stickyDelay || at+stickyDelay < p.From: // the period is ending, or the store's clock stepped back
		return stickyPeriod{From: at + stickyDelay, To: at + stickyDuration}
	case p.To-at < stickyRenewBefore:
		p.To = at + stickyDuration
	}
	return p
}

// isSticky reports whether a bucket uses sticky assignment. At least one pod must request it, and
// all pods must support it, because older pods would compute a different assignment.
func isSticky(bucket int64, pods []assignee) bool {
	requested := false
	for i := range pods {
		if pods[i].version < stickyAssignmentVersion {
			return false
		}
		requested = requested || pods[i].sticky.covers(bucket)
	}
	return requested
}

// stickyRequest returns the period for which this pod requests sticky assignment.
func (s *sharedState) stickyRequest() stickyPeriod {
	if t := s.sticky.Load(); t != nil {
		return *t
	}
	return stickyPeriod{}
}

// requestSticky starts or extends this pod's request for sticky assignment. It is called when a
// bucket holds many entries.
func (s *sharedState) requestSticky(bucket int64) {
	t := s.stickyRequest().next(bucket)
	s.sticky.Store(&t)
}
