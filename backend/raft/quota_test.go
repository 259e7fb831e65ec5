package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const largeSpec = 50_000 // bytes

func createLarge(key string) core.Op {
	return core.Op{Old: core.Record{Key: key}, New: core.Record{Spec: make([]byte, largeSpec)}}
}

// fillQuota creates records until the store refuses one.
func fillQuota(t *testing.T, s *Store, prefix string) {
	t.Helper()
	for i := range 100 {
		a, err := s.Apply(t.Context(), []core.Op{createLarge(fmt.Sprint(prefix, i))})
		if err == nil && errors.Is(a.Results[0].Err, core.ErrFull) {
			return
		}
	}
	t.Errorf("no record under %s was refused", prefix)
}

func TestDefaultQuota(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(200e6))
	var q memoryQuota
	if q.init(0); q.cluster.Load() != 40e6 {
		t.Errorf("the quota is %d, want 20%% of a small memory limit", q.cluster.Load())
	}

	const mebibyte = 1 << 20
	for name, tc := range map[string]struct{ memory, disk, room, want int64 }{ // in MiB
		"a container of 256 MiB":  {205, 5120, 5120, 40},
		"ample disk":              {2128, 100_000, 100_000, 800},
		"unknown disk":            {2128, 0, 0, 800},
		"the chart's defaults":    {50_000, 5120, 5120, 640},
		"a disk with other files": {50_000, 100_000, 800, 100},
	} {
		sole := defaultLimits(tc.memory*mebibyte, tc.disk*mebibyte, tc.room*mebibyte)
		if got := sole.effective(roomOfQuorum([]memberLimits{sole}, 1)) / mebibyte; got != tc.want {
			t.Errorf("%s: the quota is %d MiB, want %d", name, got, tc.want)
		}
	}
}

func TestRoomLimitsTheQuotaOnlyIfAQuorumLacksIt(t *testing.T) {
	ample, tight, configured := memberLimits{quota: 100, room: 90}, memberLimits{quota: 100, room: 5}, memberLimits{quota: 200}
	for name, tc := range map[string]struct {
		reachable []memberLimits // of three voters
		want      int64          // the quota of the tight member
	}{
		"one tight disk":                  {[]memberLimits{tight, ample, ample}, 90},
		"two tight disks":                 {[]memberLimits{tight, ample, tight}, 5},
		"one tight disk and a dead voter": {[]memberLimits{ample, tight}, 5},
		"the tight member has died":       {[]memberLimits{ample, ample}, 90},
		"configured or unknown limits":    {[]memberLimits{configured, tight, {}}, 100},
	} {
		if got := tight.effective(roomOfQuorum(tc.reachable, 3)); got != tc.want {
			t.Errorf("%s: the quota is %d, want %d", name, got, tc.want)
		}
	}
}

// A backlog is refused long before it fills a small volume. The member then survives rewriting all of
// its data several times, which makes it take snapshots and truncate its log. Like
// TestCheckFullDisk, the test does not run in parallel.
func TestRelease_BacklogFitsASmallVolume(t *testing.T) {
	const volumeSize = 64 << 20
	c := newClusterOverTCP(t)
	c.dir = testutil.MountDisk(t, volumeSize>>20)
	c.base.Stay = true
	s := c.grow(1).mem[0]
	waitfor.Condition(t, "the quota follows from the disk", func() bool { return s.node.quota.cluster.Load() <= volumeSize/diskPerQuota })

	random := rand.NewChaCha8([32]byte{})
	store := func(old core.Record) core.Result {
		spec := make([]byte, largeSpec)
		_, _ = random.Read(spec) // never fails
		a, err := s.Apply(t.Context(), []core.Op{{Old: old, New: core.Record{Spec: spec}}})
		if err != nil {
			t.Fatal(err)
		}
		return a.Results[0]
	}
	var backlog []core.Record
	for {
		key := fmt.Sprint("job/", len(backlog))
		result := store(core.Record{Key: key})
		if errors.Is(result.Err, core.ErrFull) {
			break
		}
		backlog = append(backlog, core.Record{Key: key, Version: result.Version})
	}
	if stored := len(backlog) * largeSpec; stored < volumeSize/16 {
		t.Errorf("the store was full after only %d bytes", stored)
	}

	for range 5 {
		for i := range backlog {
			result := store(backlog[i])
			if result.Err != nil {
				t.Fatal(result.Err)
			}
			backlog[i].Version = result.Version
		}
		waitfor.Condition(t, "no snapshot is due", func() bool { return s.node.disk.LogBytes() <= s.node.disk.SnapshotThreshold() })
	}
	c.kill(0)
	c.restart(0)
	if a, err := c.mem[0].Apply(t.Context(), []core.Op{{Old: backlog[0], Delete: true}}); err != nil || a.Results[0].Err != nil {
		t.Errorf("a deletion after a restart: %+v, %v", a, err)
	}
}

func TestSmallestVoterBoundsConcurrentWriters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const quota = 2 * minQuota
		c := newCluster(t).grow(2)
		c.base.MemoryQuota = quota
		c.grow(1)
		c.base.MemoryQuota, c.base.NonVoter = minQuota, true
		c.grow(1)
		c.awaitVoters(c.mem[0], 3, 1)
		time.Sleep(time.Second)

		client := c.client()
		var writers sync.WaitGroup
		for i, s := range slices.Repeat([]*Store{c.mem[0], c.mem[1], client}, 8) {
			writers.Go(func() { fillQuota(t, s, fmt.Sprint("job/", i, "-")) })
		}
		writers.Wait()
		fillQuota(t, client, "job/last")
		space, err := client.Space(t.Context())
		if err != nil || !space.Low || space.Limit != quota || space.Used < quota || space.Used > quota+2*largeSpec {
			t.Errorf("the space is %+v, %v", space, err)
		}
		found, err := client.Check(t.Context())
		if !slices.ContainsFunc(found, func(f core.Finding) bool { return f.Severe && strings.Contains(f.Problem, "the store is full") }) {
			t.Errorf("the full store is not reported: %+v, %v", found, err)
		}
		assertSameDigests(t, client, 4)
	})
}

func TestBatchInFullStore(t *testing.T) {
	for filled, wantInReserve := range map[string]error{"job/more": nil, "other/": core.ErrFull} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.base.MemoryQuota = minQuota
			s := c.grow(1).client()
			fillQuota(t, s, "job/")
			fillQuota(t, s, filled)
			jobs, err := s.List(t.Context(), core.ListQuery{Prefix: "job/", Limit: 6})
			if err != nil {
				t.Fatal(err)
			}
			outcome := func(size int) []core.Entry { return []core.Entry{{Time: time.Now(), Data: make([]byte, size)}} }
			cases := []struct {
				name string
				op   core.Op
				want error
			}{
				{"resent creation", createLarge(jobs[0].Key), core.ErrConflict},
				{"new job", createLarge("job/new"), core.ErrFull},
				{"larger spec", core.Op{Old: jobs[1], New: core.Record{Spec: make([]byte, 2*largeSpec)}}, core.ErrFull},
				{"spec of equal size", core.Op{Old: jobs[2], New: core.Record{Spec: make([]byte, largeSpec)}}, nil},
				{"outcome", core.Op{Old: jobs[3], History: outcome(1000)}, nil},
				{"outcome with long output", core.Op{Old: jobs[4], History: outcome(20_000)}, wantInReserve},
				{"notification", createLarge("job/belfry:notify:http:1"), wantInReserve},
				{"audit entry", createLarge("audit/new"), wantInReserve},
				{"group", core.Op{Old: core.Record{Key: "group/new"}, New: core.Record{State: []byte("slots")}}, nil},
				{"deletion", core.Op{Old: jobs[5], Delete: true}, nil},
			}
			var ops []core.Op
			for _, tc := range cases {
				ops = append(ops, tc.op)
			}
			a, err := s.Apply(t.Context(), ops)
			if err != nil {
				t.Fatal(err)
			}
			for i, tc := range cases {
				if got := a.Results[i].Err; !errors.Is(got, tc.want) {
					t.Errorf("filled with %s: %s: %v, want %v", filled, tc.name, got, tc.want)
				}
			}
			if got := len(a.Results[0].Current.Spec); got != largeSpec {
				t.Errorf("the conflict has a spec of %d bytes, want %d", got, largeSpec)
			}
		})
	}
}

// TestOverfullStoreDrains restarts a full member with a third of its quota. Each task needs a group
// slot, prints a lot and fails once.
func TestOverfullStoreDrains(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.base.MemoryQuota = 3 * minQuota
		c.grow(1)
		scheduler := func() *core.Scheduler {
			s, err := core.New(c.mem[0], &core.Options{Logger: discardLogger()})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		s := scheduler()
		enqueue := func(i int) error {
			_, err := s.Enqueue(t.Context(), core.Task{
				Handler: "mail", Payload: core.JSON(strings.Repeat("x", largeSpec)), Group: "smtp", GroupLimit: 8,
				Retry: core.Retry{Max: 1, Delay: time.Second}, Retention: time.Minute, Discard: i%2 == 0,
			})
			return err
		}
		accepted := 0
		for accepted < 100 && enqueue(accepted) == nil {
			accepted++
		}
		if err := enqueue(0); !errors.Is(err, core.ErrFull) || accepted < 55 || accepted > 60 {
			t.Fatalf("after %d tasks: %v, want ErrFull at the quota", accepted, err)
		}

		c.kill(0)
		c.base.MemoryQuota = minQuota
		c.restart(0)
		s = scheduler()
		var mu sync.Mutex
		attempts := map[string]int{}
		s.Handle("mail", func(_ context.Context, run core.Run) error {
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprint(run.Output(), strings.Repeat("output\n", 2000))
			if attempts[run.Job]++; attempts[run.Job] == 1 {
				return errors.New("try again")
			}
			return nil
		})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Run(ctx) }()
		time.Sleep(time.Minute)
		waitfor.Condition(t, "all tasks have expired", func() bool { return c.mem[0].node.fsm.Size() < largeSpec })
		stop()
		if err := errors.Join(<-ended, enqueue(0)); err != nil || len(attempts) != accepted {
			t.Errorf("%d of %d tasks ran; error %v", len(attempts), accepted, err)
		}
		for id, n := range attempts {
			if n != 2 {
				t.Errorf("%s had %d attempts, want 2", id, n)
			}
		}
	})
}

func TestRelease_ResultsOfABacklogFitInMemory(t *testing.T) {
	drainLoudBacklog(t, nil, 1)
}

func TestRelease_RetriesAndFailuresOfABacklogFitInMemory(t *testing.T) {
	drainLoudBacklog(t, errors.New(strings.Repeat("error ", 200)), 4)
}

// drainLoudBacklog fills the quota with small tasks, whose results are many times their size.
func drainLoudBacklog(t *testing.T, result error, attemptsEach int64) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.base.MemoryQuota = minQuota
		store := c.grow(1).client()
		s, err := core.New(store, &core.Options{Logger: discardLogger(), Concurrency: 16})
		if err != nil {
			t.Fatal(err)
		}
		task := core.Task{Handler: "mail", Retry: core.Retry{Max: 3, Delay: time.Second}}
		var accepted int64
		for ; accepted < 10_000; accepted++ {
			if _, err = s.Enqueue(t.Context(), task); err != nil {
				break
			}
		}
		if !errors.Is(err, core.ErrFull) {
			t.Fatalf("after %d tasks: %v, want ErrFull", accepted, err)
		}

		var attempts atomic.Int64
		s.Handle("mail", func(_ context.Context, run core.Run) error {
			attempts.Add(1)
			fmt.Fprint(run.Output(), strings.Repeat("output ", 800))
			return result
		})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Run(ctx) }()
		var peak int64
		for range 30 {
			time.Sleep(time.Second)
			peak = max(peak, c.mem[0].node.fsm.Size())
		}
		stop()
		if err := <-ended; err != nil || attempts.Load() != accepted*attemptsEach {
			t.Errorf("%d tasks had %d attempts, want %d each; error %v", accepted, attempts.Load(), attemptsEach, err)
		}
		if budget := int64(minQuota * 100 / tableMemoryPercent); peak > budget {
			t.Errorf("the data grew to %d bytes, but the memory budget is %d", peak, budget)
		}
		if result == nil {
			return
		}
		incidents, err := store.Log(t.Context(), core.LogQuery{Limit: 10_000})
		incidents = slices.DeleteFunc(incidents, func(e core.Entry) bool { return !strings.Contains(string(e.Data), "error error") })
		if err != nil || int64(len(incidents)) != accepted {
			t.Errorf("%d of %d failures are listed with their error: %v", len(incidents), accepted, err)
		}
	})
}
