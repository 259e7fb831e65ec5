package plan

import (
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Need says what a waiting job needs before it can be claimed.
type Need uint8

// The needs of a waiting job.
const (
	Worker         Need = iota // a free worker once it is due
	FurtherWorker              // the same for a job that already runs on the pod
	WorkerForSlot              // the same for a job that has a group slot
	EarlyAllowance             // room among the early claims, shortly before it is due
	Receiver                   // room among the notifications of its receiver
	Nothing                    // it is a chore: its record only has to be moved or removed
)

// waiting is the order of the waiting jobs. Each job is in one of its heaps.
type waiting struct {
	withSlot, early, chores heap

	queues    []heap // one for each of Config.Queues, and one for all other queues
	lastQueue int    // the index of the queue that was served last; len(queues) stands for early
	receivers []*receiver
}

func newWaiting(queues int) waiting {
	return waiting{early: heap{peaks: map[clock.Micros]peakCount{}}, queues: make([]heap, queues+1)}
}

// Wait gives a job its place in the order, or moves it there. since is normally its due time.
func (p *Plan) Wait(e *Entry, spec *jobdef.Spec, need Need, since clock.Micros) {
	var h *heap
	switch w := &p.waiting; need {
	case Worker, FurtherWorker:
		h = &w.queues[len(w.queues)-1]
		if i := slices.Index(p.config.Queues, spec.QueueName()); i >= 0 {
			h = &w.queues[i]
		}
	case WorkerForSlot:
		h, since = &w.withSlot, min(since, p.now.Store)
	case EarlyAllowance:
		h = &w.early
	case Receiver:
		h = &p.receiverOf(spec).waiting
	case Nothing:
		h = &w.chores
	}
	e.need = need
	h.push(e, &e.place, since, spec.Priority)
}

// earliestQueue returns the queue whose first job has waited longest. It is empty if all are.
func (w *waiting) earliestQueue() *heap {
	earliest := &w.queues[0]
	for i := range w.queues {
		if h := &w.queues[i]; len(h.items) > 0 && (len(earliest.items) == 0 || h.items[0].before(&earliest.items[0])) {
			earliest = h
		}
	}
	return earliest
}

// nextInRotation returns the index of the next queue that has a due job. The overdue early claims
// count as one more queue. At least one queue must have a due job.
func (w *waiting) nextInRotation(now clock.Micros) (index int, queue *heap) {
	for index = w.lastQueue; ; {
		index = (index + 1) % (len(w.queues) + 1)
		switch {
		case index < len(w.queues) && w.queues[index].time() <= now:
			return index, &w.queues[index]
		case index == len(w.queues) && w.early.time() <= now-MinGrace:
			return index, &w.early
		}
	}
}

// needingWorkers yields the heaps of the jobs that wait for workers.
func (w *waiting) needingWorkers(yield func(*heap) bool) {
	for i := range w.queues {
		if !yield(&w.queues[i]) {
			return
		}
	}
	_ = yield(&w.withSlot) && yield(&w.early)
}

// oldestDue returns since when a job has waited that cannot be claimed without a free worker.
func (w *waiting) oldestDue() clock.Micros { return min(w.earliestQueue().time(), w.withSlot.time()) }

// oldest is like oldestDue, but includes the early claims.
func (w *waiting) oldest() clock.Micros { return min(w.oldestDue(), w.early.time()) }

// duePriority returns the highest priority among the first due jobs of all queues.
func (w *waiting) duePriority(now clock.Micros) (priority int, due bool) {
	for h := range w.needingWorkers {
		if h.time() <= now && (!due || h.items[0].priority > priority) {
			priority, due = h.items[0].priority, true
		}
	}
	return priority, due
}

// behind reports whether a job has waited since before t. A job that already runs does not count, because a
// backfill always wants a further worker.
func (w *waiting) behind(t clock.Micros) bool {
	for h := range w.needingWorkers {
		if h.hasBefore(0, t, func(e *Entry) bool { return e.need != FurtherWorker }) {
			return true
		}
	}
	return false
}

// Backlogged reports whether a job has waited so long that the queues are served in rotation.
func (p *Plan) Backlogged() bool { return p.waiting.oldest() <= p.now.Store-MinGrace }

// Overdue yields the jobs that have waited for more than MinGrace, among about the first limit of each queue.
func (p *Plan) Overdue(limit int) iter.Seq[any] {
	return func(yield func(any) bool) {
		for h := range p.waiting.needingWorkers {
			for _, it := range h.items[:min(len(h.items), limit)] {
				if it.when < p.now.Store-MinGrace && !yield(it.node.entry.Job) {
					return
				}
			}
		}
	}
}

// A receiver holds the jobs that pass notifications to one destination. They need no worker, so that
// a backlog cannot delay an alert. Each receiver has its own allowance, because one whose handler
// hangs would use up a shared one.
type receiver struct {
	jobdef.Receiver

	waiting heap
	active  int // claims in flight, and runs whose handlers have not returned
}

func (p *Plan) receiverOf(spec *jobdef.Spec) *receiver {
	key, w := spec.Receiver(), &p.waiting
	if i := slices.IndexFunc(w.receivers, func(r *receiver) bool { return r.Receiver == key }); i >= 0 {
		return w.receivers[i]
	}
	w.receivers = append(w.receivers, &receiver{Receiver: key})
	return w.receivers[len(w.receivers)-1]
}

func (p *Plan) forgetIdleReceivers() {
	idle := func(r *receiver) bool { return r.active == 0 && len(r.waiting.items) == 0 }
	p.waiting.receivers = slices.DeleteFunc(p.waiting.receivers, idle)
}
