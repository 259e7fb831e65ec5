package bench

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// clientOf returns a Redis client for inspecting the server.
func clientOf(t *testing.T, r *proctest.Redis) *goredis.Client {
	t.Helper()
	c := goredis.NewClient(&goredis.Options{Addr: r.Addr, PoolSize: 1, DisableIdentity: true, Protocol: 2})
	t.Cleanup(func() { _ = c.Close() })
	if err := c.Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	return c
}

// forEachArrival runs test in parallel with both arrival patterns.
func forEachArrival(t *testing.T, test func(t *testing.T, w Workload)) {
	t.Helper()
	for name, spread := range map[string]bool{"boundary": false, "spread": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := workloadForTest()
			w.Spread = spread
			test(t, w)
		})
	}
}

func TestRelease_RunOnMemory(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	forEachArrival(t, testRunOnMemory)
}

func testRunOnMemory(t *testing.T, w Workload) {
	t.Helper()
	w.Handler = 3 * time.Millisecond
	rep := runAndCheck(t, configForTest("memory"), w)
	if rep.Machine.Processes != 1 || rep.Cost.Server != nil || rep.Cost.StoreCPUSeconds != nil || len(rep.Store.Facts) > 0 {
		t.Errorf("memory is measured as if it had a server: %+v", rep)
	}
	if c := &rep.Cost; c.PodsCPUSeconds == nil || punctual(rep.Measures()) && (*c.PodsCPUSeconds <= 0 || c.PodCalls.Apply == 0) {
		t.Errorf("no resource use was measured for the pods: %+v", c)
	}
	if rep.Cost.PodMemory != 0 {
		t.Errorf("pod memory is %d B; want 0 because all pods share one process", rep.Cost.PodMemory)
	}
}

func TestRelease_RunOnRedis(t *testing.T) {
	t.Parallel()
	forEachArrival(t, testRunOnRedis)
}

func testRunOnRedis(t *testing.T, w Workload) {
	t.Helper()
	server := proctest.StartRedis(t, "--appendonly", "no")
	client := clientOf(t, server)
	if err := client.Set(t.Context(), "belfry:bench-mine:x", "1", 0).Err(); err != nil {
		t.Fatal(err)
	}
	w.Payload, w.Idle = 100_000, time.Second // the payloads outweigh the client buffers, which Redis resizes on a timer
	rep := runAndCheck(t, configForTest(server.URL("")), w)
	s := rep.Cost.Server
	if s == nil || punctual(rep.Measures()) && (s.Scripts < 1 || s.Commands <= s.Scripts || s.BytesIn < 60 || s.BytesOut < 60 || s.ByCommand["evalsha"]+s.ByCommand["eval"] == 0) {
		t.Errorf("the server's part: %+v", s)
	}
	if m := rep.Memory; m == nil || m.Pods <= 0 || m.Store <= 0 || m.StorePerJob == nil || *m.StorePerJob < float64(w.Payload)/2 {
		t.Errorf("memory of 20 jobs with a payload of %d bytes: %+v", w.Payload, m)
	}
	if m := rep.Cost.PodMemory; runtime.GOOS == "linux" && (m < 1<<20 || m > 1<<30) {
		t.Errorf("implausible pod memory: %d B", m)
	}
	if rep.Machine.Processes != 2 || rep.Idle == nil || rep.Idle.Server == nil || rep.Idle.PodsCPUSecondsPer1000 != nil {
		t.Errorf("processes %d, idle %+v", rep.Machine.Processes, rep.Idle)
	}
	if rep.Store.Facts[0].Name != "redis_version" || rep.Store.Facts[1] != (figure.Fact{Name: "appendonly", Value: "no"}) {
		t.Errorf("facts %v", rep.Store.Facts)
	}
	if keys := client.Keys(t.Context(), "*").Val(); len(keys) != 1 || keys[0] != "belfry:bench-mine:x" {
		t.Errorf("the store holds %v; want what it held before", keys)
	}
}

// TestRelease_BrokenStoreShows checks that the benchmark detects duplicate executions on a faulty
// store.
func TestRelease_BrokenStoreShows(t *testing.T) {
	t.Parallel()
	c := configForTest(proctest.StartRedis(t).URL(""))
	c.Command = splitBrain()
	w := workloadForTest()
	w.Window = 8 * time.Second // longer than the misfire threshold, so that one stall cannot skip the whole window
	if rep := runPatiently(t, c, w); rep.OK() || rep.Triggers.Duplicates == 0 || rep.Triggers.Expected != 160 {
		t.Errorf("%+v: no duplicates were found although each pod has its own copy of the jobs", rep.Triggers)
	}
}

// TestRelease_SharedStoreIsCleaned checks that cleanup on a store without namespaces deletes only the run's
// own jobs.
func TestRelease_SharedStoreIsCleaned(t *testing.T) {
	t.Parallel()
	c := configForTest(proctest.StartRedis(t).URL(""))
	store, err := c.Open(t.Context(), c.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := workloadForTest()
	bounds := span{From: time.Now().Add(time.Hour), To: time.Now().Add(2 * time.Hour)}
	for _, run := range []string{"bench-a", "bench-b"} {
		if err := s.Put(t.Context(), w.jobs(run, bounds)...); err != nil {
			t.Fatal(err)
		}
	}
	ours := &sharedTarget{url: c.Address, run: "bench-a", jobs: w.Jobs, store: store}
	if err := errors.Join(ours.clean(t.Context()), ours.clean(t.Context())); err != nil {
		t.Error(err)
	}
	left := map[string]int{}
	for job, err := range s.Jobs(t.Context(), core.JobQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		left[job.Queue]++
	}
	if len(left) != 1 || left["bench-b"] != w.Jobs {
		t.Errorf("remaining jobs by queue: %v", left)
	}
}

// TestRelease_InterruptedRunLeavesNothing checks that an interrupted run leaves no processes or keys
// behind.
func TestRelease_InterruptedRunLeavesNothing(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	client := clientOf(t, server)
	w := workloadForTest()
	w.Window = time.Hour
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := Run(ctx, configForTest(server.URL("")), w)
		ended <- err
	}()
	waitfor.Condition(t, "the jobs are stored", func() bool { return client.DBSize(t.Context()).Val() > 30 })
	stop()
	if err := waitfor.Value(t, "the run has ended", ended); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "no report") {
		t.Errorf("got %v", err)
	}
	if n := client.DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys are left", n)
	}
	waitfor.Condition(t, "nobody else is connected", func() bool { return connected(t, client) == 1 })
}

func connected(t *testing.T, client *goredis.Client) int {
	t.Helper()
	list, err := client.ClientList(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count(list, "\n")
}

// TestRelease_ProcessesEndWithTheirParent checks that the host processes exit when the benchmark process is
// killed.
func TestRelease_ProcessesEndWithTheirParent(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	client := clientOf(t, server)
	parent := exec.Command(os.Args[0])
	parent.Env = append(os.Environ(), envParent+"="+server.URL(""), "TMPDIR="+t.TempDir())
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the jobs are stored", func() bool { return client.DBSize(t.Context()).Val() > 30 })
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait()
	waitfor.Condition(t, "nobody else is connected", func() bool { return connected(t, client) == 1 })
}

// TestRelease_HostErrorsAreReported checks that a host's failure appears in the run's error, with the name
// of its pod.
func TestRelease_HostErrorsAreReported(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	for want, command := range map[string]func(ctx context.Context) *exec.Cmd{
		"pod-0: the process exited without responding": func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "true") },
		"start pod-0: ": func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "/nowhere/belfry") },
		"pod-1: ":       onlyFirst(),
	} {
		c := configForTest(server.URL(""))
		c.Command = command
		if _, err := Run(t.Context(), c, workloadForTest()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		rep, err := Ceiling(t.Context(), c, workloadForTest(), nil)
		if err == nil {
			t.Errorf("a search with failing hosts returned %+v, want an error", rep)
		}
	}
	if n := clientOf(t, server).DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys are left", n)
	}
}

// onlyFirst returns a Config.Command that alternates between a working host and a process that
// never sends a valid response.
func onlyFirst() func(ctx context.Context) *exec.Cmd {
	calls := 0
	return func(ctx context.Context) *exec.Cmd {
		if calls++; calls%2 == 1 {
			return commandForTest("sound")(ctx)
		}
		return exec.CommandContext(ctx, "cat")
	}
}

// TestRelease_Ceiling checks the search on a pod with one slot. The pod can sustain one long-running
// job but not two, because the second must wait for the first.
func TestRelease_Ceiling(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	w := Workload{Pods: 1, Jobs: 2, Concurrency: 1, Every: time.Second, Handler: 700 * time.Millisecond, Window: time.Second}
	var told []Trial
	rep, err := Ceiling(t.Context(), configForTest("memory"), w, func(x Trial) { told = append(told, x) })
	if err != nil {
		t.Fatal(err)
	}
	if rep.Jobs > 1 || rep.PerSecond != float64(rep.Jobs) || rep.Limited {
		t.Errorf("the ceiling is %d jobs, %v a second, limited %t", rep.Jobs, rep.PerSecond, rep.Limited)
	}
	if len(told) != len(rep.Trials) || len(told) < 2 || told[1].Jobs != 1 {
		t.Errorf("trials %+v, reported %+v", rep.Trials, told)
	}
	if first := told[0]; first.Passed || first.Reason == "" || first.Report == nil && first.Reason != "p99 is over 50 ms" || first.Jobs != 2 {
		t.Errorf("two jobs in one slot: %+v", first)
	}
}
