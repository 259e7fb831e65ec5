package raft

import (
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
)

// A leaderClock provides the store clock while this member is the leader. It never goes back, even
// if a new leader's clock is behind or the wall clock is set back.
//
// It follows the wall clock whenever the wall clock is ahead. This includes forward jumps, so that
// a leader that was suspended does not run hours late. While the wall clock is behind, the
// leaderClock advances at 90% of real time until the wall clock catches up.
//
// A leaderClock is safe for concurrent use.
type leaderClock struct {
	mu        sync.Mutex
	now       int64         // microseconds since the Unix epoch
	remainder time.Duration // fraction of a microsecond not yet added to now
	readAt    time.Time     // local time at which now was computed
}

// begin initializes the clock for a new leader. The floor is the latest store clock in Unix
// microseconds, and wall is the current time with its monotonic reading.
func (c *leaderClock) begin(wall time.Time, floor int64) {
	c.set(wall, max(codec.ToMicros(wall), floor))
}

// stamp returns the store clock at now, in Unix microseconds. The argument must have a monotonic
// reading. Successive results never decrease.
func (c *leaderClock) stamp(now time.Time) int64 { return c.advance(now, codec.ToMicros(now)) }

// set sets the clock to us microseconds as of the local time at.
func (c *leaderClock) set(at time.Time, us int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now, c.remainder, c.readAt = us, 0, at
}

// advance is like stamp, but takes the monotonic reading (at) and the wall clock (wall) separately.
func (c *leaderClock) advance(at time.Time, wall int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readAt.IsZero() {
		c.readAt = at
	}
	if elapsed := at.Sub(c.readAt); elapsed > 0 { // a delayed goroutine may pass an older time
		step := elapsed/10*9 + elapsed%10*9/10 + c.remainder
		c.now += step.Microseconds()
		c.remainder = step % time.Microsecond
		c.readAt = at
	}
	c.now = max(c.now, wall)
	return c.now
}

const (
	// maxClockLead is how far the clock in a response may be ahead of the clock in the log, from
	// which the next leader starts.
	maxClockLead = 9 * time.Millisecond

	// clockLeadWait is the longest time that a new leader's clock needs to advance by maxClockLead.
	// A new leader waits this long before it accepts writes.
	clockLeadWait = maxClockLead * 10 / 9
)

// responseClock returns the store clock to report in a response: the current time, but at most
// maxClockLead ahead of the logged time. Reporting the logged time would make pods start every
// handler late by the commit latency.
func responseClock(logged, now int64) int64 {
	return max(logged, min(now, logged+maxClockLead.Microseconds()))
}
