package plan

import (
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Reason says what the owner of a reservation waits for. A later reason replaces an earlier one.
type Reason uint8

// The reasons for a reservation.
const (
	ForWrite       Reason = iota + 1 // the response to a write of its record
	ForListing                       // a listing of the pods
	ForSlotRequest                   // the response to its request for a group slot
	ForSlot                          // a slot of a full group
)

// A Reservation keeps a free worker for a job that cannot be claimed yet.
type Reservation struct {
	Reason      Reason
	From, Until clock.Micros // From is when the owner is due, and may have passed
	Turn        bool         // the owner is a task, so Tasks.Reserved counts the worker
}

// A ledger records whether each worker is free, running or reserved.
type ledger struct {
	claimed int            // runs that are claimed or being claimed, and have not ended
	early   []clock.Micros // the start times of those that need no worker yet, in ascending order

	upcoming, active heap             // reservations, by their start and by their deadline
	byReason         [ForSlot + 1]int // active reservations
	forJobs          int              // active reservations of jobs
	forSlots         int              // active reservations of jobs that wait for a group
}

// Occupy records a run from its claim until Vacate. The run needs a worker from the given time on.
func (p *Plan) Occupy(spec *jobdef.Spec, from clock.Micros) {
	switch l := &p.workers; {
	case spec.NeedsWorker():
		l.claimed++
		if from > p.now.Store {
			l.early = slices.Insert(l.early, l.startingBy(from), from)
		}
	case spec.IsNotification():
		p.receiverOf(spec).active++
	}
}

// Vacate reverts Occupy.
func (p *Plan) Vacate(spec *jobdef.Spec, from clock.Micros) {
	switch l := &p.workers; {
	case spec.NeedsWorker():
		l.claimed--
		if n := l.startingBy(from); n > 0 && l.early[n-1] == from {
			l.early = slices.Delete(l.early, n-1, n)
		}
	case spec.IsNotification():
		p.receiverOf(spec).active--
	}
}

// startingBy returns the number of early claims that start by t.
func (l *ledger) startingBy(t clock.Micros) int {
	n, _ := slices.BinarySearch(l.early, t+1)
	return n
}

func (l *ledger) advance(now clock.Micros) {
	l.early = l.early[l.startingBy(now):]
	for l.upcoming.time() <= now {
		l.activate(l.upcoming.first())
	}
}

func (l *ledger) shift(by clock.Micros) {
	for _, h := range []*heap{&l.upcoming, &l.active} {
		h.shift(by)
		for _, it := range h.items {
			it.node.entry.reservation.From += by
			it.node.entry.reservation.Until += by
		}
	}
}

func (l *ledger) activate(e *Entry) {
	l.active.push(e, &e.deadline, e.reservation.Until, 0)
	l.count(&e.reservation, 1)
}

func (l *ledger) count(r *Reservation, by int) {
	l.byReason[r.Reason] += by
	if r.Turn {
		return
	}
	l.forJobs += by
	if r.Reason >= ForSlotRequest {
		l.forSlots += by
	}
}

func (l *ledger) release(e *Entry) {
	if e.deadline.heap == &l.active {
		l.count(&e.reservation, -1)
	}
	e.deadline.remove()
	e.reservation = Reservation{}
}

// Reserve replaces the job's reservation, unless that has a later reason. It reports whether the job
// has the new reservation.
func (p *Plan) Reserve(e *Entry, r Reservation) bool {
	l := &p.workers
	if r.Reason < e.reservation.Reason {
		return false
	}
	l.release(e)
	if r.Until <= max(r.From, p.now.Store) || r.Reason == ForSlot && l.byReason[ForSlot] >= p.maxForSlots() {
		return false
	}
	e.reservation = r
	if r.From > p.now.Store {
		l.upcoming.push(e, &e.deadline, r.From, 0)
	} else {
		l.activate(e)
	}
	return true
}

// Release ends the job's reservation if it has one of the given reasons.
func (p *Plan) Release(e *Entry, reasons ...Reason) {
	if slices.Contains(reasons, e.reservation.Reason) {
		p.workers.release(e)
	}
}

// Expire ends the reservations whose deadlines have passed, and yields their owners.
func (p *Plan) Expire(yield func(job any) bool) {
	for l := &p.workers; l.active.time() <= p.now.Store; {
		e := l.active.first()
		l.release(e)
		if !yield(e.Job) {
			return
		}
	}
}

// Owners yields the jobs that have an active reservation for a reason. The caller may release them.
func (p *Plan) Owners(reason Reason) iter.Seq[any] {
	var jobs []any
	for i := 0; len(jobs) < p.workers.byReason[reason]; i++ {
		if e := p.workers.active.items[i].node.entry; e.reservation.Reason == reason {
			jobs = append(jobs, e.Job)
		}
	}
	return slices.Values(jobs)
}

// ResponseDeadline returns the deadline of a reservation that begins to wait for the store now. It is
// short, because the jobs of an unavailable shard could otherwise keep all workers.
func (p *Plan) ResponseDeadline() clock.Micros {
	return p.now.Store + clock.FromDuration(max(time.Second, 8*p.RoundTrip()))
}

// maxForSlots returns how many workers may be kept from other jobs for concurrency groups.
func (p *Plan) maxForSlots() int { return max(1, p.config.TaskWorkers/4) }
