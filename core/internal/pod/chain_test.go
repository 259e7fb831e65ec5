package pod_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func TestHeavy_SlowDownstreamJobLosesNoRuns(t *testing.T) {
	clustertest.WithPods(t, 2, clustertest.SlowJob("slow", 200*time.Millisecond), func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("slow"), clustertest.Manual("fast"))
		c.BackfillDays(clustertest.Manual(strings.Repeat("x", 200), "slow", "fast"), 300)
		time.Sleep(2 * time.Minute)
		c.WantDownstreamRuns("slow", 300)
		c.WantDownstreamRuns("fast", 300)
	})
}

func TestWaitingDownstreamRunsSurviveRecreation(t *testing.T) {
	clustertest.WithPods(t, 1, clustertest.SlowJob("slow", time.Second), func(t *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("slow"), clustertest.Manual("other"))
		c.BackfillDays(clustertest.Manual("extract", "slow"), 90)
		time.Sleep(5 * time.Second)
		c.Must(c.Client().Delete(t.Context(), "extract"))
		c.Put(clustertest.Manual("extract", "other"))
		time.Sleep(2 * time.Minute)
		c.WantDownstreamRuns("slow", 90)
		c.WantDownstreamRuns("other", 0)
	})
}

// dyingStore returns a connection that closes itself after a number of writes to one record.
func dyingStore(c *clustertest.Cluster, key string, writes int64) core.Store {
	conn := c.Store.Connect()
	var done atomic.Int64
	isOther := func(call *faultstore.Call) bool { return faultstore.HasOps(call) && call.Keys[0] != key }
	return faultstore.Wrap(conn,
		faultstore.Rule{Methods: faultstore.Apply, If: isOther, Delay: 20 * time.Millisecond}, // acknowledgements lag behind deliveries
		faultstore.Rule{Methods: faultstore.Apply, After: func(call *faultstore.Call) {
			if call.Err == nil && slices.Equal(call.Keys, []string{key}) && call.Results[0].Err == nil && done.Add(1) == writes {
				_ = conn.Close()
			}
		}})
}

func TestHeavy_ManyUpstreamJobsTriggerOneRunEach(t *testing.T) {
	for _, n := range []int{60, 600} {
		clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
			c.Start(core.Options{Name: "sink", Queues: []string{"sink"}}, nil)
			c.StartWith(dyingStore(c, "job/sink", 50), core.Options{Name: "dies", Concurrency: 1000}, nil)
			jobs := []core.Job{{ID: "sink", Handler: "work", Schedule: core.Manual(), Queue: "sink", Overlap: core.OverlapAllow}}
			for i := range n {
				jobs = append(jobs, core.Job{ID: fmt.Sprint("up-", i), Handler: "work", Schedule: core.At(time.Now().Add(3 * time.Second)), OnEnd: []string{"sink"}})
			}
			c.Put(jobs...)
			time.Sleep(6 * time.Second)
			c.Start(core.Options{Name: "next"}, nil)
			time.Sleep(time.Minute)
			c.WantDownstreamRuns("sink", n)
		})
	}
}

func TestBranchingCycleSharesOneBudget(t *testing.T) {
	for name, jobs := range map[string][]core.Job{
		"two branches": {clustertest.Manual("a", "b", "c"), clustertest.Manual("b", "a"), clustertest.Manual("c", "a")},
		"complete":     {clustertest.Manual("a", "b", "c", "d"), clustertest.Manual("b", "a", "c", "d"), clustertest.Manual("c", "a", "b", "d"), clustertest.Manual("d", "a", "b", "c")},
	} {
		clustertest.WithPods(t, 3, nil, func(t *testing.T, c *clustertest.Cluster) {
			c.Put(jobs...)
			c.RunNow("a")
			time.Sleep(time.Minute)
			if n := len(c.Ran("")); n <= len(jobs) || n > 21 {
				t.Errorf("%s: %d runs, want more than one lap and at most 21", name, n)
			}
		})
	}
}

func TestLongChainRunsToItsEnd(t *testing.T) {
	for _, last := range []core.Job{clustertest.Manual("step-50"), clustertest.Manual("step-50", "step-0")} {
		clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
			for i := range 50 {
				c.Put(clustertest.Manual(fmt.Sprint("step-", i), fmt.Sprint("step-", i+1)))
			}
			c.Put(last)
			c.RunNow("step-0")
			time.Sleep(time.Minute)
			if n := len(c.Ran("")); n != 51 {
				t.Errorf("%d runs, want one of each of 51 jobs", n)
			}
		})
	}
}

func TestHeavy_FullCycleDoesNotDeadlock(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		for _, job := range []core.Job{clustertest.Manual("a", "b"), clustertest.Manual("b", "a")} {
			job.Overlap = core.OverlapAllow
			c.BackfillDays(job, 200)
		}
		time.Sleep(5 * time.Minute)
		for _, id := range []string{"a", "b"} {
			if js := c.Job(id); len(js.Pending)+len(js.Fills) > 0 {
				t.Errorf("%s is stuck: %+v", id, js.Counts)
			}
		}
	})
}

func TestPausedDownstreamJobRecordsTheSkip(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("up", "down"), clustertest.Manual("down"))
		c.Must(c.Client().Pause(t.Context(), "down", "maintenance", time.Time{}))
		want := "after " + c.RunNow("up").String() + ": paused: maintenance"
		time.Sleep(10 * time.Second)
		if got := c.Job("down").Recent; len(got) != 1 || got[0].Reason != want || got[0].OnRequest() {
			t.Errorf("outcomes are %#v, want a skip with the reason %q", got, want)
		}
		c.WantDownstreamRuns("down", 0)
	})
}

func downstreamJob(id string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.At(time.Now().Add(1000 * time.Hour))}
}

func TestDownstreamJobsRunOnceAfterEachRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		work := func(_ context.Context, run core.Run) error {
			if run.Job == "first" && run.Fire.Second()%3 == 0 {
				return errors.New("every third fails")
			}
			return nil
		}
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, work)
		}
		time.Sleep(2 * time.Second)
		c.Put(downstreamJob("good"), downstreamJob("bad"), downstreamJob("any"), downstreamJob("asleep"))
		if err := c.Client().Pause(t.Context(), "asleep", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		c.Put(core.Job{
			ID: "first", Handler: "work", Schedule: core.Every(time.Second),
			OnSuccess: []string{"good", "asleep"}, OnFailure: []string{"bad", "missing"}, OnEnd: []string{"any"},
		})
		time.Sleep(30 * time.Second)
		if err := c.Client().Pause(t.Context(), "first", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		n := c.Job("first").Counts
		want := map[string]uint64{"good": n.Succeeded, "bad": n.Failed, "any": n.Fires, "asleep": 0}
		if n.Fires < 28 || n.Failed < 9 {
			t.Errorf("first: %+v", n)
		}
		for id, want := range want {
			runs := c.RunsByUpstream(id)
			if uint64(len(runs)) != want || uint64(len(c.Ran(id))) != want {
				t.Errorf("%s: %d runs after %d runs, not %d", id, len(c.Ran(id)), len(runs), want)
			}
		}
		c.StopAll()
	})
}

// Pods are killed at arbitrary moments, including between an upstream outcome and its downstream
// run.
func TestDownstreamRunsSurviveDeadPods(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.Start(core.Options{Name: "stays"}, nil)
		time.Sleep(2 * time.Second)
		c.Put(downstreamJob("second"), downstreamJob("third"))
		c.Put(core.Job{ID: "second", Handler: "work", Schedule: downstreamJob("").Schedule, OnEnd: []string{"third"}, Keep: 200})
		c.Put(core.Job{ID: "first", Handler: "work", Schedule: core.Every(500 * time.Millisecond), OnEnd: []string{"second"}, Keep: 200})
		for i := range 20 {
			p := c.Start(core.Options{Name: fmt.Sprint("dies-", i)}, nil)
			time.Sleep(2500*time.Millisecond + time.Duration(i)*17*time.Millisecond)
			p.Kill()
		}
		if err := c.Client().Pause(t.Context(), "first", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		first, second, third := c.Job("first").Counts, c.Job("second").Counts, c.Job("third").Counts
		if ran := first.Succeeded + first.Lost; ran < 70 || second.Fires != ran || third.Fires != second.Succeeded+second.Lost {
			t.Errorf("first %+v\nsecond %+v\nthird %+v", first, second, third)
		}
		c.StopAll()
	})
}

func TestDownstreamCycleEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.Start(core.Options{Name: "pod"}, nil)
		time.Sleep(2 * time.Second)
		a, b := downstreamJob("a"), downstreamJob("b")
		a.OnSuccess, b.OnSuccess = []string{"b"}, []string{"a"}
		c.Put(a, b)
		if _, err := c.Client().RunNow(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := len(c.Ran("")); n != 21 {
			t.Errorf("%d runs, not the first and 20 more", n)
		}
		if n := c.Job("a").Counts.SkippedOverlap + c.Job("b").Counts.SkippedOverlap; n != 1 {
			t.Errorf("%d fire times say why it ended", n)
		}
		c.StopAll()
	})
}

// A failoverStore simulates a failover on the first write after ran is set.
type failoverStore struct {
	core.Store

	ran, moved atomic.Bool
}

func (s *failoverStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	for i := range ops {
		ops[i].Server = ""
	}
	a, err := s.Store.Apply(ctx, ops)
	if s.moved.Load() {
		a.Server = "another"
	} else if len(ops) > 0 && s.ran.Load() {
		s.moved.Store(true)
	}
	return a, err
}

// A failover may lose an outcome that the old server stored. Downstream runs must therefore be
// triggered only from the new server's record.
func TestDownstreamDeliveryUsesCurrentServerRecord(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		store := &failoverStore{Store: c.Store.Connect()}
		c.StartWith(store, core.Options{Name: "pod"}, func(context.Context, core.Run) error {
			store.ran.Store(true)
			return nil
		})
		c.Put(downstreamJob("second"), core.Job{ID: "first", Handler: "work", Schedule: core.At(time.Now().Add(3 * time.Second)), OnEnd: []string{"second"}})
		time.Sleep(3500 * time.Millisecond)
		if first, second := c.Job("first").Counts, c.Job("second").Counts; first.Succeeded != 1 || second.Fires != 0 {
			t.Errorf("just after the fail-over: first %+v, second %+v", first, second)
		}
		time.Sleep(time.Minute)
		c.StopAll()
		if n := len(c.Ran("second")); n != 1 {
			t.Errorf("the downstream job ran %d times, want once", n)
		}
	})
}
