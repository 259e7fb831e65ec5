package lane

import (
	"container/heap"
	"math/rand/v2"
)

// Permits holds what a pod may start in a queue with a rate. A lane needs a permit as well as a worker
// for each turn, and a turn that starts no task leaves its permit to the next one (R55).
type Permits struct {
	// The pod sets these fields.
	Required bool // the queue has a rate
	Held     int  // tasks that may still start
	Keep     int  // workers that the queue may keep from the others while it waits for permits

	Turns     int  // running total
	Claims    int  // turns whose claim is being written
	peak      int  // see TakePeak
	reserved  int  // turns with a worker whose task has not started
	refusals  int  // turns that a group has refused since the latest start
	throttled bool // the queue could have a worker, but has no permit
}

// Spare returns the number of permits that no turn needs.
func (p *Permits) Spare() int { return max(0, p.Held-p.reserved) }

// Throttled reports whether only the lack of a permit keeps the queue from a worker.
func (p *Permits) Throttled() bool { return p.throttled }

// AllowsClaim reports whether a permit is left for another claim.
func (p *Permits) AllowsClaim() bool { return !p.Required || p.Held > p.Claims }

// NoteRefusal records that a turn has got no slot of its group.
func (p *Permits) NoteRefusal() { p.refusals++ }

// TakePeak returns the most workers that the queue has had at a turn since the previous call.
func (p *Permits) TakePeak() int {
	peak := p.peak
	p.peak = 0
	return peak
}

// After this many refusals in a row, several turns share a permit. Otherwise a single permit would try
// thousands of full groups one by one.
const commonRefusals = 3

func (p *Permits) exhausted() bool {
	return !p.AllowsClaim() || p.Required && p.reserved >= p.Held+max(0, p.refusals-commonRefusals)
}

// checkThrottled notes which queues lack only permits, and returns how many of the free workers they keep.
// Slow tasks of other queues would otherwise take each worker between two permits.
func (c *Chooser[T]) checkThrottled(free int) (kept int) {
	for _, q := range c.queues {
		q.permits.throttled = q.permits.exhausted() && free > 0 && q.running < q.Limit
		if q.permits.throttled && q.waitsAbove(AnyPriority) {
			kept += max(0, min(q.permits.Keep, q.Limit, c.shareOf(q, free))-q.running)
		}
	}
	return kept
}

// shareOf returns the workers that the weights give to a waiting queue, rounded down.
func (c *Chooser[T]) shareOf(waiting *queue[T], free int) int {
	workers, weights := c.pool(free, func(q *queue[T]) bool { return q.waitsAbove(AnyPriority) })
	return workers * waiting.Weight / weights
}

// Permits returns the permits of one of the chooser's queues.
func (c *Chooser[T]) Permits(queue string) *Permits { return &c.queueNamed(queue).permits }

// TopPriority returns the highest priority of the lanes that wait in a queue, or false if none does.
func (c *Chooser[T]) TopPriority(queue string) (priority int, waiting bool) {
	q := c.queueNamed(queue)
	if !q.waitsAbove(AnyPriority) {
		return 0, false
	}
	return q.first().priority, true
}

// A Resource is what the lanes of a queue get in equal parts.
type Resource uint8

// The resources. While permits are scarcer than workers, equal workers would favour the lanes with short tasks.
const (
	Workers Resource = iota
	Starts
)

// ShareEqually selects the resource for a queue.
func (c *Chooser[T]) ShareEqually(queue string, resource Resource) {
	if q := c.queueNamed(queue); q.shared != resource {
		q.shared = resource
		heap.Init(&q.plain)
		heap.Init(&q.groups)
	}
}

// WaitingLanes returns the sum of the fractions of the lanes that wait in a queue with a priority.
func (c *Chooser[T]) WaitingLanes(queue string, priority int) (lanes float64) {
	q := c.queueNamed(queue)
	for _, ready := range []readyLanes[T]{q.plain, q.groups} {
		for _, l := range ready {
			if l.priority == priority {
				lanes += l.Fraction
			}
		}
	}
	return lanes
}

// Permits returns the permits of the lane's queue.
func (l *Contender[T]) Permits() *Permits { return &l.queue.permits }

// firstRound returns the round of a new lane's first turn. Lanes that join together get a random order,
// because a round can outlast the pod, and the next pod would find the lanes in the same order.
func (q *queue[T]) firstRound() float64 {
	const spread = 1.0 / 1024
	return q.round + 1 - spread*rand.Float64()
}

// load returns what counts against the lane when it competes with another.
func (l *Contender[T]) load() float64 {
	if l.queue.shared == Starts {
		return l.round
	}
	return float64(l.running)
}

// reservePermit begins a turn. The caller must then restore the order of the heap.
func (l *Contender[T]) reservePermit() {
	q := l.queue
	q.permits.Turns++
	q.permits.reserved++
	q.permits.peak = max(q.permits.peak, q.running+1)
	if q.shared == Starts {
		q.round = max(q.round, l.round)
		l.round = q.round + 1/l.Fraction
	}
}

// releasePermit ends a turn that has started nothing, so the lane keeps its place in the round. The caller
// must then restore the order of the heap.
func (l *Contender[T]) releasePermit() {
	l.queue.permits.reserved--
	if l.queue.shared == Starts {
		l.round = max(l.round-1/l.Fraction, l.queue.round)
	}
}
