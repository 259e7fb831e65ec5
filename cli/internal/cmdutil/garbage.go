package cmdutil

import (
	"runtime"
	"runtime/metrics"
)

// minGarbage is the heap growth in bytes below which [LimitGarbage] never collects.
const minGarbage = 4 << 20

// LimitGarbage bounds the peak memory of a command that encodes or parses many jobs, and calls it
// after each job or page. The belfry binary lets a busy heap grow to five times its live size.
// LimitGarbage runs the garbage collector sooner, without changing a process-wide setting.
//
// A collection scans the live heap, so LimitGarbage waits until the heap has grown by half. The
// total cost is then linear, even for a command that keeps some data of every job.
func LimitGarbage() {
	if live, used := heapBytes(); used >= live+max(minGarbage, live/2) {
		runtime.GC()
	}
}

// heapBytes returns the size of the heap after the latest collection, and its size now.
func heapBytes() (live, used uint64) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	return heap[0].Value.Uint64(), heap[1].Value.Uint64()
}
