package core

import (
	"context"
	"sync"
	"time"
)

// A heldJob is a job that the pod keeps in memory, either to claim its due-index entry or because
// it has runs of the job.
type heldJob struct {
	rec        Record // last known record, without Spec and State
	st         state
	spec       *spec
	due        micros
	events     []event // events that have not been stored yet
	writeBy    micros  // deadline for writing events
	runs       []*heldRun
	outputs    map[uint64]Output // output published by runs that are about to be recovered, by fencing token
	change     *change           // change that is in flight or whose result is unknown
	inFlight   bool              // a store request for this job is in flight
	line       *heldLine         // the line from which this pod took the job; nil once a run is claimed
	handedBack bool              // a newer record was read during a write; another pod may have handed the entry to this pod
	lost       bool              // another pod holds the entry; reset if this pod reads the entry again

	definitionReads uint8 // see awaitDefinition

	queue *jobQueue // the queue that contains the job, or nil
	when  micros    // the job's sort key in queue
	pos   int
}

// A heldRun is a run that this pod holds.
type heldRun struct {
	run             run
	spec            *spec
	job             *heldJob
	session         string // session under which the run was claimed
	owner           string // session named in the record; a renewal updates it to the pod's current session
	renewedUntil    micros // when the claim expires
	unaccepted      bool   // another pod assigned the run, and the acceptance is not stored yet
	lost            bool   // recorded as lost; the claim is not renewed, but the outcome can still count
	brief           bool   // expected to finish at once, so it can share a goroutine with other runs
	durationUnknown bool   // the job has no recent run to estimate the duration from
	lastSuccess     micros // see Run.LastSuccess
	checkpoint      *checkpoint
	out             tailBuffer

	// These fields are precomputed from the definition. When thousands of runs start at once,
	// looking them up in each definition would dominate the cost.
	due      micros // when the run should start
	ready    micros // see readyAt
	handler  podHandler
	priority int
	awaited  bool // the job's next fire time may be waiting for this run to end

	mu          sync.Mutex
	ctx         context.Context //nolint:containedctx // the handler's context
	cancel      context.CancelCauseFunc
	began       bool // the handler has started
	started     micros
	cancelledAt time.Duration // monotonic time at which ctx was cancelled; 0 if it was not
	done        bool          // the handler has returned
	abandoned   bool          // the outcome was recorded without waiting for the handler

	end completion // the handler's result; preallocated so that a burst of completions does not allocate
}

// survivesDisconnect reports whether the run continues while its pod cannot reach the store.
func (h *heldRun) survivesDisconnect() bool { return h.spec.Disconnect == DisconnectContinue }

// begun reports whether the handler has started.
func (h *heldRun) begun() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.began
}

// finished reports whether the handler has returned or was abandoned.
func (h *heldRun) finished() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.done || h.abandoned
}

// A change is a job's state transition that has not been committed yet. It is resent until the
// store returns a definite result (R1).
type change struct {
	op             *Op // the store operation, which points into a batch
	st             state
	ef             effects
	events         int // number of the job's pending events that the change includes
	session        string
	tries          int           // number of sends that may have been applied
	claims         int           // number of triggers that the change claims
	uncertainSince time.Duration // monotonic time of the first uncertain result
	handoff        bool          // the change is announced so that another pod takes the entry
}

// awaitsBatch reports whether the job has events that are only waiting for a batch and are due to
// be written by t.
func (j *heldJob) awaitsBatch(t micros) bool {
	return j.change == nil && len(j.events) > 0 && j.when <= t
}

// claimableAhead reports whether the entry may be claimed before it is due. The entry must be for
// the schedule's next fire time, and the job must allow early claims (R10).
func (j *heldJob) claimableAhead() bool {
	return j.st.Mode == modeEnabled && j.st.Cursor != 0 && j.spec.claimsAhead() && j.due == j.spec.dueAt(j.st.Cursor)
}

// A record's time in the due index may be too early but never too late (R22). With exact times,
// each run updates the index twice: the claim sets the claim's expiry, and the completion sets the
// next fire time. If a short run is expected, the claim sets the next fire time directly, and the
// completion leaves the index unchanged.
//
// If the run is still active at that fire time, the pod that reads the record only changes its due
// time to the claim's expiry.

const (
	earlyDueMaxRun = 200 * millisecond // maximum duration of the previous run
	earlyDueMinGap = second            // minimum time to the next fire time, which is prefetched up to 0.6 s early
)

// earlyDue returns the job's next fire time if the change claims a run that will probably end well
// before then. It returns 0 if the index entry must be exact.
func (j *heldJob) earlyDue(st *state, ef *effects) micros {
	if len(ef.Start) != 1 || len(st.Runs) != 1 || st.Mode != modeEnabled || st.Cursor == 0 || ef.Due == 0 {
		return 0
	}
	if o := j.spec.Overlap; o != OverlapSkip && o != OverlapQueue {
		return 0 // the other overlap policies are due at the next fire time anyway
	}
	next := j.spec.dueAt(st.Cursor)
	if next >= ef.Due || next-max(j.spec.dueAt(ef.Start[0].Fire), ef.Start[0].At) < earlyDueMinGap || len(st.Recent) == 0 {
		return 0
	}
	last := &st.Recent[len(st.Recent)-1]
	if last.Kind != Succeeded || last.duration() > earlyDueMaxRun {
		return 0
	}
	return next
}

// lastRunLong reports whether the job's last run took longer than earlyDueMaxRun.
func (j *heldJob) lastRunLong() bool {
	n := len(j.st.Recent)
	return n > 0 && j.st.Recent[n-1].duration() > earlyDueMaxRun
}

// A jobQueue is a heap of jobs ordered by time and then by descending priority. It can also count
// the jobs in each millisecond. The sort keys are stored in the heap items, because dereferencing
// each job would dominate the cost of heap operations.
type jobQueue struct {
	heap   []queueItem
	bursts map[micros]burstCount
}

type queueItem struct {
	when     micros
	priority int
	job      *heldJob
}

// A burstCount holds the current and the peak number of queued jobs in one millisecond.
type burstCount struct{ waiting, peak int }

// burstSize returns the peak number of jobs queued for the millisecond of t. Using the current
// number would postpone the last claims of a burst until just before the fire time, when any delay
// makes them late.
func (q *jobQueue) burstSize(t micros) int { return q.bursts[t/millisecond].peak }

// count adds by, which is 1 or -1, to the number of jobs in the millisecond of t.
func (q *jobQueue) count(t micros, by int) {
	if q.bursts == nil {
		return
	}
	k := t / millisecond
	c := q.bursts[k]
	if c.waiting += by; c.waiting == 0 {
		delete(q.bursts, k)
		return
	}
	q.bursts[k] = burstCount{c.waiting, max(c.peak, c.waiting)}
}

// push adds j to q with time t. It first removes j from its current queue.
func (q *jobQueue) push(j *heldJob, t micros) {
	j.unqueue()
	j.queue, j.when, j.pos = q, t, len(q.heap)
	e := queueItem{when: t, job: j}
	if j.spec != nil {
		e.priority = j.spec.Priority
	}
	q.heap = append(q.heap, e)
	q.up(j.pos)
	q.count(t, 1)
}

// unqueue removes j from its queue, if it is in one.
func (j *heldJob) unqueue() {
	q := j.queue
	if q == nil {
		return
	}
	last := len(q.heap) - 1
	i := j.pos
	if i < last {
		q.set(i, q.heap[last])
	}
	q.heap[last] = queueItem{}
	q.heap = q.heap[:last]
	if i < last {
		q.down(i)
		q.up(i)
	}
	q.count(j.when, -1)
	j.queue = nil
}

func (a *queueItem) before(b *queueItem) bool {
	if a.when != b.when {
		return a.when < b.when
	}
	return a.priority > b.priority
}

// heapArity is the number of children of a heap node. Four items fit into two cache lines.
const heapArity = 4

func (q *jobQueue) set(i int, e queueItem) {
	q.heap[i] = e
	e.job.pos = i
}

func (q *jobQueue) up(i int) {
	e := q.heap[i]
	for i > 0 {
		p := (i - 1) / heapArity
		if !e.before(&q.heap[p]) {
			break
		}
		q.set(i, q.heap[p])
		i = p
	}
	q.set(i, e)
}

func (q *jobQueue) down(i int) {
	e := q.heap[i]
	for {
		first := heapArity*i + 1
		if first >= len(q.heap) {
			break
		}
		c := first
		for k := first + 1; k < min(first+heapArity, len(q.heap)); k++ {
			if q.heap[k].before(&q.heap[c]) {
				c = k
			}
		}
		if !q.heap[c].before(&e) {
			break
		}
		q.set(i, q.heap[c])
		i = c
	}
	q.set(i, e)
}
