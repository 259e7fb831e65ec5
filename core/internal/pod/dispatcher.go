package pod

import (
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// Go timers fire up to a millisecond late, because epoll waits in whole milliseconds. Before a
// burst, the dispatcher therefore spends the last millisecond in a precise sleep system call. For
// fewer than minBurstSize runs, the call costs more than it gains.
const (
	timerSlack   = 1100 * time.Microsecond
	minBurstSize = 16
)

// A dispatcher holds claimed runs until their fire times. It groups the runs by millisecond and
// uses a single timer.
type dispatcher struct {
	clock   *clock.Clock
	workers *workerPool
	wake    chan struct{}

	done chan struct{} // closed when the leader goroutine has stopped

	mu     sync.Mutex
	groups map[clock.Micros][]*heldRun
	times  []clock.Micros // min-heap of the keys of groups
}

func newDispatcher(c *clock.Clock, workers *workerPool) *dispatcher {
	return &dispatcher{clock: c, workers: workers, wake: make(chan struct{}, 1), groups: map[clock.Micros][]*heldRun{}}
}

// add schedules a run to start at t, or immediately if t has passed.
func (d *dispatcher) add(held *heldRun, t clock.Micros) {
	millisecond := (t + clock.Millisecond - 1) / clock.Millisecond
	d.mu.Lock()
	first := d.groups[millisecond] == nil
	d.groups[millisecond] = append(d.groups[millisecond], held)
	if first {
		d.pushTime(millisecond)
	}
	d.mu.Unlock()
	if first {
		clock.Signal(d.wake)
	}
}

// loop dispatches each group of runs when it is due, until stop is closed.
//
// One goroutine, the leader, waits for the next group. The leader executes brief runs itself,
// because waking another goroutine costs more than most handlers do. If those runs take longer than
// a millisecond, a new goroutine becomes the leader.
func (d *dispatcher) loop(stop <-chan struct{}) {
	d.done = make(chan struct{})
	go d.lead(stop)
	<-d.done
}

// lead runs the leader goroutine until stop is closed or another goroutine becomes the leader.
func (d *dispatcher) lead(stop <-chan struct{}) {
	leads := true
	defer func() {
		if leads { // a handler called runtime.Goexit
			go d.lead(stop)
		}
	}()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-stop:
			leads = false
			close(d.done)
			return
		case <-d.wake:
		case <-timer.C:
		}

		wait := d.dispatchDue(stop, &leads)
		if !leads {
			return
		}
		timer.Reset(wait)
	}
}

// dispatchDue starts every group that is due, and returns how long the leader may wait afterwards.
// It returns early if *leads becomes false.
func (d *dispatcher) dispatchDue(stop <-chan struct{}, leads *bool) time.Duration {
	napped := false // at most one precise sleep for each wake-up
	for {
		// Reread the clock, because Pod.execute requeues a run if the clock has stepped back.
		now := d.clock.StoreTime()
		group, next, size := d.pop(now)
		if group != nil {
			d.dispatch(group, stop, leads)
			if !*leads {
				return 0
			}
			continue
		}
		if next == 0 {
			return time.Hour // nothing is scheduled; add will signal wake
		}

		wait := min(maxLoopSleep, (next*clock.Millisecond - now).Duration())
		if size < minBurstSize || napped {
			return wait
		}
		if wait > timerSlack {
			return wait - timerSlack
		}
		sleepExactly(wait)
		napped = true
	}
}

// dispatch executes a group on the leader goroutine if it is brief and a worker slot is free.
// Otherwise it passes the group to the worker pool.
func (d *dispatcher) dispatch(group []*heldRun, stop <-chan struct{}, leads *bool) {
	if canRunInline(group) && d.workers.enter() {
		d.runInline(group, stop, leads)
	} else {
		d.workers.push(group)
	}
}

// maxInlineRuns is roughly the number of brief runs that one goroutine executes in a millisecond.
const maxInlineRuns = 512

// canRunInline reports whether one goroutine can probably execute the whole group within a
// millisecond. A single run of unknown duration also qualifies.
func canRunInline(group []*heldRun) bool {
	if len(group) == 1 && group[0].durationUnknown {
		return true
	}
	return len(group) <= maxInlineRuns && !slices.ContainsFunc(group, func(held *heldRun) bool { return !held.brief })
}

// runInline executes a group on the leader goroutine. If that takes more than a millisecond, it
// starts a new leader, passes the remaining runs to the worker pool and sets *leads to false.
func (d *dispatcher) runInline(group []*heldRun, stop <-chan struct{}, leads *bool) {
	sortByPriority(group)
	var mu sync.Mutex
	left := group
	done := false

	handover := time.AfterFunc(time.Millisecond, func() {
		mu.Lock()
		defer mu.Unlock()
		if !done {
			*leads = false
			d.workers.push(left)
			left = nil
			go d.lead(stop)
		}
	})
	defer func() {
		handover.Stop()
		mu.Lock()
		done = true
		rest := left // not empty if a handler called runtime.Goexit
		mu.Unlock()
		d.workers.leave()
		d.workers.push(rest)
	}()
	for {
		mu.Lock()
		if len(left) == 0 {
			mu.Unlock()
			return
		}
		held := left[0]
		left = left[1:]
		mu.Unlock()
		d.workers.run(held)
	}
}

// pop removes the groups that are due, and returns them as one. The tasks of a backlog have different
// due times, and would otherwise each block the leader for a millisecond. If no group is due, pop
// returns the next one's due time in milliseconds and its size.
func (d *dispatcher) pop(now clock.Micros) (due []*heldRun, next clock.Micros, size int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.times) > 0 && d.times[0]*clock.Millisecond <= now {
		if group := d.groups[d.times[0]]; due == nil {
			due = group
		} else {
			due = append(due, group...)
		}
		delete(d.groups, d.times[0])
		d.removeFirstTime()
	}
	if due == nil && len(d.times) > 0 {
		return nil, d.times[0], len(d.groups[d.times[0]])
	}
	return due, 0, 0
}

// pushTime adds a key to the heap of times. The caller must hold d.mu.
func (d *dispatcher) pushTime(millisecond clock.Micros) {
	d.times = append(d.times, millisecond)
	for i := len(d.times) - 1; i > 0; {
		parent := (i - 1) / 2
		if d.times[i] >= d.times[parent] {
			break
		}
		d.times[i], d.times[parent] = d.times[parent], d.times[i]
		i = parent
	}
}

// removeFirstTime removes the smallest key from the heap of times. The caller must hold d.mu.
func (d *dispatcher) removeFirstTime() {
	last := len(d.times) - 1
	d.times[0] = d.times[last]
	d.times = d.times[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			break
		}
		if child+1 < last && d.times[child+1] < d.times[child] {
			child++
		}
		if d.times[i] <= d.times[child] {
			break
		}
		d.times[i], d.times[child] = d.times[child], d.times[i]
		i = child
	}
}
