package lane

import "container/heap"

// Permits holds what a pod may start in a queue with a rate. A lane needs a permit as well as a worker
// for each turn, and a turn that starts no task leaves its permit to the next one (R55).
type Permits struct {
	// The pod sets these fields.
	Required bool // the queue has a rate
	Held     int  // tasks that may still start

	Turns     int  // running total
	reserved  int  // turns with a worker whose task has not started
	throttled bool // the queue could have a worker, but has no permit
}

// Spare returns the number of permits that no turn needs.
func (p *Permits) Spare() int { return max(0, p.Held-p.reserved) }

// Throttled reports whether only the lack of a permit keeps the queue from a worker.
func (p *Permits) Throttled() bool { return p.throttled }

func (p *Permits) exhausted() bool { return p.Required && p.Spare() == 0 }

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

// ShareStarts selects whether the lanes of a queue get equally many starts, instead of equally many
// workers. While permits are scarcer than workers, the latter would favour the lanes with short tasks.
func (c *Chooser[T]) ShareStarts(queue string, on bool) {
	if q := c.queueNamed(queue); q.sharesStarts != on {
		q.sharesStarts = on
		heap.Init(&q.plain)
		heap.Init(&q.groups)
	}
}

// Throttled reports whether the lane's queue lacks permits rather than workers.
func (l *Contender[T]) Throttled() bool { return l.queue.permits.throttled }

// load returns the number of workers that count against the lane when it competes with another.
func (l *Contender[T]) load() int {
	if l.queue.sharesStarts {
		return 0
	}
	return l.running
}
