package belfrytest

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func handleSlowly(s *core.Scheduler) {
	s.Handle("work", func(context.Context, core.Run) error {
		<-time.After(10 * time.Second) // simulated time
		return nil
	})
}

func (c *Cluster) enqueueIn(queue string) {
	c.t.Helper()
	if _, err := c.Scheduler.Enqueue(c.t.Context(), core.Task{Handler: "work", Queue: queue}); err != nil {
		c.t.Fatal(err)
	}
}

func TestOptionsReachThePods(t *testing.T) {
	t.Parallel()
	var enqueued, wrapped, ended atomic.Int64
	opts := &core.Options{
		Queues:      []string{"mail", "reports"},
		QueueLimits: map[string]int{"reports": 1},
		Middleware: []core.Middleware{func(next core.Handler) core.Handler {
			return func(ctx context.Context, run core.Run) error {
				wrapped.Add(1)
				return next(ctx, run)
			}
		}},
		OnEnqueue: func(context.Context, []core.Task) func([]core.EnqueueResult) {
			enqueued.Add(1)
			return nil
		},
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				ended.Add(1)
			}
		},
	}
	RunWithOptions(t, opts, handleSlowly, func(t *testing.T, c *Cluster) {
		for range 5 {
			c.enqueueIn("reports")
		}
		c.Advance(3 * time.Second)
		c.enqueueIn("mail")
		c.Advance(3 * time.Second)
		if got := wrapped.Load(); got != pods+1 {
			t.Errorf("%d tasks have started, want one report on each pod and the mail", got)
		}
		c.Advance(time.Minute)
		if outcomes := len(c.TaskOutcomes("work")); outcomes != 6 || enqueued.Load() != 6 || ended.Load() != 6 {
			t.Errorf("got %d outcomes, %d calls of OnEnqueue and %d events, want 6 of each", outcomes, enqueued.Load(), ended.Load())
		}
	})
}

func TestOptionsWithoutQueuesServeEveryQueue(t *testing.T) {
	t.Parallel()
	RunWithOptions(t, &core.Options{QueueLimits: map[string]int{core.DefaultQueue: 1}}, handleSlowly, func(t *testing.T, c *Cluster) {
		for _, queue := range []string{core.DefaultQueue, "mail"} {
			c.enqueueIn(queue)
			c.Advance(15 * time.Second)
		}
		if got := c.TaskOutcomes("work"); len(got) != 2 {
			t.Errorf("the outcomes are %+v", got)
		}
	})
}

func TestUnlistedQueueIsReported(t *testing.T) {
	t.Parallel()
	for _, queue := range []string{core.DefaultQueue, "reports"} {
		RunWithOptions(t, &core.Options{Queues: []string{"mail"}}, handleSlowly, func(t *testing.T, c *Cluster) {
			c.enqueueIn(queue)
			if err := c.unlistedQueue(); err == nil || !strings.Contains(err.Error(), `the queue "`+queue+`"`) {
				t.Errorf("got %v, want an error about the queue %s", err, queue)
			}
		})
	}
}
