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
)

// A startTimer holds claimed runs until their fire times. It groups the runs by millisecond, and uses a
// single timer for the first group.
type startTimer struct {
	clock   *clock.Clock
	workers *workerPool

	mu     sync.Mutex
	timer  *time.Timer
	groups map[clock.Micros][]*Call
	times  []clock.Micros // the keys of groups, in ascending order
}

func newStartTimer(c *clock.Clock, workers *workerPool) *startTimer {
	t := &startTimer{clock: c, workers: workers, groups: map[clock.Micros][]*Call{}}
	t.timer = time.AfterFunc(time.Hour, t.fire)
	t.timer.Stop()
	return t
}

// add schedules a run to start at the given time, or immediately if that has passed.
func (t *startTimer) add(c *Call, at clock.Micros) {
	at = (at + clock.Millisecond - 1) / clock.Millisecond * clock.Millisecond
	t.mu.Lock()
	defer t.mu.Unlock()
	t.groups[at] = append(t.groups[at], c)
	size := len(t.groups[at])
	if size == 1 {
		i, _ := slices.BinarySearch(t.times, at)
		t.times = slices.Insert(t.times, i, at)
	}
	if at != t.times[0] || size != 1 && size != minBurstSize {
		return
	}
	if now := t.clock.StoreTime(); at > now {
		t.arm(now)
	} else {
		go t.fire()
	}
}

// arm sets the timer for the first group. The caller must hold t.mu.
func (t *startTimer) arm(now clock.Micros) {
	wait, burst := t.first(now)
	if burst && wait > timerSlack {
		wait -= timerSlack
	}
	t.timer.Reset(min(wait, fleet.MaxSleep))
}

func (t *startTimer) first(now clock.Micros) (wait time.Duration, burst bool) {
	return (t.times[0] - now).Duration(), len(t.groups[t.times[0]]) >= minBurstSize
}

// fire passes the groups that are due to the workers. Each firing has a goroutine of its own, which becomes
// one of them, because waking another goroutine costs more than most handlers do.
func (t *startTimer) fire() {
	due, nap := t.pop()
	if nap > 0 {
		sleepExactly(nap)
		due, _ = t.pop()
	}
	t.workers.work(due)
}

// pop removes the groups that are due, and returns them as one. If there is none, but a burst is imminent,
// it returns the time until then.
func (t *startTimer) pop() (due []*Call, nap time.Duration) {
	now := t.clock.StoreTime()
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; len(t.times) > 0 && t.times[0] <= now; t.times = t.times[1:] {
		due = append(due, t.groups[t.times[0]]...)
		delete(t.groups, t.times[0])
	}
	if len(t.times) == 0 {
		t.timer.Stop()
		return due, 0
	}
	t.arm(now)
	if wait, burst := t.first(now); due == nil && burst && wait <= timerSlack {
		return nil, wait
	}
	return due, 0
}
