package tasks

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

//nolint:gochecknoglobals // a test flag
var waiting = flag.Int("waiting", 600, "number of tasks that wait for one rate limit; a multiple of 20")

const work core.Kind[int] = "work"

func redisURL(t *testing.T) string {
	t.Helper()
	return proctest.StartRedis(t).URL("")
}

func etcdURL(t *testing.T) string {
	t.Helper()
	return etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL("")
}

func raftURL(t *testing.T) string {
	t.Helper()
	proctest.SkipIfShort(t, "runs a Raft member")
	return "raft://" + proctest.QuietAddr(t) + "?dir=" + t.TempDir()
}

// onBackend runs each check in a parallel subtest, with a new store at the URL that start returns.
func onBackend(t *testing.T, start func(*testing.T) string) {
	t.Helper()
	for name, check := range map[string]func(*testing.T, core.Store){
		"rate-limited tasks":                   checkRateLimitedTasks,
		"restarted old pod keeps the new jobs": checkRestartedOldPod,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, err := all.Openers().Open(t.Context(), start(t))
			must(t, err)
			t.Cleanup(func() { _ = store.Close() })
			check(t, store)
		})
	}
}

func TestOnRedis(t *testing.T) {
	t.Parallel()
	onBackend(t, redisURL)
}

func TestRelease_OnEtcd(t *testing.T) {
	t.Parallel()
	onBackend(t, etcdURL)
}

func TestRelease_OnRaft(t *testing.T) {
	t.Parallel()
	onBackend(t, raftURL)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newPod returns a scheduler, and a function that runs it until the test ends.
func newPod(t *testing.T, store core.Store, version string, h func(context.Context, core.Run, int) error) (*core.Scheduler, func()) {
	t.Helper()
	s, err := core.New(store, &core.Options{Version: version, SessionTTL: waitfor.Limit, Drain: time.Second, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	work.Handle(s, h)
	return s, func() {
		var wg sync.WaitGroup
		wg.Go(func() { _ = s.Run(t.Context()) })
		t.Cleanup(wg.Wait)
		waitfor.Condition(t, "the pod has a session", func() bool { return s.Session() != "" })
	}
}

// checkRateLimitedTasks runs tasks that snooze, save a checkpoint or fail, while all of them wait in
// line for one rate.
func checkRateLimitedTasks(t *testing.T, store core.Store) {
	t.Helper()
	n := *waiting
	rate := core.Rate{Starts: min(n/3, 1000), Per: time.Second}
	var mu sync.Mutex
	var starts []time.Time
	var fixed atomic.Bool
	done, finished := make([]atomic.Int32, n), atomic.Int64{}
	handler := func(ctx context.Context, run core.Run, i int) error {
		mu.Lock()
		starts = append(starts, time.Now())
		mu.Unlock()
		switch {
		case i%20 == 0 && run.Checkpoint.IsZero():
			return errors.Join(run.SaveCheckpoint(ctx, core.JSON(i)), core.Snooze(time.Millisecond))
		case i%20 == 1 && !fixed.Load():
			return errors.New("broken")
		}
		done[i].Add(1)
		finished.Add(1)
		return nil
	}
	var s *core.Scheduler
	for range 3 {
		var run func()
		s, run = newPod(t, store, "", handler)
		run()
	}
	began := time.Now()
	enqueue(t, s, n, core.Task{Group: "api", GroupRate: rate, Retry: core.Retry{Max: -1}})
	awaitCount(t, &finished, n-n/20)
	waitfor.Condition(t, "the broken tasks have failed", func() bool {
		failed, _ := s.CountFailedTasks(t.Context(), n)
		return failed == n/20
	})
	fixed.Store(true)
	for js, err := range s.FailedTasks(t.Context()) {
		must(t, err)
		_, err = s.RetryTask(t.Context(), js.ID)
		must(t, err)
	}
	awaitCount(t, &finished, n)
	for i := range done {
		if done[i].Load() != 1 {
			t.Fatalf("task %d did its work %d times", i, done[i].Load())
		}
	}
	mu.Lock()
	defer mu.Unlock()
	timing.Reportf(t, "%d starts in %v at a limit of %v", len(starts), time.Since(began), rate)
	checkRate(t, began, starts, rate)
}

// awaitCount waits until want tasks have finished. The time limit applies to each increase, so that
// it suits any number of tasks.
func awaitCount(t *testing.T, finished *atomic.Int64, want int) {
	t.Helper()
	for seen := finished.Load(); seen < int64(want); seen = finished.Load() {
		waitfor.Condition(t, fmt.Sprintf("more than %d of %d tasks have finished", seen, want), func() bool { return finished.Load() > seen })
	}
}

// enqueue enqueues n tasks from 20 goroutines.
func enqueue(t *testing.T, s *core.Scheduler, n int, task core.Task) {
	t.Helper()
	var wg sync.WaitGroup
	for g := range 20 {
		wg.Go(func() {
			for i := g; i < n; i += 20 {
				if _, err := work.Enqueue(t.Context(), s, i, task); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// checkRate verifies the rate over the whole run. The simulation checks every single window, which
// real timestamps cannot do, because a busy machine can delay a handler's first instruction. For
// the same reason, the run is measured from a time before the first task existed.
func checkRate(t *testing.T, began time.Time, starts []time.Time, rate core.Rate) {
	t.Helper()
	took := slices.MaxFunc(starts, time.Time.Compare).Sub(began)
	if windows := (len(starts) - 1) / rate.Starts; took < time.Duration(windows)*rate.Per-rate.Per/2 {
		t.Errorf("%d handlers started within %v; the limit is %v", len(starts), took, rate)
	}
}

// checkRestartedOldPod checks that a pod with an older list of jobs does not undo the newer list.
func checkRestartedOldPod(t *testing.T, store core.Store) {
	t.Helper()
	var ran [2]atomic.Int32
	var s *core.Scheduler
	for i, version := range []int{0, 1, 0} {
		var run func()
		s, run = newPod(t, store, fmt.Sprint("v", version), func(_ context.Context, _ core.Run, v int) error {
			ran[v].Add(1)
			return nil
		})
		job := work.Job(fmt.Sprint("job-", version), version)
		job.Schedule = core.Every(100 * time.Millisecond)
		result, err := s.Sync(t.Context(), "app", []core.Job{job}, nil)
		if must(t, err); result.Superseded != (i == 2) {
			t.Fatalf("pod %d: %+v", i, result)
		}
		run()
	}
	before := ran[1].Load()
	waitfor.Condition(t, "the new job runs", func() bool { return ran[1].Load() > before+3 })
	if _, err := s.Job(t.Context(), "job-0"); !errors.Is(err, core.ErrNotFound) {
		t.Errorf("the removed job: %v", err)
	}
}
