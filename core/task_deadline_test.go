package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// expectFailures checks that exactly the given tasks have failed, all with the same outcome.
func expectFailures(c *clustertest.Cluster, kind core.OutcomeKind, ids ...string) {
	c.T.Helper()
	var got []string
	for _, task := range c.FailedTasks() {
		got = append(got, task.ID)
		if last := task.Recent[0]; last.Kind != kind || !strings.Contains(last.Reason+last.Error, "deadline") {
			c.T.Errorf("%s ended with %+v", task.ID, last)
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(ids))) {
		c.T.Errorf("%d tasks have failed, want %d", len(got), len(ids))
	}
}

func TestDeadlineEndsWaitingTasksWhileAllWorkersAreBusy(t *testing.T) {
	t.Parallel()
	cases := map[string]core.Task{
		"plain":      {},
		"in a group": {Group: "g"},
		"ordered":    {Group: "g", Ordered: true},
		"unserved":   {Handler: "renamed"},
	}
	for name, task := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				c.EnqueueSlow(1, time.Minute, core.Task{Priority: 1})
				c.Start(core.Options{Concurrency: 1}, clustertest.TakesAsNamed)
				task.Deadline = time.Now().Add(5 * time.Second)
				ids := c.EnqueueSeries(600, task)
				time.Sleep(4 * time.Second)
				expectFailures(c, core.TimedOut)
				time.Sleep(12 * time.Second)
				expectFailures(c, core.TimedOut, ids...)
				time.Sleep(time.Minute)
				if n := len(c.Ran("")); n != 1 {
					t.Errorf("%d expired tasks have started", n-1)
				}
			})
		})
	}
}

func TestDeadlineEndsATaskThatWaitsForARateLimitOrIsPaused(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		deadline := time.Now().Add(20 * time.Second)
		limited := c.EnqueueSeries(4, core.Task{Group: "g", GroupRate: core.Rate{Starts: 1, Per: time.Hour}, Deadline: deadline})
		paused := c.Enqueue(core.Task{At: time.Now().Add(time.Second), Deadline: deadline}).Job
		c.Must(c.Client().Pause(t.Context(), paused, "", time.Time{}))
		time.Sleep(45 * time.Second)
		c.ExpectStarts(limited[0])
		expectFailures(c, core.TimedOut, append(limited[1:], paused)...)

		if _, err := c.Client().RetryTask(t.Context(), paused); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("a retry after the deadline returned %v", err)
		}
	})
}

func TestDeadlineEndsAttempts(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		work     core.Handler
		attempts int
		kind     core.OutcomeKind
	}{
		"running": {func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			return context.Cause(ctx)
		}, 1, core.TimedOut},
		"retrying": {func(context.Context, core.Run) error { return errors.New("failed") }, 2, core.Failed},
		"snoozed":  {func(context.Context, core.Run) error { return core.Snooze(6 * time.Second) }, 3, core.TimedOut},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithPods(t, 2, tc.work, func(t *testing.T, c *clustertest.Cluster) {
				id := c.Enqueue(core.Task{Deadline: time.Now().Add(15 * time.Second)}).Job
				time.Sleep(16 * time.Second)
				expectFailures(c, tc.kind, id)
				time.Sleep(time.Minute)
				if n := len(c.Ran(id)); n != tc.attempts {
					t.Errorf("got %d attempts, want %d", n, tc.attempts)
				}
			})
		})
	}
}

func TestWaitTaskReturnsEveryKindOfOutcome(t *testing.T) {
	t.Parallel()
	failsOnRequest := func(ctx context.Context, run core.Run) error {
		ctxtime.Sleep(ctx, 3*time.Second)
		if strings.HasSuffix(run.Job, "fails") {
			return core.Permanent(errors.New("no such user"))
		}
		return ctx.Err()
	}
	clustertest.WithPods(t, 1, failsOnRequest, func(t *testing.T, c *clustertest.Cluster) {
		soon := time.Now().Add(2 * time.Second)
		cases := []struct {
			task  core.Task
			kind  core.OutcomeKind
			error string
		}{
			{core.Task{ID: "succeeds"}, core.Succeeded, ""},
			{core.Task{ID: "discarded", Discard: true}, core.Succeeded, ""},
			{core.Task{ID: "fails"}, core.Failed, "no such user"},
			{core.Task{ID: "cancelled-running"}, core.Cancelled, ""},
			{core.Task{ID: "cancelled-waiting", At: soon}, core.Cancelled, ""},
			{core.Task{ID: "expires", Queue: "unserved", Deadline: soon}, core.TimedOut, "deadline"},
		}
		var waits sync.WaitGroup
		for _, tc := range cases {
			id := c.Enqueue(tc.task).Job
			waits.Go(func() {
				got, err := c.Client().WaitTask(t.Context(), id)
				if err != nil || got.Kind != tc.kind || got.Job != id || !strings.Contains(got.Error, tc.error) {
					t.Errorf("%s: got %+v, %v", id, got, err)
				}
			})
		}
		time.Sleep(time.Second)
		c.Must(c.Client().CancelTask(t.Context(), "work~cancelled-running"))
		c.Must(c.Client().CancelTask(t.Context(), "work~cancelled-waiting"))
		waits.Wait()

		if _, err := c.Client().WaitTask(t.Context(), "work~missing"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("a missing task: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Client().WaitTask(ctx, c.Enqueue(core.Task{}).Job); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an ended context: %v", err)
		}
	})
}

func TestWaitTaskOutlastsTheRemovalOfACancelledTask(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{At: time.Now().Add(time.Hour)}).Job
		time.Sleep(11 * time.Minute)
		time.AfterFunc(time.Second, func() { c.Must(c.Client().CancelTask(t.Context(), id)) })
		if got, err := c.Client().WaitTask(t.Context(), id); err != nil || got.Kind != core.Cancelled || hasRecord(c, id) {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
