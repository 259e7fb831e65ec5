package lane

import (
	"cmp"
	"container/heap"
	"math"
	"slices"

	"github.com/belfry-io/belfry/internal/base/lazymap"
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

	plain, groups readyLanes[T]
	groupsNext    map[int]bool // by priority: the latest turn went to a lane without a group
	running       int
	pass          float64 // turns divided by weight
	permits       Permits
	shared        Resource
	round         float64 // of the latest turn, if the starts are shared
}

// A Contender is a lane's state in a Chooser.
type Contender[T any] struct {
	Fraction float64 // this pod's part of the lane's share of a rate

	lane      T
	queue     *queue[T]
	ready     *readyLanes[T] // the heap for this kind of lane in queue
	priority  int
	standing  Standing
	running   int
	lastTurn  int64
	priorTurn int64   // lastTurn before the latest turn
	round     float64 // of the next turn, if the queue shares its starts
	index     int     // position in ready; -1 if the lane is not ready
}

// A Standing orders the lanes of one priority.
type Standing int

// The standings.
const (
	Regular  Standing = iota
	Yielding          // the lane has only tasks of other pods that are not urgent, so Regular lanes go first
)

// AnyPriority is below the priority of every lane.
const AnyPriority = math.MinInt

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

// Add returns the contender for a new lane in one of the chooser's queues. It waits behind the known
// lanes, so that a stream of new groups cannot starve them.
func (c *Chooser[T]) Add(id *ID, lane T) *Contender[T] {
	q := &c.jobs
	if !id.Jobs {
		q = c.queueNamed(id.Queue)
	}
	c.turns++
	contender := &Contender[T]{Fraction: 1, lane: lane, queue: q, ready: &q.groups, priority: id.Priority, lastTurn: c.turns, round: q.firstRound(), index: -1}
	if id.Group == "" {
		contender.ready = &q.plain
	}
	return contender
}

func (c *Chooser[T]) queueNamed(name string) *queue[T] {
	return c.queues[slices.IndexFunc(c.queues, func(q *queue[T]) bool { return q.Queue == name })]
}

// Enter records that a lane can use a worker.
func (l *Contender[T]) Enter(standing Standing) {
	if standing != l.standing {
		l.Leave()
		l.standing = standing
	}
	if l.index < 0 {
		heap.Push(l.ready, l)
	}
}

// Leave records that a lane cannot use another worker.
func (l *Contender[T]) Leave() {
	if l.index >= 0 {
		heap.Remove(l.ready, l.index)
	}
}

// Waiting reports whether the lane waits for a worker.
func (l *Contender[T]) Waiting() bool { return l.index >= 0 }

// Outranked reports whether a lane of the same queue with a higher priority waits for a worker.
func (l *Contender[T]) Outranked() bool { return l.queue.waitsAbove(l.priority) }

// Next gives one of the free workers to a lane with a priority above the given one. The lane keeps
// the worker until Release, or until Start and Finish. Next returns false if no lane may have one.
func (c *Chooser[T]) Next(free, above int) (lane T, ok bool) {
	q := &c.jobs
	if !q.waitsAbove(above) {
		q = c.nextQueue(min(free, c.limit-c.running), above)
	}
	if q == nil || free <= 0 {
		return lane, false
	}

	chosen := q.first()
	q.groupsNext = lazymap.Set(q.groupsNext, chosen.priority, chosen.ready == &q.plain)
	c.turns++
	chosen.priorTurn = chosen.lastTurn
	chosen.lastTurn = c.turns
	chosen.reservePermit()
	c.count(chosen, 1)
	return chosen.lane, true
}

// nextQueue returns the queue whose turn it is, or nil if none may have a worker.
func (c *Chooser[T]) nextQueue(free, above int) (next *queue[T]) {
	free -= c.checkThrottled(free)
	if free <= 0 {
		return nil
	}
	workers, weights := c.pool(free, func(q *queue[T]) bool { return q.competes(above) })
	for _, q := range c.queues {
		q.pass = max(q.pass, c.pass) // a queue cannot save up turns
		belowShare := q.competes(above) && q.running*weights < workers*q.Weight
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

// pool returns the workers that the selected queues share, and the sum of their weights.
func (c *Chooser[T]) pool(free int, selected func(*queue[T]) bool) (workers, weights int) {
	workers = free
	for _, q := range c.queues {
		if selected(q) {
			workers += q.running
			weights += q.Weight
		}
	}
	return workers, weights
}

func (q *queue[T]) competes(above int) bool {
	return q.waitsAbove(above) && q.running < q.Limit && !q.permits.exhausted()
}

func (q *queue[T]) waitsAbove(priority int) bool {
	return len(q.plain)+len(q.groups) > 0 && q.first().priority > priority
}

// first returns the lane with the next turn. Lanes with and without a group alternate if they are
// equal otherwise, because a round through all groups can take minutes.
func (q *queue[T]) first() *Contender[T] {
	switch {
	case len(q.plain) == 0:
		return q.groups[0]
	case len(q.groups) == 0:
		return q.plain[0]
	}

	// The group's standing does not count. A lane without a group has turns on every pod, so an
	// offered group must have them too.
	group, plain := q.groups[0], q.plain[0]
	order := cmp.Or(plain.priority-group.priority, int(Regular-plain.standing), cmp.Compare(group.load(), plain.load()))
	if order < 0 || order == 0 && q.groupsNext[plain.priority] {
		return group
	}
	return plain
}

// Release takes back a worker that has started no task.
func (c *Chooser[T]) Release(lane *Contender[T]) {
	lane.releasePermit()
	c.count(lane, -1)
}

// ReturnTurn puts a lane back at its place in the round, because a job has taken its worker. Otherwise
// a periodic job could take the worker of the same lane in each round. Release must follow.
func (*Chooser[T]) ReturnTurn(lane *Contender[T]) {
	lane.lastTurn = lane.priorTurn
	lane.queue.groupsNext[lane.priority] = lane.ready == &lane.queue.groups
}

// Start records that a worker which Next gave to a lane runs a task.
func (*Chooser[T]) Start(lane *Contender[T]) {
	lane.queue.permits.reserved--
	lane.queue.permits.refusals = 0
}

// Finish takes back a worker after Start.
func (c *Chooser[T]) Finish(lane *Contender[T]) { c.count(lane, -1) }

func (c *Chooser[T]) count(lane *Contender[T], workers int) {
	lane.running += workers
	lane.queue.running += workers
	if lane.queue != &c.jobs {
		c.running += workers
	}
	if lane.index >= 0 {
		heap.Fix(lane.ready, lane.index)
	}
}

// LacksWorkers reports whether a lane waits whose queue is not [Permits.Throttled].
func (c *Chooser[T]) LacksWorkers() bool {
	lacks := func(q *queue[T]) bool { return q.waitsAbove(AnyPriority) && !q.permits.throttled }
	return lacks(&c.jobs) || slices.ContainsFunc(c.queues, lacks)
}

// Waiting reports whether any lane waits for a turn.
func (c *Chooser[T]) Waiting() bool {
	waits := func(q *queue[T]) bool { return q.waitsAbove(AnyPriority) }
	return waits(&c.jobs) || slices.ContainsFunc(c.queues, waits)
}

// Workers returns the number of workers that tasks have.
func (c *Chooser[T]) Workers() int { return c.running }

// readyLanes is a heap whose first lane has the next turn.
type readyLanes[T any] []*Contender[T]

func (h *readyLanes[T]) Len() int { return len(*h) }

func (h *readyLanes[T]) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]
	return cmp.Or(b.priority-a.priority, int(a.standing-b.standing), cmp.Compare(a.load(), b.load()), cmp.Compare(a.lastTurn, b.lastTurn)) < 0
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
