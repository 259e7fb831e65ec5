package lane

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// A Chooser decides which lane gets a free worker (R37). T is the caller's type for a lane.
type Chooser[T any] struct {
	jobs    queue[T] // the lanes of parked jobs
	queues  []*queue[T]
	limit   int     // the most workers that tasks may use
	running int     // workers that tasks use
	turns   int64   // number of the latest turn
	pass    float64 // the pass of the queue that had the latest turn
}

// A Share holds the settings of one queue.
type Share struct {
	Queue  string
	Weight int // 0 means 1
	Limit  int // the most workers that the queue's tasks may use; 0 means no limit
}

type queue[T any] struct {
	Share

	ready   readyLanes[T]
	running int
	pass    float64 // turns divided by weight
}

// A Contender is a lane's state in a Chooser.
type Contender[T any] struct {
	lane     T
	queue    *queue[T]
	priority int
	running  int
	lastTurn int64
	index    int // position in queue.ready; -1 if the lane is not ready
}

// NewChooser returns a chooser that lets the tasks of the given queues use at most limit workers.
func NewChooser[T any](limit int, shares []Share) *Chooser[T] {
	c := &Chooser[T]{limit: limit}
	for _, share := range shares {
		share.Weight = cmp.Or(share.Weight, 1)
		share.Limit = cmp.Or(share.Limit, limit)
		c.queues = append(c.queues, &queue[T]{Share: share})
	}
	return c
}

// beforeAllTurns is added to a turn's number to order it before every turn that a lane has had.
const beforeAllTurns = math.MinInt64

// Add returns the contender for a new lane in one of the chooser's queues. The lane of a group waits
// behind the known lanes, so that a stream of new groups cannot starve them. Lanes without a group
// are few and are kept while they are empty, so their first turn does not wait for a whole round.
func (c *Chooser[T]) Add(id *ID, lane T) *Contender[T] {
	c.turns++
	contender := &Contender[T]{lane: lane, queue: &c.jobs, priority: id.Priority, lastTurn: c.turns, index: -1}
	if id.Group == "" {
		contender.lastTurn += beforeAllTurns
	}
	if !id.Jobs {
		contender.queue = c.queues[slices.IndexFunc(c.queues, func(q *queue[T]) bool { return q.Queue == id.Queue })]
	}
	return contender
}

// Enter records that a lane can use a worker.
func (l *Contender[T]) Enter() {
	if l.index < 0 {
		heap.Push(&l.queue.ready, l)
	}
}

// Leave records that a lane cannot use another worker.
func (l *Contender[T]) Leave() {
	if l.index >= 0 {
		heap.Remove(&l.queue.ready, l.index)
	}
}

// Next gives one of the free workers to a lane, which keeps it until Release. It returns false if
// no lane may have one.
func (c *Chooser[T]) Next(free int) (lane T, ok bool) {
	q := &c.jobs
	if len(q.ready) == 0 {
		q = c.nextQueue(min(free, c.limit-c.running))
	}
	if q == nil || free <= 0 {
		return lane, false
	}

	chosen := q.ready[0]
	c.turns++
	chosen.lastTurn = c.turns
	c.count(chosen, 1)
	return chosen.lane, true
}

// nextQueue returns the queue whose turn it is, or nil if none may have a worker.
func (c *Chooser[T]) nextQueue(free int) (next *queue[T]) {
	if free <= 0 {
		return nil
	}
	workers, weights := free, 0
	for _, q := range c.queues {
		if q.competes() {
			workers += q.running
			weights += q.Weight
		}
	}
	for _, q := range c.queues {
		q.pass = max(q.pass, c.pass) // a queue cannot save up turns
		belowShare := q.competes() && q.running*weights < workers*q.Weight
		if belowShare && (next == nil || q.pass < next.pass) {
			next = q
		}
	}
	if next != nil {
		c.pass = next.pass
		next.pass += 1 / float64(next.Weight)
	}
	return next
}

func (q *queue[T]) competes() bool { return len(q.ready) > 0 && q.running < q.Limit }

// Release takes back a worker that Next gave to a lane.
func (c *Chooser[T]) Release(lane *Contender[T]) { c.count(lane, -1) }

func (c *Chooser[T]) count(lane *Contender[T], workers int) {
	lane.running += workers
	lane.queue.running += workers
	if lane.queue != &c.jobs {
		c.running += workers
	}
	if lane.index >= 0 {
		heap.Fix(&lane.queue.ready, lane.index)
	}
}

// Waiting reports whether any lane waits for a worker.
func (c *Chooser[T]) Waiting() bool {
	return len(c.jobs.ready) > 0 || slices.ContainsFunc(c.queues, func(q *queue[T]) bool { return len(q.ready) > 0 })
}

// Outranks reports whether a lane would go before all lanes that wait in its queue.
func (c *Chooser[T]) Outranks(id *ID) bool {
	return id.Jobs || !slices.ContainsFunc(c.queues, func(q *queue[T]) bool {
		return q.Queue == id.Queue && len(q.ready) > 0 && q.ready[0].priority >= id.Priority
	})
}

// readyLanes is a heap whose first lane has the next turn in its queue.
type readyLanes[T any] []*Contender[T]

func (h *readyLanes[T]) Len() int { return len(*h) }

func (h *readyLanes[T]) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]
	return cmp.Or(b.priority-a.priority, a.running-b.running, cmp.Compare(a.lastTurn, b.lastTurn)) < 0
}

func (h *readyLanes[T]) Swap(i, j int) {
	lanes := *h
	lanes[i], lanes[j] = lanes[j], lanes[i]
	lanes[i].index = i
	lanes[j].index = j
}

func (h *readyLanes[T]) Push(item any) {
	lane, _ := item.(*Contender[T])
	lane.index = len(*h)
	*h = append(*h, lane)
}

func (h *readyLanes[T]) Pop() any {
	last := len(*h) - 1
	lane := (*h)[last]
	lane.index = -1
	*h = slices.Delete(*h, last, last+1)
	return lane
}
