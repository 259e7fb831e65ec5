package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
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
	for megabytes, want := range map[uint64]int{0: 400, 8: 400, 32: 175, 44: 100, 55: 60, 88: 50, 200: 400} {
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

	var running pods
	running.add(pod)
	const live = 32 << 20
	waitfor.Condition(t, "the backlog limits the GC target", func() bool { return gcPercentLimit(&running, live) < maxGCPercent })
	unblock()
	stop()
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
	if limit := gcPercentLimit(&running, live); limit != maxGCPercent {
		t.Errorf("without a backlog, the limit is %d%%", limit)
	}
}

// TestHeapGoalFollowsAllocationBursts checks that the heap goal rises in a burst of allocations, and
// that it drops afterwards without a collection. The heap is real, but time is simulated, so the
// allocation rate does not depend on the machine.
func TestHeapGoalFollowsAllocationBursts(t *testing.T) {
	const mb = 1 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(maxGCPercent))
	bubble.Test(t, func(t *testing.T) {
		kept := make([]byte, 64*mb)
		defer runtime.KeepAlive(kept)
		tuner := newGCTuner(&pods{})
		defer tuner.timer.Stop()

		for burst := range 2 {
			for range 400 {
				runtime.KeepAlive(make([]byte, mb))
			}
			time.Sleep(time.Second)
			// A collection counts what is allocated while it runs as live, so the last one must
			// start after the burst.
			runtime.GC()
			tuner.collected()
			if goal := heapGoal() / mb; goal < 256 {
				t.Errorf("in burst %d, the heap goal is %d MB, want at least four times the live heap", burst, goal)
			}

			time.Sleep(firstRecheck)
			synctest.Wait()
			if goal := heapGoal() / mb; goal > 128 {
				t.Errorf("after burst %d, the heap goal is %d MB, want at most twice the live heap", burst, goal)
			}
		}
	})
}

func heapGoal() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestAfterEachCollectionRepeats(t *testing.T) {
	var calls atomic.Int64
	afterEachCollection(func() { calls.Add(1) })
	waitfor.Condition(t, "three collections have been reported", func() bool {
		runtime.GC()
		return calls.Load() >= 3
	})
}

// A tuner cannot be stopped and would disturb the other tests, so this test runs in a child process.
func TestCollectionsReachTheTuner(t *testing.T) {
	if os.Getenv("BELFRY_TEST_GC_TUNER") == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "BELFRY_TEST_GC_TUNER=1", "GOGC=")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}

	tuner := startGCTuner(&pods{})
	tuner.recheck() // doubles the delay, which only a collection resets
	waitfor.Condition(t, "a collection has restarted the rechecks", func() bool {
		runtime.GC()
		tuner.mu.Lock()
		defer tuner.mu.Unlock()
		return tuner.wait == firstRecheck
	})
}

func TestGOGCDisablesTheTuner(t *testing.T) {
	t.Setenv("GOGC", "100")
	if startGCTuner(&pods{}) != nil {
		t.Error("the tuner has started although GOGC is set")
	}
}
