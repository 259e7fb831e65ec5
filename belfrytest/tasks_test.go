package belfrytest_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
)

func enqueue(t *testing.T, c *belfrytest.Cluster, task core.Task) string {
	t.Helper()
	e, err := c.Scheduler.Enqueue(t.Context(), task)
	must(t, err)
	return e.Job
}

// TestTasksFromHandlers runs a chain of reminders over several days. Each reminder enqueues the
// next reminder, and an immediate task in a queue that the test has not used.
func TestTasksFromHandlers(t *testing.T) {
	t.Parallel()
	const remind core.Kind[int] = "remind"
	startup := func(s *core.Scheduler) {
		work(s)
		remind.Handle(s, func(ctx context.Context, _ core.Run, left int) error {
			_, err := s.Enqueue(ctx, core.Task{Handler: "greet", Payload: core.JSON("ann"), Queue: "mail"})
			if err == nil && left > 1 {
				_, err = remind.Enqueue(ctx, s, left-1, core.Task{At: time.Now().Add(2 * day)})
			}
			return err
		})
		if _, err := remind.Enqueue(context.Background(), s, 4, core.Task{ID: "first", At: time.Now().Add(time.Hour)}); err != nil {
			t.Error(err)
		}
	}
	belfrytest.Run(t, startup, func(t *testing.T, c *belfrytest.Cluster) {
		if due := c.Scheduled(day); len(due) != 1 || due[0].Job != remind.TaskID("first") {
			t.Errorf("scheduled: %v", due)
		}
		c.Advance(time.Hour + 2*time.Second)
		requireKinds(t, c.TaskOutcomes("greet"), 1, core.Succeeded)
		c.Advance(30 * day)
		requireKinds(t, c.TaskOutcomes("remind"), 4, core.Succeeded)
		requireKinds(t, c.TaskOutcomes("greet"), 4, core.Succeeded)
		requireKinds(t, c.Outcomes(remind.TaskID("first")), 1, core.Succeeded)
	})
}

func TestTasksExpire(t *testing.T) {
	t.Parallel()
	for handler, kind := range map[string]core.OutcomeKind{"greet": core.Succeeded, "fail": core.Failed} {
		belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
			task := core.Task{Handler: handler, ID: "a", Payload: core.JSON("ann"), AtMostOnce: true, Retention: 10 * day}
			id := enqueue(t, c, task)
			c.Advance(10*day - time.Minute)
			requireStored(t, c, id, true)
			enqueue(t, c, task) // a duplicate
			c.Advance(3 * time.Minute)
			requireStored(t, c, id, false)
			requireKinds(t, c.Outcomes(id), 1, kind)
			enqueue(t, c, task)
			c.Advance(time.Second)
			requireKinds(t, c.Outcomes(id), 2, kind)
		})
	}
}

func TestSnoozeAndCheckpoint(t *testing.T) {
	t.Parallel()
	startup := func(s *core.Scheduler) {
		s.Handle("poll", func(ctx context.Context, run core.Run) error {
			polls := 0
			if run.Checkpoint.Len() > 0 {
				if err := run.Checkpoint.Decode(&polls); err != nil {
					return err
				}
			}
			if polls == 3 {
				return nil
			}
			if err := run.SaveCheckpoint(ctx, core.JSON(polls+1)); err != nil {
				return err
			}
			return core.Snooze(day)
		})
	}
	belfrytest.Run(t, startup, func(t *testing.T, c *belfrytest.Cluster) {
		id := enqueue(t, c, core.Task{Handler: "poll", Retry: core.Retry{Max: -1}})
		c.Advance(3*day - time.Minute)
		requireKinds(t, c.Outcomes(id), 0, core.Succeeded)
		c.Advance(2 * time.Minute)
		requireKinds(t, c.Outcomes(id), 1, core.Succeeded)
	})
}

// TestGroupRate drains a long line of tasks that wait for their group's rate limit.
func TestGroupRate(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		const tasks, starts, per = 600, 250, 3 * time.Minute
		for range tasks {
			enqueue(t, c, core.Task{Handler: "greet", Payload: core.JSON("ann"), Group: "api", GroupRate: core.Rate{Starts: starts, Per: per}})
		}
		c.Advance(day)
		ran := c.TaskOutcomes("greet")
		requireKinds(t, ran, tasks, core.Succeeded)
		for i := range tasks - starts {
			if gap := ran[i+starts].Started.Sub(ran[i].Started); gap < per {
				t.Fatalf("%d tasks started within %v", starts+1, gap)
			}
		}
	})
}
