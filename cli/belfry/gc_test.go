package main

import (
	"context"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestGCPercentFor(t *testing.T) {
	t.Parallel()
	const mb = 1 << 20
	for _, c := range []struct {
		name      string
		live      uint64
		perSecond float64
		want      int
	}{
		{"a new process", 0, 0, 400},
		{"few jobs, idle", 1 * mb, 0.01 * mb, 400},
		{"some jobs, light load", 8 * mb, 1 * mb, 100},
		{"many jobs, light load", 16 * mb, 1 * mb, 50},
		{"many jobs, busy", 16 * mb, 8 * mb, 200},
		{"many jobs, at the limit", 16 * mb, 100 * mb, 400},
		{"many frequent jobs", 32 * mb, 100 * mb, 400},
		{"embedded store, light load", 200 * mb, 2 * mb, 50},
		{"large embedded store, idle", 1000 * mb, 0.01 * mb, 50},
	} {
		if got := gcPercentFor(c.live, c.perSecond); got != c.want {
			t.Errorf("%s: %d%%, want %d%%", c.name, got, c.want)
		}
	}
}

func TestGCPercentInBacklog(t *testing.T) {
	t.Parallel()
	for megabytes, want := range map[uint64]int{0: 400, 8: 400, 32: 175, 44: 100, 200: 400} {
		if got := gcPercentInBacklog(megabytes << 20); got != want {
			t.Errorf("%d MB live: %d%%, want %d%%", megabytes, got, want)
		}
	}
}

func TestOnlyABacklogLimitsTheGCTarget(t *testing.T) {
	store := memory.New()
	defer store.Close()
	pod, err := core.New(store, &core.Options{Concurrency: 1})
	if err != nil {
		t.Fatal(err)
	}
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	pod.Handle("wait", func(context.Context, core.Run) error {
		<-blocked.Done()
		return nil
	})
	for range 3 {
		if _, err := pod.Enqueue(t.Context(), core.Task{Handler: "wait"}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- pod.Run(ctx) }()

	const live = 32 << 20
	waitfor.Condition(t, "the backlog limits the GC target", func() bool { return gcPercentLimit(live) < maxGCPercent })
	unblock()
	stop()
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
	gcPercentLimit(live) // takes the pod's last hint
	if limit := gcPercentLimit(live); limit != maxGCPercent {
		t.Errorf("without a backlog, the limit is %d%%", limit)
	}
}

// TestGCRunsAfterAllocationBurst checks that the GC target drops after a burst of allocations,
// without waiting for the next collection.
func TestGCRunsAfterAllocationBurst(t *testing.T) {
	proctest.SkipIfShort(t, "waits several seconds for the GC target to drop")
	const mb = 1 << 20
	goal := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	kept := make([]byte, 64*mb)
	c := newGCTuner(500 * time.Millisecond)
	defer c.timer.Stop()
	var garbage []byte
	for range 400 {
		garbage = make([]byte, 1*mb)
	}
	// A starved process allocates too slowly for the highest target, so the burst continues until it is fast.
	waitfor.Condition(t, "the heap goal is four times the live heap", func() bool {
		for i := 0; i < 400 && goal() < 256*mb; i++ {
			garbage = make([]byte, 1*mb)
		}
		return goal() >= 256*mb
	})
	waitfor.Condition(t, "the heap goal has dropped to twice the live heap", func() bool { return goal() <= 128*mb })
	runtime.KeepAlive(garbage)
	runtime.KeepAlive(kept)
}
