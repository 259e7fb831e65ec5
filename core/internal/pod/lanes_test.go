package pod_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// tasksTake returns a handler that needs d for a task and no time for a job.
func tasksTake(d time.Duration) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		if strings.Contains(run.Job, "~") {
			ctxtime.Sleep(ctx, d)
		}
		return ctx.Err()
	}
}

func TestReservedWorkersRunJobsBesideLongTasks(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(10, core.Task{})
		c.Start(core.Options{Concurrency: 3, ReservedWorkers: 1, Drain: -1}, tasksTake(time.Hour))
		c.Put(clustertest.Jobs(1, false)...)
		time.Sleep(10500 * time.Millisecond)
		if ticks, all := len(c.Ran("job-0")), len(c.Ran("")); ticks != 10 || all != 12 {
			t.Errorf("%d fire times and %d tasks started, want 10 and 2", ticks, all-ticks)
		}
	})
}

// TestJobsOfEveryKindGetTheNextWorker uses tasks that outlast the reservation of a group slot.
func TestJobsOfEveryKindGetTheNextWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(50, core.Task{Priority: 100})
		c.Start(core.Options{Concurrency: 1, Drain: -1}, tasksTake(1700*time.Millisecond))
		every := core.Every(10 * time.Second)
		all := []core.Job{
			{ID: "early", Handler: "work", Schedule: every},
			{ID: "exact", Handler: "work", Schedule: every, Claim: core.ClaimAt},
			{ID: "grouped", Handler: "work", Schedule: every, Group: "db"},
			{ID: "everywhere", Handler: "work", Schedule: every, EveryPod: "all"},
		}
		c.Put(all...)
		time.Sleep(45 * time.Second)
		for _, job := range all {
			runs := c.Ran(job.ID)
			if len(runs) != 4 || slices.ContainsFunc(runs, func(r clustertest.Execution) bool { return r.At.Sub(r.Fire) > 1800*time.Millisecond }) {
				t.Errorf("%s ran %d of 4 fire times, or waited for more than one task", job.ID, len(runs))
			}
		}
	})
}

func TestJobGetsTheNextSlotOfItsGroup(t *testing.T) {
	for _, rate := range []core.Rate{{}, {Starts: 1, Per: 200 * time.Millisecond}} {
		clustertest.WithPods(t, 2, tasksTake(100*time.Millisecond), func(t *testing.T, c *clustertest.Cluster) {
			c.EnqueueSeries(200, core.Task{Group: "db", GroupRate: rate, Priority: 100})
			c.Must(c.Client().Put(t.Context(), core.Job{ID: "tick", Handler: "work", Schedule: core.Every(time.Second), Group: "db", GroupRate: rate}))
			time.Sleep(11 * time.Second)
			if jobs, all := len(c.Ran("tick")), len(c.Ran("")); jobs < 10 || all < 40 {
				t.Errorf("rate %v: the job had %d of %d runs, want at least 10 of 40", rate, jobs, all)
			}
		})
	}
}

func TestOverlappingRunsGetTheNextWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(200, core.Task{})
		c.Start(core.Options{Concurrency: 5, Drain: -1}, func(ctx context.Context, run core.Run) error {
			if run.Job == "long" {
				<-ctx.Done()
			}
			return tasksTake(1700*time.Millisecond)(ctx, run)
		})
		c.Put(core.Job{ID: "long", Handler: "work", Schedule: core.Every(10 * time.Second), Overlap: core.OverlapAllow})
		time.Sleep(42 * time.Second)
		if n := len(c.Ran("long")); n != 4 {
			t.Errorf("%d of 4 fire times have started", n)
		}
	})
}

func TestNotifierNeedsNoWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(2, core.Task{})
		c.Put(core.Job{ID: "belfry:notify", Schedule: core.Every(time.Second)})
		s, err := core.New(c.Store.Connect(), &core.Options{Concurrency: 1, Drain: -1, OnEvent: c.Note})
		c.Must(err)
		var checks atomic.Int64
		s.Handle("work", tasksTake(time.Hour))
		s.Handle("belfry:notify", func(context.Context, core.Run) error { checks.Add(1); return nil })
		ctx, cancel := context.WithTimeout(t.Context(), 10500*time.Millisecond)
		defer cancel()
		if err := s.Run(ctx); !errors.Is(err, core.ErrDrained) || checks.Load() != 10 {
			t.Errorf("%d of 10 checks ran beside the task, and Run returned %v", checks.Load(), err)
		}
	})
}

// The deliveries outnumber their limit tenfold, and each fails once.
func TestDeliveriesOfNotificationsNeedNoWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const workers, deliveries = 3, 30
		backlog := c.EnqueueSlow(2*workers, time.Hour, core.Task{})
		c.Start(core.Options{Concurrency: workers, Drain: -1}, func(ctx context.Context, run core.Run) error {
			if err := clustertest.TakesAsNamed(ctx, run); err != nil || run.Attempt > 1 {
				return err
			}
			return errors.New("the pager is down")
		})
		time.Sleep(2 * time.Second)

		var ids []string
		at := core.At(time.Now().Add(time.Second))
		for i := range deliveries {
			ids = append(ids, "belfry:notify:work:"+strconv.Itoa(i)+"-1s")
			c.Put(core.Job{ID: ids[i], Handler: "work", Schedule: at, Retry: core.Retry{Max: 1, Delay: time.Millisecond}})
		}
		c.Put(core.Job{ID: "belfry:notify:recurring", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(1500 * time.Millisecond)
		for want := workers; want <= 2*deliveries; want += workers {
			if n := countStarts(c, ids...); n != want {
				t.Fatalf("%d attempts have started, want %d", n, want)
			}
			time.Sleep(time.Second)
		}
		if n := len(c.Ran("")) - countStarts(c, ids...); n != workers || countStarts(c, backlog...) != workers {
			t.Errorf("%d other runs have started, want only %d tasks", n, workers)
		}
	})
}

func TestPrioritySpansTheBacklog(t *testing.T) {
	for group, workers := range map[string]int{"": 1, "serial": 8} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			c.EnqueueSeries(100, core.Task{Handler: "retired", Priority: 5})
			c.EnqueueSeries(100, core.Task{Handler: "retired", Priority: -1, Group: group})
			c.EnqueueSeries(100, core.Task{Priority: -1, Group: group})
			high := c.EnqueueSeries(50, core.Task{Priority: 5, Group: group})
			c.Start(core.Options{Concurrency: workers}, tasksTake(10*time.Millisecond))
			time.Sleep(5 * time.Second)
			runs := c.Ran("")
			// Both lanes of an idle group request its slot at once, so one low priority can go first.
			if len(runs) != 150 || slices.ContainsFunc(runs[51:], func(r clustertest.Execution) bool { return slices.Contains(high, r.Job) }) {
				t.Errorf("group %q: %d of 150 tasks ran, or a high priority started late", group, len(runs))
			}
		})
	}
}

func TestIdlePodTakesTheTasksOfABusyPod(t *testing.T) {
	for _, task := range []core.Task{{}, {Group: "a", GroupLimit: 200}, {Group: "b", GroupLimit: 200}} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			c.Start(core.Options{Concurrency: 1, Drain: -1}, tasksTake(time.Hour))
			c.Start(core.Options{Concurrency: 99, Drain: -1}, tasksTake(time.Hour))
			time.Sleep(20 * time.Second)
			c.EnqueueSeries(101, task)
			time.Sleep(3 * time.Second)
			if n := len(c.Ran("")); n != 100 {
				t.Errorf("group %q: %d of 100 workers are busy", task.Group, n)
			}
			c.CheckOnce()
		})
	}
}

func TestOrderedTasksWaitForRetriesAndCrashes(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ids := c.EnqueueSeries(40, core.Task{Group: "hooks", Ordered: true, Retry: core.Retry{Delay: 20 * time.Second}})
		work := func(ctx context.Context, run core.Run) error {
			switch {
			case run.Job == ids[0] && run.Attempt == 1:
				return errors.New("refused")
			case run.Job == ids[1] && run.Attempt == 1:
				<-ctx.Done()
			case run.Job == ids[2]:
				return core.Snooze(time.Hour)
			}
			return ctx.Err()
		}
		first := c.Start(core.Options{}, work)
		time.Sleep(25 * time.Second)
		c.Start(core.Options{}, work)
		first.Kill()
		time.Sleep(25 * time.Second)
		blocked := []string{ids[0], ids[0], ids[1], ids[1], ids[2]}
		c.ExpectStarts(blocked...)

		c.Must(c.Client().CancelTask(t.Context(), ids[2]))
		time.Sleep(time.Second)
		c.ExpectStarts(append(blocked, ids[3:]...)...)
	})
}

func TestPausedOrderedTaskKeepsItsPlace(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ids := c.EnqueueSeries(4, core.Task{Group: "hooks", Ordered: true})
		c.Must(c.Client().Pause(t.Context(), ids[1], "", time.Now().Add(5*time.Second)))
		c.Must(c.Client().Pause(t.Context(), ids[2], "", time.Time{}))
		c.Start(core.Options{}, nil)
		time.Sleep(10 * time.Second)
		c.ExpectStarts(ids[:2]...)
		c.Must(c.Client().Resume(t.Context(), ids[2]))
		time.Sleep(time.Second)
		c.ExpectStarts(ids...)
	})
}

func TestGroupKeepsItsOrderAcrossPodsWithDifferentHandlers(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		handlers := []string{"a", "b"}
		for _, handler := range handlers {
			s, err := core.New(c.Store.Connect(), &core.Options{OnEvent: c.Note})
			c.Must(err)
			s.Handle(handler, func(_ context.Context, run core.Run) error {
				c.Mu.Lock()
				defer c.Mu.Unlock()
				c.Runs = append(c.Runs, clustertest.Execution{Run: run})
				return nil
			})
			c.Running.Go(func() { _ = s.Run(ctx) })
		}
		time.Sleep(2 * time.Second)
		var ids []string
		client := c.Client()
		for i := range 40 {
			got, err := client.Enqueue(ctx, core.Task{Handler: handlers[i%2], Group: "g"})
			c.Must(err)
			ids = append(ids, got.Job)
		}
		<-ctx.Done()
		c.ExpectStarts(ids...)
	})
}

func TestRelease_MoreGroupsThanAPodTracks(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const groups = 25_000
		for i := range groups {
			c.EnqueueSeries(2, core.Task{Group: strconv.Itoa(i), GroupRate: core.Rate{Starts: 1, Per: 100 * time.Second}})
		}
		c.Start(core.Options{}, nil)
		time.Sleep(95 * time.Second)
		first := len(c.Ran(""))
		time.Sleep(2 * time.Minute)
		if all := len(c.Ran("")); first != groups || all != 2*groups {
			t.Errorf("%d and then %d tasks ran, want %d and %d", first, all, groups, 2*groups)
		}
	})
}

// TestGroupKeepsItsOrderAfterDowntime covers tasks in their lane on both sides of the wrap of the
// positions, and tasks that became due outside their lane.
func TestGroupKeepsItsOrderAfterDowntime(t *testing.T) {
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		wrap := time.UnixMilli((time.Now().UnixMilli()>>32 + 1) << 32)
		time.Sleep(time.Until(wrap) - 5*time.Minute)
		var ids []string
		for i := range 60 {
			ids = append(ids, c.EnqueueSeries(1, core.Task{Group: "g", At: time.Now().Add(time.Duration(i) * 30 * time.Second)})...)
		}
		time.Sleep(time.Hour)
		c.Start(core.Options{}, nil)
		c.Start(core.Options{}, nil)
		time.Sleep(10 * time.Second)
		c.ExpectStarts(ids...)
	})
}

func TestTasksOlderThanACycleStillRun(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for range 55 {
			c.EnqueueSeries(20, core.Task{})
			c.EnqueueSeries(20, core.Task{Group: "g"})
			time.Sleep(24 * time.Hour)
		}
		c.Start(core.Options{}, nil)
		time.Sleep(30 * time.Second)
		if n := len(c.Ran("")); n != 2200 {
			t.Errorf("%d of 2200 tasks ran", n)
		}
	})
}

// groupsInOneLine returns two groups whose lanes share a line.
func groupsInOneLine() (slow, fast string) {
	names := map[lane.Line]string{}
	for i := 0; slow == ""; i++ {
		id := lane.ID{Queue: core.DefaultQueue, Group: strconv.Itoa(i)}
		slow, fast = names[id.Line()], id.Group
		names[id.Line()] = id.Group
	}
	return slow, fast
}

func TestGroupsInOneLineDoNotBlockEachOther(t *testing.T) {
	slow, fast := groupsInOneLine()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		limited := c.EnqueueSeries(600, core.Task{Group: slow, GroupRate: core.Rate{Starts: 1, Per: time.Hour}})
		time.Sleep(time.Second)
		hidden := c.EnqueueSeries(20, core.Task{Group: fast, At: time.Now().Add(time.Second)})
		c.Start(core.Options{}, nil)
		time.Sleep(5 * time.Second)
		c.ExpectStarts(append(limited[:1], hidden...)...)
	})
}

func TestGroupsSleepUntilTheirRateWindowOpens(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 200 {
			c.EnqueueSeries(2, core.Task{Group: strconv.Itoa(i), GroupRate: core.Rate{Starts: 1, Per: 30 * time.Second}})
		}
		store, reads := countReads(c.Store.Connect())
		c.StartWith(store, core.Options{Concurrency: 8}, nil)
		time.Sleep(5 * time.Second)
		reads.keys.Store(0)
		reads.dues.Store(0)
		reads.entries.Store(0)
		time.Sleep(20 * time.Second)
		survey, err := admin.New(c.Client()).Survey(t.Context(), admin.SurveyQuery{})
		c.Must(err)
		if rate := (reads.keys.Load() + reads.dues.Load()) / 20; rate > 20 || len(survey.OverdueTasks) > 0 || len(c.Ran("")) != 200 {
			t.Errorf("%d reads a second after %d runs; overdue: %v", rate, len(c.Ran("")), survey.OverdueTasks)
		}
		if rate := reads.entries.Load() / 20; rate > 100 {
			t.Errorf("the pod reads %d entries of the due index a second", rate)
		}

		time.Sleep(7 * time.Second)
		if n := len(c.Ran("")); n != 400 {
			t.Errorf("%d of 400 tasks have run after the window has opened", n)
		}
		time.Sleep(3 * time.Minute)
		if recs, err := c.Store.List(t.Context(), core.ListQuery{Prefix: "group/", Limit: 1}); err != nil || len(recs) > 0 {
			t.Errorf("idle groups still have records: %v, %v", recs, err)
		}
	})
}

func TestFinishedTasksExpireInAQueueWithoutPods(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ids := c.EnqueueSeries(1, core.Task{Queue: "old", Retention: time.Minute})
		old := c.Start(core.Options{Queues: []string{"old"}}, nil)
		c.Start(core.Options{}, nil)
		time.Sleep(time.Second)
		old.Stop()
		time.Sleep(63 * time.Second)
		c.ExpectStarts(ids...)
		if _, err := c.Client().Job(t.Context(), ids[0]); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("the task is still stored: %v", err)
		}
	})
}

func TestDiscardedTaskLeavesOnlyAMarker(t *testing.T) {
	work := func(_ context.Context, run core.Run) error {
		fmt.Fprintln(run.Output(), "secret")
		if run.Job == "work~bad" {
			return core.Permanent(errors.New("refused"))
		}
		return nil
	}
	clustertest.WithPods(t, 2, work, func(t *testing.T, c *clustertest.Cluster) {
		named := core.Task{ID: "order-1", Discard: true, Retention: time.Minute}
		ids := append(c.EnqueueSeries(1, named), c.EnqueueSeries(1, core.Task{Discard: true, Group: "g", Ordered: true})...)
		c.EnqueueSeries(1, core.Task{ID: "bad", Discard: true})
		time.Sleep(50 * time.Second)
		c.EnqueueSeries(1, named)
		for _, id := range ids {
			recs, err := c.Store.Get(t.Context(), core.GetQuery{Keys: []string{"job/" + id}, Spec: true})
			c.Must(err)
			history, err := c.Store.Log(t.Context(), core.LogQuery{Key: "job/" + id, Limit: 1})
			c.Must(err)
			rec, status := recs[0], c.Job(id)
			if len(rec.Key)+len(rec.Spec)+len(rec.State) >= 200 || len(history) > 0 || status.Counts.Succeeded != 1 || status.Handler != "work" {
				t.Errorf("%s has %s %s and the history %v", rec.Key, rec.Spec, rec.State, history)
			}
		}

		time.Sleep(15 * time.Second)
		recs, err := c.Store.List(t.Context(), core.ListQuery{Prefix: "job/", Limit: 5})
		c.Must(err)
		if len(recs) != 1 || len(c.Ran("")) != 3 || c.Job("work~bad").Payload.IsZero() {
			t.Errorf("%d records remain after %d runs, want only the whole failed task after 3", len(recs), len(c.Ran("")))
		}
	})
}

func TestInvalidSharesAndOrdersAreRefused(t *testing.T) {
	c := clustertest.New(t)
	for _, opts := range []core.Options{
		{Concurrency: 4, ReservedWorkers: 4},
		{ReservedWorkers: -1},
		{QueueWeights: map[string]int{"default": 1001}},
		{QueueLimits: map[string]int{"default": 0}},
		{QueueLimits: map[string]int{"other": 1}},
		{QueueMaxWaits: map[string]time.Duration{"default": core.OverdueAfter - 1}},
		{QueueMaxWaits: map[string]time.Duration{"other": time.Minute}},
	} {
		if _, err := core.New(c.Store, &opts); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: got %v", opts, err)
		}
	}
	for _, task := range []core.Task{{Handler: "h", Ordered: true}, {Handler: "h", Ordered: true, Group: "g", GroupLimit: 2}} {
		if _, err := c.Client().Enqueue(t.Context(), task); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: got %v", task, err)
		}
	}
	for _, job := range []core.Job{{ID: "j", Schedule: core.Manual(), Group: "g", Ordered: true}, {ID: "j", Schedule: core.Manual(), Discard: true}} {
		if err := c.Client().Put(t.Context(), job); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%+v: got %v", job, err)
		}
	}
}
