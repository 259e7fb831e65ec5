package core_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// enqueueBatch enqueues n tasks in one batch. The handler defaults to "work".
func enqueueBatch(c *clustertest.Cluster, n int, task func(i int) core.Task) {
	c.T.Helper()
	tasks := make([]core.Task, n)
	for i := range tasks {
		tasks[i] = task(i)
		tasks[i].Handler = cmp.Or(tasks[i].Handler, "work")
	}
	_, err := c.Client().EnqueueAll(c.T.Context(), tasks)
	c.Must(err)
}

func same(task core.Task) func(int) core.Task { return func(int) core.Task { return task } }

func queuesOf(c *clustertest.Cluster, s *core.Scheduler) map[string]core.QueueStatus {
	c.T.Helper()
	list, err := s.Queues(c.T.Context())
	c.Must(err)
	byName := map[string]core.QueueStatus{}
	for _, q := range list {
		byName[q.Name] = q
	}
	return byName
}

func countsByState(q *core.QueueStatus) map[core.TaskState]int {
	return map[core.TaskState]int{
		core.TaskReady: q.Ready, core.TaskWaiting: q.Waiting, core.TaskRunning: q.Running,
		core.TaskScheduled: q.Scheduled, core.TaskRetrying: q.Retrying, core.TaskFailed: q.Failed,
	}
}

// actsAsLabelled fails, succeeds or keeps running according to the label "acts".
func actsAsLabelled(ctx context.Context, run core.Run) error {
	switch run.Labels["acts"] {
	case "fails":
		return errors.New("failed")
	case "succeeds":
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// fillStates starts a pod with three busy workers, and gives the queue "mail" tasks in every state.
// Each count is a multiple of n, apart from the running tasks. It returns the counts.
func fillStates(c *clustertest.Cluster, n int) map[core.TaskState]int {
	fails := map[string]string{"acts": "fails"}
	c.Put(core.Job{ID: "nightly", Handler: "work", Queue: "mail", Schedule: core.Every(24 * time.Hour)})
	c.Start(core.Options{Concurrency: 3, Queues: []string{"mail", "default"}, Drain: -1}, actsAsLabelled)
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Labels: map[string]string{"acts": "succeeds"}}))
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Labels: fails, AtMostOnce: true}))
	enqueueBatch(c, 7, same(core.Task{Labels: fails, AtMostOnce: true}))
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Labels: fails, Retry: core.Retry{Delay: 5 * time.Minute}}))
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Labels: fails, Retry: core.Retry{Delay: time.Hour}}))
	ctxtime.Sleep(c.T.Context(), 30*time.Second)
	enqueueBatch(c, 1, same(core.Task{Queue: "mail", Group: "hooks", Ordered: true}))
	ctxtime.Sleep(c.T.Context(), time.Second)
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Group: "hooks", Ordered: true}))
	enqueueBatch(c, 3*n+2, same(core.Task{Queue: "mail"}))
	ctxtime.Sleep(c.T.Context(), time.Second)
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Handler: "renamed"}))
	enqueueBatch(c, n, same(core.Task{Queue: "mail", Group: "tenant", GroupLimit: 2}))
	enqueueBatch(c, 2*n, same(core.Task{Queue: "mail", At: time.Now().Add(5 * time.Minute)}))
	enqueueBatch(c, n, same(core.Task{Queue: "mail", At: time.Now().Add(5 * time.Hour)}))
	ctxtime.Sleep(c.T.Context(), 20*time.Second)
	return map[core.TaskState]int{
		core.TaskReady: 4 * n, core.TaskWaiting: 2 * n, core.TaskRunning: 3,
		core.TaskScheduled: 3 * n, core.TaskRetrying: 2 * n, core.TaskFailed: n,
	}
}

// Short lines are read whole, and long ones are counted.
func TestHeavy_QueuesCountAndListEachState(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 300} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				want := fillStates(c, n)
				queues := queuesOf(c, c.Client())
				mail := queues["mail"]
				if got := countsByState(&mail); !maps.Equal(got, want) || mail.Margin != 0 || mail.AtLeast {
					t.Errorf("got %+v, want %v", mail, want)
				}
				unserved := []admintype.UnservedTasks{{Handler: "renamed", Tasks: n}}
				if mail.Runnable != 4*n+2 || time.Since(mail.OldestReady) != 21*time.Second || !slices.Equal(mail.Unserved, unserved) {
					t.Errorf("got %+v", mail)
				}
				if other := queues["default"]; other.Failed != 7 || other.Ready != 0 || other.Pods != 1 {
					t.Errorf("got %+v", other)
				}
				for state, count := range want {
					if got := countListed(c, t.Context(), core.TaskFilter{Queue: "mail", State: state}); got != count {
						t.Errorf("%d %s tasks are listed, want %d", got, state, count)
					}
				}
				if got := countListed(c, t.Context(), core.TaskFilter{Handler: "renamed", State: core.TaskReady}); got != n {
					t.Errorf("%d tasks of one handler are listed", got)
				}
			})
		})
	}
}

// countListed returns the number of different tasks on all pages of a list.
func countListed(c *clustertest.Cluster, ctx context.Context, filter core.TaskFilter) int {
	c.T.Helper()
	seen := map[string]bool{}
	for q := (core.TaskQuery{TaskFilter: filter, Limit: 150, Brief: true}); ; {
		tasks, next, err := c.Client().TaskPage(ctx, q)
		c.Must(err)
		for i := range tasks {
			if seen[tasks[i].ID] {
				c.T.Errorf("%s is listed twice", tasks[i].ID)
			}
			seen[tasks[i].ID] = true
		}
		if next == "" {
			return len(seen)
		}
		q.After = next
	}
}

// A readingStore counts the index entries that it returns, and hides the fast count of its store.
type readingStore struct {
	core.Store

	entries *int
}

func (s readingStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	recs, err := s.Store.Due(ctx, q)
	*s.entries += len(recs)
	return recs, err
}

// countWith returns the queues as a client of store sees them.
func countWith(c *clustertest.Cluster, store core.Store) map[string]core.QueueStatus {
	c.T.Helper()
	s, err := core.New(store, nil)
	c.Must(err)
	return queuesOf(c, s)
}

func TestHeavy_QueuesCostDoesNotGrowWithTheBacklog(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var entries [2]int
		for i, total := range []int{600, 6000} {
			enqueueBatch(c, total-600*i, same(core.Task{}))
			counting := struct {
				readingStore
				core.DueCounter
			}{readingStore{c.Store, &entries[i]}, c.Store}
			if got := countWith(c, counting)["default"]; got.Ready != total || got.AtLeast || got.Margin != 0 {
				t.Errorf("got %+v, want %d ready tasks", got, total)
			}
		}
		if entries[0] != entries[1] {
			t.Errorf("the counts read %v entries", entries)
		}

		enqueueBatch(c, 10, same(core.Task{Queue: "small"}))
		got := countWith(c, faultstore.Bare(c.Store))
		if large := got["default"]; large.Ready != 5000 || !large.AtLeast || got["small"].Ready != 10 || got["small"].AtLeast {
			t.Errorf("without a fast count: %+v", got)
		}
	})
}

func TestHeavy_QueuesReportRatesAndTheEndOfABacklog(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSlow(600, time.Second, core.Task{})
		c.Start(core.Options{Concurrency: 5, Drain: -1}, clustertest.TakesAsNamed)
		c.Start(core.Options{Concurrency: 5, Drain: -1}, clustertest.TakesAsNamed)
		for range 80 {
			c.EnqueueSlow(1, time.Second, core.Task{})
			time.Sleep(250 * time.Millisecond)
		}
		got := queuesOf(c, c.Client())["default"]
		left, shrinks := got.DrainTime()
		if math.Abs(got.In-4) > 0.5 || math.Abs(got.Out-10) > 0.5 || !shrinks || (left-80*time.Second).Abs() > 10*time.Second {
			t.Errorf("got %+v, which ends in %v", got, left)
		}

		time.Sleep(time.Minute)
		for range 80 { // these start at once, so only the pods can count them
			c.EnqueueSlow(1, time.Second, core.Task{})
			time.Sleep(250 * time.Millisecond)
		}
		if got := queuesOf(c, c.Client())["default"]; math.Abs(got.In-4) > 0.5 || math.Abs(got.Out-4) > 0.5 {
			t.Errorf("without a backlog: %+v", got)
		}
	})
}

func TestDrainTimeNeedsSteadyStarts(t *testing.T) {
	const none = time.Duration(0)
	for name, tc := range map[string]struct {
		change func(*core.QueueStatus)
		want   time.Duration
	}{
		"only ready tasks":       {func(*core.QueueStatus) {}, time.Minute},
		"a growing backlog":      {func(q *core.QueueStatus) { q.In = 13 }, none},
		"a task in a group":      {func(q *core.QueueStatus) { q.Waiting = 1 }, none},
		"a hold":                 {func(q *core.QueueStatus) { q.Held = true }, none},
		"lower bounds":           {func(q *core.QueueStatus) { q.AtLeast = true }, none},
		"unserved tasks":         {func(q *core.QueueStatus) { q.Unserved = []admintype.UnservedTasks{{Handler: "old", Tasks: 1}} }, none},
		"a rate with bursts":     {func(q *core.QueueStatus) { q.Rate = core.Rate{Starts: 120, Per: time.Minute} }, none},
		"a new, lower rate":      {func(q *core.QueueStatus) { q.Rate = core.Rate{Starts: 7, Per: time.Second} }, 2 * time.Minute},
		"a rate that is not hit": {func(q *core.QueueStatus) { q.Rate = core.Rate{Starts: 100, Per: time.Second} }, time.Minute},
		"no task has ended":      {func(q *core.QueueStatus) { q.Running = 120 }, none},
	} {
		q := core.QueueStatus{Ready: 600, Running: 12, In: 2, Out: 12, Pods: 1}
		tc.change(&q)
		if got, known := q.DrainTime(); got != tc.want || known != (tc.want != none) {
			t.Errorf("%s: got %v, %v; want %v", name, got, known, tc.want)
		}
	}
}

// The fast group accounts for nearly all starts, but the slow group needs eight minutes.
func TestBacklogUnderGroupRatesHasNoDrainTime(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(400, 0, core.Task{Group: "fast", GroupRate: core.Rate{Starts: 10, Per: time.Second}})
		c.EnqueueBacklog(90, 0, core.Task{Group: "slow", GroupRate: core.Rate{Starts: 10, Per: time.Minute}})
		time.Sleep(15 * time.Second)
		q := queuesOf(c, c.Client())["default"]
		if left, known := q.DrainTime(); known || q.Out <= q.In {
			t.Errorf("%+v ends in %v", q, left)
		}
	})
}

// TestRelease_QueuesCountAMillionTasks mixes queues and states in the ranges that need samples.
func TestRelease_QueuesCountAMillionTasks(t *testing.T) {
	const total, groups = 1_000_000, 10_000
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		names := []string{"a", "a", "a", "b", "c"}
		soon := time.Now().Add(5 * time.Minute)
		for range 10 {
			enqueueBatch(c, total/10, func(i int) core.Task {
				task := core.Task{Queue: names[i%len(names)], Group: fmt.Sprint(i % groups), GroupLimit: 2}
				if i/groups < 2 {
					task.At = soon
				}
				return task
			})
		}
		time.Sleep(2 * time.Second)
		queues := queuesOf(c, c.Client())
		for name, share := range map[string]int{"a": 3, "b": 1, "c": 1} {
			got, tasks := queues[name], total/len(names)*share
			t.Logf("%+v", got)
			worst := max(got.Waiting-tasks*4/5, tasks*4/5-got.Waiting, got.Scheduled-tasks/5, tasks/5-got.Scheduled)
			if worst > total/100 || got.Margin == 0 || got.Margin > total*11/1000 {
				t.Errorf("queue %s is off by %d tasks", name, worst)
			}
			if want := float64(2 * groups / len(names) * share); math.Abs(float64(got.Runnable)-want) > want/2 {
				t.Errorf("queue %s has %d runnable tasks, want about %v", name, got.Runnable, want)
			}
		}
	})
}

func TestUnservedTasksAtTheHeadOfAGroupAreCountedApart(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueBatch(c, 50, same(core.Task{Handler: "renamed", Group: "g", GroupLimit: 2}))
		time.Sleep(time.Second)
		enqueueBatch(c, 600, same(core.Task{Group: "g", GroupLimit: 2}))
		c.Start(core.Options{Drain: -1}, actsAsLabelled)
		time.Sleep(3 * time.Second)
		if got := queuesOf(c, c.Client())["default"]; !slices.Equal(got.Unserved, []admintype.UnservedTasks{{Handler: "renamed", Tasks: 50}}) {
			t.Errorf("got %+v", got)
		}
	})
}
