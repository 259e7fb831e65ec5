package runner

import (
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
)

// Go timers fire up to a millisecond late, because epoll waits in whole milliseconds. Before a
// burst, the timer therefore spends the last millisecond in a precise sleep system call. For
// fewer than minBurstSize runs, the call costs more than it gains.
const (
	timerSlack   = 1100 * time.Microsecond
	minBurstSize = 16

	maxSleep = 3 * fleet.HeartbeatInterval / 2 // because the store's time can jump
)

// A startTimer holds claimed runs until their fire times. It groups the runs by millisecond and
// uses a single timer.
type startTimer struct {
	clock   *clock.Clock
	workers *workerPool
	wake    chan struct{}

	done chan struct{} // closed when the leader goroutine has stopped

	mu     sync.Mutex
	groups map[clock.Micros][]*Call
	times  []clock.Micros // the keys of groups, in ascending order
}

func newStartTimer(c *clock.Clock, workers *workerPool) *startTimer {
	return &startTimer{clock: c, workers: workers, wake: make(chan struct{}, 1), done: make(chan struct{}), groups: map[clock.Micros][]*Call{}}
}

// add schedules a run to start at the given time, or immediately if that has passed.
func (t *startTimer) add(c *Call, at clock.Micros) {
	millisecond := (at + clock.Millisecond - 1) / clock.Millisecond
	t.mu.Lock()
	first := t.groups[millisecond] == nil
	t.groups[millisecond] = append(t.groups[millisecond], c)
	if first {
		i, _ := slices.BinarySearch(t.times, millisecond)
		t.times = slices.Insert(t.times, i, millisecond)
	}
	t.mu.Unlock()
	if first {
		clock.Signal(t.wake)
	}
}

// lead starts each group of runs when it is due, until stop is closed or another goroutine takes over.
//
// The leader executes brief runs itself, because waking another goroutine costs more than most handlers
// do. If those runs take longer than a millisecond, a new goroutine becomes the leader.
func (t *startTimer) lead(stop <-chan struct{}) {
	leads := true
	defer func() {
		if leads { // a handler called runtime.Goexit
			go t.lead(stop)
		}
	}()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-stop:
			leads = false
			close(t.done)
			return
		case <-t.wake:
		case <-timer.C:
		}

		wait := t.startDue(stop, &leads)
		if !leads {
			return
		}
		timer.Reset(wait)
	}
}

// startDue starts every group that is due, and returns how long the leader may wait afterwards.
// It returns early if *leads becomes false.
func (t *startTimer) startDue(stop <-chan struct{}, leads *bool) time.Duration {
	napped := false // at most one precise sleep for each wake-up
	for {
		// Reread the clock, because Runner.execute requeues a run if the clock has stepped back.
		now := t.clock.StoreTime()
		group, next, size := t.pop(now)
		if group != nil {
			t.start(group, stop, leads)
			if !*leads {
				return 0
			}
			continue
		}
		if next == 0 {
			return time.Hour // nothing is scheduled; add will signal wake
		}

		wait := min(maxSleep, (next*clock.Millisecond - now).Duration())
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

// start executes a group on the leader goroutine if it is brief and a worker is free.
// Otherwise it passes the group to the worker pool.
func (t *startTimer) start(group []*Call, stop <-chan struct{}, leads *bool) {
	if canRunInline(group) && t.workers.enter() {
		t.runInline(group, stop, leads)
	} else {
		t.workers.push(group)
	}
}

// maxInlineRuns is roughly the number of brief runs that one goroutine executes in a millisecond.
const maxInlineRuns = 512

// canRunInline reports whether one goroutine can probably execute the whole group within a
// millisecond. A single run of unknown duration also qualifies.
func canRunInline(group []*Call) bool {
	if len(group) == 1 && group[0].durationUnknown {
		return true
	}
	return len(group) <= maxInlineRuns && !slices.ContainsFunc(group, func(c *Call) bool { return !c.brief })
}

// runInline executes a group on the leader goroutine. If that takes more than a millisecond, it
// starts a new leader, passes the remaining runs to the worker pool and sets *leads to false.
func (t *startTimer) runInline(group []*Call, stop <-chan struct{}, leads *bool) {
	sortByPriority(group)
	var mu sync.Mutex
	left := group
	done := false

	handover := time.AfterFunc(time.Millisecond, func() {
		mu.Lock()
		defer mu.Unlock()
		if !done {
			*leads = false
			t.workers.push(left)
			left = nil
			go t.lead(stop)
		}
	})
	defer func() {
		handover.Stop()
		mu.Lock()
		done = true
		rest := left // not empty if a handler called runtime.Goexit
		mu.Unlock()
		t.workers.leave()
		t.workers.push(rest)
	}()
	for {
		mu.Lock()
		if len(left) == 0 {
			mu.Unlock()
			return
		}
		c := left[0]
		left = left[1:]
		mu.Unlock()
		t.workers.run(c)
	}
}

// pop removes the groups that are due, and returns them as one. The tasks of a backlog have different
// due times, and would otherwise each block the leader for a millisecond. If no group is due, pop
// returns the next one's due time in milliseconds and its size.
func (t *startTimer) pop(now clock.Micros) (due []*Call, next clock.Micros, size int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.times) > 0 && t.times[0]*clock.Millisecond <= now {
		if group := t.groups[t.times[0]]; due == nil {
			due = group
		} else {
			due = append(due, group...)
		}
		delete(t.groups, t.times[0])
		t.times = t.times[1:]
	}
	if due == nil && len(t.times) > 0 {
		return nil, t.times[0], len(t.groups[t.times[0]])
	}
	return due, 0, 0
}
