package report

import (
	"runtime"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestEventQueueLimitsItsMemoryForFailuresToo(t *testing.T) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	const events = 300_000
	q := eventQueue{clock: clock.New(nil)}
	before := heap()
	for range events {
		q.push(&jobtype.Event{Kind: jobtype.EventRetry})
	}
	if used := heap() - before; used > maxQueuedBytes*5/4 {
		t.Errorf("the queue uses %d bytes", used)
	}

	report, kept := q.pop(), 0
	for q.pop() != nil {
		kept++
	}
	if report.Kind != jobtype.EventDropped || report.Count+kept != events || q.bytes != 0 {
		t.Errorf("the first event is %v with a count of %d, %d events follow, and %d bytes remain", report.Kind, report.Count, kept, q.bytes)
	}
}
