package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/membudget"
)

// A pod has a small live heap and allocates in bursts. While the pod is busy, collecting garbage
// less often saves about two thirds of its CPU time. While the pod is idle, frequent collections
// cost almost nothing and keep its memory small.
const (
	maxGCPercent    = 400     // highest GC target, as a percentage of the live heap
	minGCPercent    = 50      // lowest GC target; each collection scans the live heap, which is large with an embedded store
	minHeapGrowth   = 8 << 20 // bytes of heap growth to allow between collections, within maxGCPercent
	gcPeriodSeconds = 4       // desired seconds between collections, within maxGCPercent

	// firstRecheck is the delay from a collection to the first recheck of the GC target.
	firstRecheck = gcPeriodSeconds * time.Second

	// smallHeap is the size within which the heap stays during a backlog of tasks, as far as
	// minGCPercent allows, so that the pod fits into a small container. A larger live heap is not
	// bounded. Neither is the heap at other times, because the bound costs a fifth more CPU time
	// with many frequent jobs.
	smallHeap = 88 << 20
)

// startGCTuner starts adapting the GC target to the allocation rate, and returns the tuner. If
// GOGC is set, it does nothing and returns nil.
func startGCTuner(running *pods) *gcTuner {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	tuner := newGCTuner(running)
	afterEachCollection(tuner.collected)
	return tuner
}

// afterEachCollection calls f after every garbage collection, until the process exits.
func afterEachCollection(f func()) {
	runtime.AddCleanup(new([32]byte), func(struct{}) {
		afterEachCollection(f)
		f()
	}, struct{}{})
}

// limitHeap makes the garbage collector respect the process's memory limit, unless GOMEMLIMIT is
// set. With the GC target alone, a Raft member could run out of memory well below its quota.
func limitHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(membudget.Bytes())
	}
}

// A gcTuner adjusts the GC target (GOGC) to the allocation rate.
type gcTuner struct {
	pods *pods

	mu        sync.Mutex
	timer     *time.Timer
	wait      time.Duration
	last      time.Time
	allocated uint64
	percent   int
}

func newGCTuner(running *pods) *gcTuner {
	debug.SetGCPercent(maxGCPercent)
	c := &gcTuner{pods: running, wait: firstRecheck, last: time.Now(), percent: maxGCPercent}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = time.AfterFunc(firstRecheck, c.recheck)
	return c
}

// collected adjusts the GC target after a collection and restarts the rechecks.
func (c *gcTuner) collected() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wait = firstRecheck
	c.adjust()
}

// recheck runs at doubling intervals between collections. Without it, a high GC target would remain
// in force long after a burst of allocations has ended.
func (c *gcTuner) recheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wait *= 2
	c.adjust()
}

// adjust sets the GC target from the allocation rate since the previous call.
func (c *gcTuner) adjust() {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(heap)
	now, live, all := time.Now(), heap[0].Value.Uint64(), heap[1].Value.Uint64()
	perSecond := float64(all-c.allocated) / now.Sub(c.last).Seconds()
	next := min(gcPercentFor(live, perSecond), gcPercentLimit(c.pods, live))
	if next != c.percent {
		c.percent = next
		debug.SetGCPercent(next)
	}
	c.last, c.allocated = now, all
	c.timer.Reset(c.wait)
}

// gcPercentFor returns the GC target for a live heap size in bytes and an allocation rate in bytes
// per second.
func gcPercentFor(live uint64, perSecond float64) int {
	if live == 0 {
		return maxGCPercent
	}
	growth := max(minHeapGrowth, gcPeriodSeconds*perSecond)
	return max(minGCPercent, int(min(maxGCPercent, 100*growth/float64(live))))
}

// gcPercentLimit returns the highest GC target for a live heap size. The result depends on whether
// a pod has a backlog.
func gcPercentLimit(running *pods, live uint64) int {
	if running.backlogged() {
		return gcPercentInBacklog(live)
	}
	return maxGCPercent
}

// gcPercentInBacklog returns the highest GC target for a live heap size during a backlog.
func gcPercentInBacklog(live uint64) int {
	if live == 0 || live > smallHeap {
		return maxGCPercent
	}
	return int(max(minGCPercent, min(maxGCPercent, 100*(smallHeap-live)/live)))
}
