package raft

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestDeletingSmallTasksFreesSpace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.base.MemoryQuota = minQuota
		s, err := core.New(c.grow(1).client(), nil)
		for err == nil {
			_, err = s.EnqueueAll(t.Context(), slices.Repeat([]core.Task{{Handler: "mail"}}, 100))
		}
		if !errors.Is(err, core.ErrFull) {
			t.Fatal(err)
		}
		change := core.TaskChange{Action: core.DeleteTasks, Handler: "mail"}
		for more := true; more; more = change.After != "" {
			result, err := s.ChangeTasks(t.Context(), change)
			if err != nil {
				t.Fatal(err)
			}
			change.After = result.After
		}
		if _, err := s.Enqueue(t.Context(), core.Task{Handler: "mail"}); err != nil {
			t.Errorf("with %d bytes left by the deletion: %v", c.mem[0].node.fsm.Size(), err)
		}
	})
}

// The following tests measure the process's heap, so they must not be parallel.

func TestRelease_HeapOfWaitingTasks(t *testing.T) {
	const inBatches, single = 30_000, 512
	expectTaskHeap(t, inBatches+single, func(s *core.Scheduler, at time.Time) {
		storetest.EnqueueSmall(t, s, inBatches, at)
		for range single { // displaces the batches from the log's cache, which does not grow with the tasks
			storetest.EnqueueSmall(t, s, 1, at)
		}
	})
}

func TestRelease_HeapOfAMillionTasks(t *testing.T) {
	const n = 1_000_000
	expectTaskHeap(t, n, func(s *core.Scheduler, at time.Time) { storetest.EnqueueSmall(t, s, n, at) })
}

// expectTaskHeap checks the live heap that a member needs for the n tasks that fill enqueues.
func expectTaskHeap(t *testing.T, n float64, fill func(s *core.Scheduler, at time.Time)) {
	t.Helper()
	s, err := core.New(newClusterOverTCP(t).start(0), nil)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Now().Add(time.Hour)
	before := liveHeapBytes()
	fill(s, at)
	mib := (liveHeapBytes() - before) / n * 1e6 / (1 << 20)
	t.Logf("a million waiting tasks take %.0f MiB", mib)
	if mib > 300 {
		t.Error("want at most 300 MiB")
	}
}

func liveHeapBytes() float64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
