package storeio

import (
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/storetype"
)

// A store is congested while its writes typically take this many times as long as the fastest recent
// one, and at least minQueueing longer. A group commit alone can double the latency, and a shorter wait
// is not worth a change of the batches.
const (
	congestionRatio = 3
	minQueueing     = 2 * time.Millisecond

	fastestWindow = 30 * time.Second // the fastest write is remembered for one to two of these
)

// A Congestion tells from the latency of writes whether they wait in the store's queue, or only for the
// network and the disk. In the first case a further batch in flight delays all others, whereas fewer and
// fuller batches cost the store less. It is safe for concurrent use.
type Congestion struct {
	mu        sync.Mutex
	typical   time.Duration // moving average
	fastest   time.Duration // of the current and the previous window
	inWindow  time.Duration // the fastest of the current window
	windowEnd time.Duration
}

// Observe records the results of a batch, with the monotonic times of its request and response. It
// ignores a batch that changed nothing, because a store may answer that without a commit.
func (c *Congestion) Observe(results []storetype.Result, sent, received time.Duration) {
	if !slices.ContainsFunc(results, func(r storetype.Result) bool { return r.Err == nil }) {
		return
	}
	took := received - sent
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.windowEnd == 0 {
		c.typical, c.inWindow = took, took
	}
	if received >= c.windowEnd {
		c.fastest, c.inWindow = c.inWindow, took
		c.windowEnd = received + fastestWindow
	}
	c.fastest, c.inWindow = min(c.fastest, took), min(c.inWindow, took)
	c.typical += (took - c.typical) / 8
}

// Congested reports whether recent writes have waited in the store's queue.
func (c *Congestion) Congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.typical > max(congestionRatio*c.fastest, c.fastest+minQueueing)
}
