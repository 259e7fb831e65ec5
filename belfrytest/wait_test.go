package belfrytest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

func greeting(after time.Duration) core.Task {
	return core.Task{Handler: "greet", Payload: core.JSON("ann"), At: time.Now().Add(after)}
}

// requireWait checks that WaitTask returns an outcome of the given kind, soon after the given time.
func requireWait(t *testing.T, s *core.Scheduler, id string, kind core.OutcomeKind, after time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), after+5*time.Second)
	defer cancel()
	began := time.Now()
	outcome, err := s.WaitTask(ctx, id)
	if took := time.Since(began); err != nil || outcome.Kind != kind || took < after {
		t.Errorf("got %v and the error %v after %v, want %v after %v", outcome.Kind, err, took, kind, after)
	}
}

func TestWaitTaskRunsTheTask(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		for _, after := range []time.Duration{0, 0, 30 * day, 0} {
			requireWait(t, c.Scheduler, enqueue(t, c, greeting(after)), core.Succeeded, after)
		}
		requireKinds(t, c.TaskOutcomes("greet"), 4, core.Succeeded)

		failing := core.Task{Handler: "fail", Queue: "mail", Retry: core.Retry{Max: 1, Delay: time.Second}}
		requireWait(t, c.Scheduler, enqueue(t, c, failing), core.Failed, time.Second/2)
		slow := core.Task{Handler: "sleep", Timeout: time.Minute, AtMostOnce: true}
		requireWait(t, c.Scheduler, enqueue(t, c, slow), core.TimedOut, time.Minute)
	})
}

// A program usually keeps the scheduler that it has registered its handlers with.
func TestWaitTaskOnTheProgramsScheduler(t *testing.T) {
	t.Parallel()
	var program *core.Scheduler
	register := func(s *core.Scheduler) {
		program = s
		work(s)
		s.Handle("parent", func(ctx context.Context, _ core.Run) error {
			child, err := s.Enqueue(ctx, core.Task{Handler: "greet", Payload: core.JSON("ann"), Queue: "mail"})
			if err == nil {
				_, err = s.WaitTask(ctx, child.Job)
			}
			return err
		})
	}
	belfrytest.Run(t, register, func(t *testing.T, c *belfrytest.Cluster) {
		requireWait(t, program, enqueue(t, c, core.Task{Handler: "parent"}), core.Succeeded, 0)
		c.Advance(day)
		requireWait(t, program, enqueue(t, c, greeting(0)), core.Succeeded, 0)
	})
}

func TestWaitTaskInOtherGoroutines(t *testing.T) {
	t.Parallel()
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		early, cancelled, late := enqueue(t, c, greeting(time.Hour)), enqueue(t, c, greeting(3*day)), enqueue(t, c, greeting(9*day))
		go requireWait(t, c.Scheduler, early, core.Succeeded, time.Hour)
		go requireWait(t, c.Scheduler, cancelled, core.Cancelled, day)
		go func() {
			if _, err := c.Scheduler.WaitTask(t.Context(), late); !errors.Is(err, context.Canceled) {
				t.Errorf("a wait that outlives the test returned %v", err)
			}
		}()

		end := time.Now().Add(day)
		c.AdvanceTo(end)
		if !time.Now().Equal(end) {
			t.Errorf("the clock is at %v, want %v", time.Now(), end)
		}
		must(t, c.Scheduler.CancelTask(t.Context(), cancelled))
		c.Advance(time.Minute)
	})
}

func TestWaitTaskForATaskThatCannotRun(t *testing.T) {
	t.Parallel()
	requireError := func(t *testing.T, c *belfrytest.Cluster, task core.Task, want string) {
		t.Helper()
		if _, err := c.Scheduler.WaitTask(t.Context(), enqueue(t, c, task)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		requireError(t, c, core.Task{Handler: "unknown"}, "register its handler")
	})
	belfrytest.RunWithOptions(t, &core.Options{Queues: []string{"mail"}}, work, func(t *testing.T, c *belfrytest.Cluster) {
		requireError(t, c, greeting(0), "add the queue to Options.Queues")
	})
	belfrytest.Run(t, work, func(t *testing.T, c *belfrytest.Cluster) {
		must(t, admin.New(c.Scheduler).Hold(t.Context(), admintype.Hold{Reason: "maintenance"}))
		expiring := greeting(0)
		expiring.Deadline = time.Now().Add(day)
		requireWait(t, c.Scheduler, enqueue(t, c, expiring), core.TimedOut, day)
		requireError(t, c, greeting(0), "within a year")
	})
}
