package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// A pod keeps little and allocates in bursts. While it is busy, seldom collections save half of its processor time; while it is
// not, more frequent ones cost next to nothing and keep its memory small.
const (
	mostGarbage  = 400     // percent of what is in use
	leastShare   = 50      // percent of it: a collection visits all that is in use, which is much where the store is in the pod
	leastGarbage = 8 << 20 // bytes that may gather before a collection
	apart        = 4       // seconds between two of them, as far as mostGarbage allows
)

// collectBySize chooses how much garbage may gather until the next collection, unless GOGC says it.
func collectBySize() {
	if os.Getenv("GOGC") == "" {
		newCollector(apart * time.Second)
	}
}

// A collector adjusts the garbage that may gather to what is allocated.
type collector struct {
	first time.Duration // from a collection until it looks whether the next one has become too far away

	mu        sync.Mutex
	timer     *time.Timer
	wait      time.Duration
	last      time.Time
	allocated uint64
	percent   int
}

func newCollector(first time.Duration) *collector {
	debug.SetGCPercent(mostGarbage)
	c := &collector{first: first, wait: first, last: time.Now(), percent: mostGarbage}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(first, c.look)
	c.waitForCollection()
	return c
}

func (c *collector) waitForCollection() {
	runtime.AddCleanup(new([32]byte), func(struct{}) {
		c.waitForCollection()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.wait = c.first
		c.adjust()
	}, struct{}{})
}

// look is called at growing intervals between two collections: a busy time may end long before its garbage has gathered.
func (c *collector) look() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wait *= 2
	c.adjust()
}

// adjust goes by what was allocated since it was last called.
func (c *collector) adjust() {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(heap)
	now, live, all := time.Now(), heap[0].Value.Uint64(), heap[1].Value.Uint64()
	if next := garbageFor(live, float64(all-c.allocated)/now.Sub(c.last).Seconds()); next != c.percent {
		c.percent = next
		debug.SetGCPercent(next)
	}
	c.last, c.allocated = now, all
	c.timer.Reset(c.wait)
}

// garbageFor returns how much garbage may gather, in percent of the live bytes, when so many bytes are allocated a second.
func garbageFor(live uint64, perSecond float64) int {
	if live == 0 {
		return mostGarbage
	}
	return max(leastShare, int(min(mostGarbage, 100*max(leastGarbage, apart*perSecond)/float64(live))))
}
