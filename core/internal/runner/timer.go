package runner

import (
	"context"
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

	mu     sync.Mutex
	groups map[clock.Micros][]*Call
	times  []clock.Micros // the keys of groups, in ascending order
}

func newStartTimer(c *clock.Clock, workers *workerPool) *startTimer {
	return &startTimer{clock: c, workers: workers, wake: make(chan struct{}, 1), groups: map[clock.Micros][]*Call{}}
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

// run passes each group of runs to the workers when it is due, until ctx ends.
func (t *startTimer) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		case <-timer.C:
		}
		timer.Reset(t.startDue())
	}
}

// startDue starts the groups that are due, and returns the time until the next one.
func (t *startTimer) startDue() time.Duration {
	for napped := false; ; napped = true {
		now := t.clock.StoreTime()
		due, next, size := t.pop(now)
		t.workers.push(due)

		wait := min(maxSleep, (next - now).Duration())
		switch {
		case size == 0:
			return time.Hour // add signals wake
		case size < minBurstSize || napped:
			return wait
		case wait > timerSlack || len(due) > 0: // the system call would keep a CPU from the workers
			return wait - timerSlack
		}
		sleepExactly(wait)
	}
}

// pop removes the groups that are due, and returns them as one. It also returns the due time and the size
// of the next group.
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
	if len(t.times) > 0 {
		return due, t.times[0] * clock.Millisecond, len(t.groups[t.times[0]])
	}
	return due, 0, 0
}
