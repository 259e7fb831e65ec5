package pod_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestHeavy_TasksWithoutAGroupRunBesideManyGroups(t *testing.T) { testBesideManyGroups(t, 2000) }

func TestRelease_TasksWithoutAGroupRunBesideMoreGroupsThanAPodTracks(t *testing.T) {
	testBesideManyGroups(t, 100_000)
}

func testBesideManyGroups(t *testing.T, groups int) {
	t.Helper()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueEach(c, groups, func(i int) core.Task { return core.Task{Group: strconv.Itoa(i)} })
		c.Start(core.Options{Concurrency: groups / 200}, tasksTake(100*time.Millisecond))
		for range 10 {
			id := c.EnqueueSeries(1, core.Task{})[0]
			time.Sleep(250 * time.Millisecond)
			if len(c.Ran(id)) != 1 {
				t.Fatalf("a task without a group still waits after %d others", len(c.Ran("")))
			}
		}
		time.Sleep(20 * time.Second) // all tasks together need that long
		if n := len(c.Ran("")); n != groups+10 {
			t.Errorf("%d of %d tasks have run", n, groups+10)
		}
	})
}

func TestOrderedGroupsThatAreDueLaterCostNoReads(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const groups = 1000
		store, reads := countReads(c.Store.Connect())
		c.StartWith(store, core.Options{}, nil)
		at := time.Now().Add(70 * time.Second)
		enqueueEach(c, groups, func(i int) core.Task { return core.Task{Group: strconv.Itoa(i), Ordered: true, At: at} })
		time.Sleep(5 * time.Second)
		reads.keys.Store(0)
		reads.dues.Store(0)
		time.Sleep(time.Minute)
		if rate := (reads.keys.Load() + reads.dues.Load()) / 60; rate > 15 {
			t.Errorf("the idle pod makes %d reads a second", rate)
		}
		time.Sleep(time.Until(at) + 100*time.Millisecond)
		if n := len(c.Ran("")); n != groups {
			t.Errorf("%d of %d tasks have run on time", n, groups)
		}
	})
}

// The first pod has free workers that tasks may not use, and the second has a backlog.
func TestGroupsOfALimitedPodGetTheirTurnsElsewhere(t *testing.T) {
	for _, limited := range []core.Options{
		{Concurrency: 5, ReservedWorkers: 1, Drain: -1},
		{Concurrency: 5, QueueLimits: map[string]int{core.DefaultQueue: 4}, Drain: -1},
	} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			c.Start(limited, clustertest.TakesAsNamed)
			c.EnqueueSlow(4, time.Hour, core.Task{})
			time.Sleep(time.Second)
			c.Start(core.Options{Concurrency: 4}, clustertest.TakesAsNamed)
			c.EnqueueSlow(600, 100*time.Millisecond, core.Task{})
			time.Sleep(time.Second)
			var ids []string
			for i := range 40 {
				ids = append(ids, c.EnqueueSeries(1, core.Task{Group: strconv.Itoa(i), Ordered: i%2 == 0})...)
			}
			time.Sleep(2 * time.Second)
			if n := countStarts(c, ids...); n != len(ids) {
				t.Errorf("%d of %d groups have had a turn", n, len(ids))
			}
		})
	}
}

func TestIdlePodHelpsWithoutNotifications(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		c.EnqueueSlow(1, time.Hour, core.Task{})
		time.Sleep(time.Second)
		store := connect(c, dropNotifications(nil))
		c.StartWith(store, core.Options{}, clustertest.TakesAsNamed)
		time.Sleep(2 * time.Second)
		ids := c.EnqueueSeries(50, core.Task{})
		for i := range 20 {
			ids = append(ids, c.EnqueueSeries(3, core.Task{Group: strconv.Itoa(i), Ordered: true})...)
		}
		time.Sleep(5 * time.Second)
		if n := countStarts(c, ids...); n != len(ids) {
			t.Errorf("%d of %d tasks have run", n, len(ids))
		}
	})
}

func TestBurstOfJobsSharesWorkersWithHigherPriorities(t *testing.T) {
	for _, claim := range []core.Claim{core.ClaimAt, core.ClaimAhead} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			const workers, burst = 8, 100
			var digests atomic.Int64
			c.Start(core.Options{Concurrency: workers, Drain: -1}, func(ctx context.Context, run core.Run) error {
				if strings.HasPrefix(run.Job, "digest") {
					digests.Add(1)
				}
				return clustertest.TakesAsNamed(ctx, run)
			})
			at := core.At(time.Now().Add(2 * time.Second))
			for i := range burst {
				c.Put(core.Job{ID: fmt.Sprint("digest", i, "-500ms"), Handler: "work", Schedule: at, Claim: claim})
			}
			time.Sleep(2100 * time.Millisecond)
			equal := c.EnqueueSeries(1, core.Task{})
			urgent := c.EnqueueSlow(workers, time.Hour, core.Task{Priority: 1})

			time.Sleep(time.Second)
			if n := countStarts(c, urgent...); n != workers/2 || countStarts(c, equal...) != 0 {
				t.Errorf("%d urgent tasks have started, want %d and no other task", n, workers/2)
			}
			time.Sleep(12 * time.Second)
			if n := digests.Load(); n != burst {
				t.Errorf("%d of %d jobs have started beside the long tasks", n, burst)
			}
		})
	}
}

// Each run of the first pod passes its slot to the next one, which must not starve the second pod.
func TestSlotsLeaveAPodThatAlwaysHasANextTask(t *testing.T) {
	for _, deaf := range []bool{false, true} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			rival := c.EnqueueSeries(1, core.Task{Queue: "other", Group: "g", GroupLimit: 2})
			time.Sleep(time.Second)
			c.EnqueueSeries(1000, core.Task{Group: "g", GroupLimit: 2})
			var drops atomic.Bool
			drops.Store(deaf)
			store := connect(c, dropNotifications(&drops))
			c.StartWith(store, core.Options{}, tasksTake(10*time.Millisecond))
			time.Sleep(100 * time.Millisecond)
			c.Start(core.Options{Queues: []string{"other"}}, nil)
			time.Sleep(1500 * time.Millisecond)
			if countStarts(c, rival...) != 1 {
				t.Errorf("deaf %v: the oldest task of the group still waits after %d others", deaf, len(c.Ran("")))
			}
		})
	}
}

func TestGroupSharesAllPodsWithAnUngroupedBacklog(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		grouped := c.EnqueueSeries(400, core.Task{Group: "g", GroupLimit: 50})
		c.EnqueueSeries(400, core.Task{})
		startDistantPods(c, 3, 4, 2*time.Millisecond, tasksTake(200*time.Millisecond))
		time.Sleep(6 * time.Second)
		if n, all := countStarts(c, grouped...), len(c.Ran("")); n < all*35/100 || n > all*65/100 {
			t.Errorf("the group has had %d of %d starts, want about half", n, all)
		}
	})
}

// Each task fails once, so the only free pod soon counts as failing. Either pod can own the group.
func TestSerialGroupOfAFullPodRecoversFromFailures(t *testing.T) {
	for range 6 {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
			c.EnqueueSlow(1, time.Hour, core.Task{})
			time.Sleep(time.Second)
			c.Start(core.Options{}, func(_ context.Context, run core.Run) error {
				if run.Attempt == 1 {
					return errBrokenPod
				}
				return nil
			})
			time.Sleep(2 * time.Second)
			ids := c.EnqueueSeries(15, core.Task{Group: "g", Retry: core.Retry{Delay: 500 * time.Millisecond}})
			time.Sleep(40 * time.Second)
			if n := countStarts(c, ids...); n != 2*len(ids) {
				t.Errorf("%d of %d attempts have started", n, 2*len(ids))
			}
		})
	}
}

// Only the full pod has the handler of the backlog. Either pod can own the other tasks of a group.
func TestBacklogForAFullPodDoesNotHideTheRestOfItsGroup(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const groups, backlog = 8, 300
		full, err := core.New(c.Store.Connect(), &core.Options{Concurrency: 1, Drain: -1, OnEvent: c.Note})
		c.Must(err)
		full.Handle("work", clustertest.TakesAsNamed)
		full.Handle("export", tasksTake(time.Hour))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = full.Run(ctx) })
		exports := make([]core.Task, groups*backlog)
		for i := range exports {
			exports[i] = core.Task{Handler: "export", Group: strconv.Itoa(i % groups), GroupLimit: 5}
		}
		_, err = c.Client().EnqueueAll(t.Context(), exports)
		c.Must(err)
		time.Sleep(time.Second)

		expectStarts := func(rounds int, within time.Duration) {
			time.Sleep(within)
			if n := len(c.Ran("")); n != rounds*groups {
				t.Errorf("%d of %d tasks have started on the idle pod", n, rounds*groups)
			}
		}
		inGroup := func(i int) core.Task { return core.Task{Group: strconv.Itoa(i), GroupLimit: 5} }
		enqueueEach(c, groups, inGroup)
		c.Start(core.Options{}, nil)
		expectStarts(1, 3*time.Second)
		enqueueEach(c, groups, inGroup)
		expectStarts(2, 100*time.Millisecond)
	})
}

// One pod can run all tasks that start in one window of the rate, but not those of several windows.
func TestRateLimitedGroupUsesTheWorkersOfAllPods(t *testing.T) {
	const pods, workers = 4, 4
	for _, starts := range []int{1, 2, workers, workers + 1} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			for range pods {
				c.Start(core.Options{Concurrency: workers, Drain: -1}, clustertest.TakesAsNamed)
			}
			time.Sleep(2 * time.Second)
			ids := c.EnqueueSlow(pods*workers, time.Hour, core.Task{Group: "g", GroupRate: core.Rate{Starts: starts, Per: time.Second}})
			time.Sleep(time.Duration(len(ids)/starts+1) * time.Second)
			if n := countStarts(c, ids...); n != len(ids) {
				t.Errorf("%d starts a second: %d of %d tasks have started", starts, n, len(ids))
			}
		})
	}
}
