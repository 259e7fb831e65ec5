package cmdutil

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// TestLimitGarbage imitates belfry job check on a file of joins, which keeps a part of every job. It
// counts the bytes that the collections scan. It is not parallel, because the heap is shared.
func TestLimitGarbage(t *testing.T) {
	const (
		jobs    = 50_000
		kept    = 512     // bytes for each job
		garbage = 2048    // bytes for each job
		slack   = 1 << 20 // for the rest of the process
	)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	base, _ := heapBytes()

	var held [][]byte
	var scanned, previous uint64
	for range jobs {
		held = append(held, make([]byte, kept))
		sink = make([]byte, garbage)
		needed := base + uint64(len(held)*kept+cap(held)*24)
		if _, used := heapBytes(); used > needed+max(minGarbage, needed/2)+slack {
			t.Fatalf("after %d jobs, the heap has %d bytes, of which %d are needed", len(held), used, needed)
		}
		LimitGarbage()
		if live, _ := heapBytes(); live != previous {
			scanned, previous = scanned+live, live
		}
	}
	runtime.KeepAlive(held)

	// A collection after every 250 jobs would scan more than 20 times the allocated bytes.
	if allocated := uint64(jobs * (kept + garbage)); scanned > 3*allocated {
		t.Errorf("the collections scanned %d bytes for %d allocated bytes", scanned, allocated)
	}
}

// sink makes an allocation escape to the heap.
var sink []byte
