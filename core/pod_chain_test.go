package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// wantDownstreamRuns checks that a job ran exactly once for each of n upstream runs.
func (c *cluster) wantDownstreamRuns(id string, n int) {
	c.t.Helper()
	if runs, upstream := len(c.ran(id)), len(c.runsByUpstream(id)); runs != n || upstream != n {
		c.t.Errorf("%s ran %d times for %d upstream runs, want %d", id, runs, upstream, n)
	}
}

// slowJob makes the runs of one job take d.
func slowJob(id string, d time.Duration) core.Handler {
	return func(_ context.Context, run core.Run) error {
		if run.Job == id {
			<-time.After(d)
		}
		return nil
	}
}

// backfillDays stores a daily job and backfills n days of it.
func (c *cluster) backfillDays(job core.Job, n int) {
	c.t.Helper()
	job.Schedule = core.Cron("0 20 * * *", "UTC")
	c.put(job)
	_, err := c.client().Backfill(c.t.Context(), job.ID, time.Now().AddDate(0, 0, -n), time.Now())
	c.must(err)
}

func TestSlowDownstreamJobLosesNoRuns(t *testing.T) {
	withPods(t, 2, slowJob("slow", 200*time.Millisecond), func(_ *testing.T, c *cluster) {
		c.put(manual("slow"), manual("fast"))
		c.backfillDays(manual(strings.Repeat("x", 200), "slow", "fast"), 300)
		time.Sleep(2 * time.Minute)
		c.wantDownstreamRuns("slow", 300)
		c.wantDownstreamRuns("fast", 300)
	})
}

func TestWaitingDownstreamRunsSurviveRecreation(t *testing.T) {
	withPods(t, 1, slowJob("slow", time.Second), func(t *testing.T, c *cluster) {
		c.put(manual("slow"), manual("other"))
		c.backfillDays(manual("extract", "slow"), 90)
		time.Sleep(5 * time.Second)
		c.must(c.client().Delete(t.Context(), "extract"))
		c.put(manual("extract", "other"))
		time.Sleep(2 * time.Minute)
		c.wantDownstreamRuns("slow", 90)
		c.wantDownstreamRuns("other", 0)
	})
}

// A dyingStore closes itself after a number of writes to one record.
type dyingStore struct {
	core.Store
	key  string
	left atomic.Int64
}

func (s *dyingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if len(ops) > 0 && ops[0].Old.Key != s.key {
		<-time.After(20 * time.Millisecond) // acknowledgements lag behind deliveries
	}
	a, err := s.Store.Apply(ctx, ops)
	if err == nil && len(ops) == 1 && ops[0].Old.Key == s.key && a.Results[0].Err == nil && s.left.Add(-1) == 0 {
		_ = s.Close()
	}
	return a, err
}

func TestManyUpstreamJobsTriggerOneRunEach(t *testing.T) {
	for _, n := range []int{60, 600} {
		withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
			c.start(core.Options{Name: "sink", Queues: []string{"sink"}}, nil)
			store := &dyingStore{Store: c.store.Connect(), key: "job/sink"}
			store.left.Store(50)
			c.startWith(store, core.Options{Name: "dies", Concurrency: 1000}, nil)
			jobs := []core.Job{{ID: "sink", Handler: "work", Schedule: core.Manual(), Queue: "sink", Overlap: core.OverlapAllow}}
			for i := range n {
				jobs = append(jobs, core.Job{ID: fmt.Sprint("up-", i), Handler: "work", Schedule: core.At(time.Now().Add(3 * time.Second)), OnEnd: []string{"sink"}})
			}
			c.put(jobs...)
			time.Sleep(6 * time.Second)
			c.start(core.Options{Name: "next"}, nil)
			time.Sleep(time.Minute)
			c.wantDownstreamRuns("sink", n)
		})
	}
}

func TestBranchingCycleSharesOneBudget(t *testing.T) {
	for name, jobs := range map[string][]core.Job{
		"two branches": {manual("a", "b", "c"), manual("b", "a"), manual("c", "a")},
		"complete":     {manual("a", "b", "c", "d"), manual("b", "a", "c", "d"), manual("c", "a", "b", "d"), manual("d", "a", "b", "c")},
	} {
		withPods(t, 3, nil, func(t *testing.T, c *cluster) {
			c.put(jobs...)
			c.runNow("a")
			time.Sleep(time.Minute)
			if n := len(c.ran("")); n <= len(jobs) || n > 21 {
				t.Errorf("%s: %d runs, want more than one lap and at most 21", name, n)
			}
		})
	}
}

func TestLongChainRunsToItsEnd(t *testing.T) {
	for _, last := range []core.Job{manual("step-50"), manual("step-50", "step-0")} {
		withPods(t, 1, nil, func(t *testing.T, c *cluster) {
			for i := range 50 {
				c.put(manual(fmt.Sprint("step-", i), fmt.Sprint("step-", i+1)))
			}
			c.put(last)
			c.runNow("step-0")
			time.Sleep(time.Minute)
			if n := len(c.ran("")); n != 51 {
				t.Errorf("%d runs, want one of each of 51 jobs", n)
			}
		})
	}
}

func TestFullCycleDoesNotDeadlock(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		for _, job := range []core.Job{manual("a", "b"), manual("b", "a")} {
			job.Overlap = core.OverlapAllow
			c.backfillDays(job, 200)
		}
		time.Sleep(5 * time.Minute)
		for _, id := range []string{"a", "b"} {
			if js := c.job(id); len(js.Pending)+len(js.Fills) > 0 {
				t.Errorf("%s is stuck: %+v", id, js.Counts)
			}
		}
	})
}

func TestPausedDownstreamJobRecordsTheSkip(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		c.put(manual("up", "down"), manual("down"))
		c.must(c.client().Pause(t.Context(), "down", "maintenance", time.Time{}))
		want := "after " + c.runNow("up").String() + ": paused: maintenance"
		time.Sleep(10 * time.Second)
		if got := c.job("down").Recent; len(got) != 1 || got[0].Reason != want || got[0].OnRequest() {
			t.Errorf("outcomes are %#v, want a skip with the reason %q", got, want)
		}
		c.wantDownstreamRuns("down", 0)
	})
}

// runsByUpstream counts a job's runs by the upstream run that triggered them.
func (c *cluster) runsByUpstream(id string) map[core.Trigger]int {
	n := map[core.Trigger]int{}
	for _, r := range c.ran(id) {
		n[r.After]++
	}
	return n
}

func downstreamJob(id string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.At(time.Now().Add(1000 * time.Hour))}
}

func TestDownstreamJobsRunOnceAfterEachRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		work := func(_ context.Context, run core.Run) error {
			if run.Job == "first" && run.Fire.Second()%3 == 0 {
				return errors.New("every third fails")
			}
			return nil
		}
		for i := range 3 {
			c.start(core.Options{Name: fmt.Sprint("pod-", i)}, work)
		}
		time.Sleep(2 * time.Second)
		c.put(downstreamJob("good"), downstreamJob("bad"), downstreamJob("any"), downstreamJob("asleep"))
		if err := c.client().Pause(t.Context(), "asleep", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		c.put(core.Job{
			ID: "first", Handler: "work", Schedule: core.Every(time.Second),
			OnSuccess: []string{"good", "asleep"}, OnFailure: []string{"bad", "missing"}, OnEnd: []string{"any"},
		})
		time.Sleep(30 * time.Second)
		if err := c.client().Pause(t.Context(), "first", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		n := c.job("first").Counts
		want := map[string]uint64{"good": n.Succeeded, "bad": n.Failed, "any": n.Fires, "asleep": 0}
		if n.Fires < 28 || n.Failed < 9 {
			t.Errorf("first: %+v", n)
		}
		for id, want := range want {
			runs := c.runsByUpstream(id)
			if uint64(len(runs)) != want || uint64(len(c.ran(id))) != want {
				t.Errorf("%s: %d runs after %d runs, not %d", id, len(c.ran(id)), len(runs), want)
			}
		}
		c.stopAll()
	})
}

// Pods are killed at arbitrary moments, including between an upstream outcome and its downstream
// run.
func TestDownstreamRunsSurviveDeadPods(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(core.Options{Name: "stays"}, nil)
		time.Sleep(2 * time.Second)
		c.put(downstreamJob("second"), downstreamJob("third"))
		c.put(core.Job{ID: "second", Handler: "work", Schedule: downstreamJob("").Schedule, OnEnd: []string{"third"}, Keep: 200})
		c.put(core.Job{ID: "first", Handler: "work", Schedule: core.Every(500 * time.Millisecond), OnEnd: []string{"second"}, Keep: 200})
		for i := range 20 {
			p := c.start(core.Options{Name: fmt.Sprint("dies-", i)}, nil)
			time.Sleep(2500*time.Millisecond + time.Duration(i)*17*time.Millisecond)
			p.kill()
		}
		if err := c.client().Pause(t.Context(), "first", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		first, second, third := c.job("first").Counts, c.job("second").Counts, c.job("third").Counts
		if ran := first.Succeeded + first.Lost; ran < 70 || second.Fires != ran || third.Fires != second.Succeeded+second.Lost {
			t.Errorf("first %+v\nsecond %+v\nthird %+v", first, second, third)
		}
		c.stopAll()
	})
}

func TestDownstreamCycleEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(core.Options{Name: "pod"}, nil)
		time.Sleep(2 * time.Second)
		a, b := downstreamJob("a"), downstreamJob("b")
		a.OnSuccess, b.OnSuccess = []string{"b"}, []string{"a"}
		c.put(a, b)
		if _, err := c.client().RunNow(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := len(c.ran("")); n != 21 {
			t.Errorf("%d runs, not the first and 20 more", n)
		}
		if n := c.job("a").Counts.SkippedOverlap + c.job("b").Counts.SkippedOverlap; n != 1 {
			t.Errorf("%d fire times say why it ended", n)
		}
		c.stopAll()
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
		c := newCluster(t)
		store := &failoverStore{Store: c.store.Connect()}
		c.startWith(store, core.Options{Name: "pod"}, func(context.Context, core.Run) error {
			store.ran.Store(true)
			return nil
		})
		c.put(downstreamJob("second"), core.Job{ID: "first", Handler: "work", Schedule: core.At(time.Now().Add(3 * time.Second)), OnEnd: []string{"second"}})
		time.Sleep(3500 * time.Millisecond)
		if first, second := c.job("first").Counts, c.job("second").Counts; first.Succeeded != 1 || second.Fires != 0 {
			t.Errorf("just after the fail-over: first %+v, second %+v", first, second)
		}
		time.Sleep(time.Minute)
		c.stopAll()
		if n := len(c.ran("second")); n != 1 {
			t.Errorf("the downstream job ran %d times, want once", n)
		}
	})
}
