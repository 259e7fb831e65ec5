package pod

import "github.com/belfry-io/belfry/core/internal/clock"

// A jobQueue is a heap of jobs ordered by time and then by descending priority. It can also count
// the jobs in each millisecond. The sort keys are stored in the heap items, because dereferencing
// each job would dominate the cost of heap operations.
type jobQueue struct {
	heap   []queueItem
	bursts map[clock.Micros]burstCount
}

type queueItem struct {
	when     clock.Micros
	priority int
	job      *heldJob
}

// A burstCount holds the current and the peak number of queued jobs in one millisecond.
type burstCount struct{ waiting, peak int }

// burstSize returns the peak number of jobs queued for the millisecond of t. Using the current
// number would postpone the last claims of a burst until just before the fire time, when any delay
// makes them late.
func (q *jobQueue) burstSize(t clock.Micros) int { return q.bursts[t/clock.Millisecond].peak }

// hasDue reports whether the queue has a job whose time is t or earlier.
func (q *jobQueue) hasDue(t clock.Micros) bool { return len(q.heap) > 0 && q.heap[0].when <= t }

// countDue returns the number of jobs whose time is t or earlier.
func (q *jobQueue) countDue(t clock.Micros) int { return q.countDueFrom(0, t) }

// countDueFrom is countDue for the subtree whose root is item i.
func (q *jobQueue) countDueFrom(i int, t clock.Micros) int {
	if i >= len(q.heap) || q.heap[i].when > t {
		return 0
	}
	n := 1
	for child := range heapArity {
		n += q.countDueFrom(heapArity*i+1+child, t)
	}
	return n
}

// count adds by, which is 1 or -1, to the number of jobs in the millisecond of t.
func (q *jobQueue) count(t clock.Micros, by int) {
	if q.bursts == nil {
		return
	}
	k := t / clock.Millisecond
	c := q.bursts[k]
	c.waiting += by
	if c.waiting == 0 {
		delete(q.bursts, k)
		return
	}
	q.bursts[k] = burstCount{c.waiting, max(c.peak, c.waiting)}
}

// push adds job to q with time t. It first removes job from its current queue.
func (q *jobQueue) push(job *heldJob, t clock.Micros) {
	job.unqueue()
	job.queue = q
	job.when = t
	job.heapIndex = len(q.heap)
	item := queueItem{when: t, job: job}
	if job.spec != nil {
		item.priority = job.spec.Priority
	}
	q.heap = append(q.heap, item)
	q.up(job.heapIndex)
	q.count(t, 1)
}

// unqueue removes job from its queue, if it is in one.
func (job *heldJob) unqueue() {
	q := job.queue
	if q == nil {
		return
	}
	last := len(q.heap) - 1
	i := job.heapIndex
	if i < last {
		q.set(i, q.heap[last])
	}
	q.heap[last] = queueItem{}
	q.heap = q.heap[:last]
	if i < last {
		q.down(i)
		q.up(i)
	}
	q.count(job.when, -1)
	job.queue = nil
}

func (a *queueItem) before(b *queueItem) bool {
	if a.when != b.when {
		return a.when < b.when
	}
	return a.priority > b.priority
}

// heapArity is the number of children of a heap node. Four items fit into two cache lines.
const heapArity = 4

func (q *jobQueue) set(i int, item queueItem) {
	q.heap[i] = item
	item.job.heapIndex = i
}

func (q *jobQueue) up(i int) {
	item := q.heap[i]
	for i > 0 {
		parent := (i - 1) / heapArity
		if !item.before(&q.heap[parent]) {
			break
		}
		q.set(i, q.heap[parent])
		i = parent
	}
	q.set(i, item)
}

func (q *jobQueue) down(i int) {
	item := q.heap[i]
	for {
		first := heapArity*i + 1
		if first >= len(q.heap) {
			break
		}
		child := first
		for k := first + 1; k < min(first+heapArity, len(q.heap)); k++ {
			if q.heap[k].before(&q.heap[child]) {
				child = k
			}
		}
		if !q.heap[child].before(&item) {
			break
		}
		q.set(i, q.heap[child])
		i = child
	}
	q.set(i, item)
}
