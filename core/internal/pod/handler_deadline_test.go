package pod_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestHandlersContextHasTheEarlierDeadline(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ timeout, deadline, want time.Duration }{
		"none":           {},
		"timeout":        {timeout: 3 * time.Second, want: 3 * time.Second},
		"deadline":       {deadline: 4 * time.Second, want: 4 * time.Second},
		"timeout first":  {timeout: 3 * time.Second, deadline: time.Hour, want: 3 * time.Second},
		"deadline first": {timeout: time.Hour, deadline: 4 * time.Second, want: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got time.Duration
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				handler := func(ctx context.Context, _ core.Run) error {
					deadline, ok := ctx.Deadline()
					if !ok {
						return nil
					}
					got = time.Until(deadline)
					time.Sleep(got)
					if !errors.Is(context.Cause(ctx), core.ErrTimeout) || !errors.Is(ctx.Err(), context.Canceled) {
						t.Errorf("at the deadline, the error is %v and the cause is %v", ctx.Err(), context.Cause(ctx))
					}
					return nil
				}
				c.Start(core.Options{}, handler)
				time.Sleep(2 * time.Second)
				task := core.Task{Timeout: test.timeout}
				if test.deadline != 0 {
					task.Deadline = time.Now().Add(test.deadline)
				}
				_, err := c.Client().WaitTask(t.Context(), c.Enqueue(task).Job)
				c.Must(err)
				if got.Round(time.Second) != test.want {
					t.Errorf("the deadline is in %v, want %v", got, test.want)
				}
			})
		})
	}
}

func TestSocketDeadlineCountsAsATimeout(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		read := func(ctx context.Context, _ core.Run) error {
			deadline, _ := ctx.Deadline()
			time.Sleep(time.Until(deadline))
			return os.ErrDeadlineExceeded
		}
		c.Start(core.Options{}, read)
		time.Sleep(2 * time.Second)
		for _, id := range c.EnqueueSeries(20, core.Task{Timeout: time.Second, AtMostOnce: true}) {
			outcome, err := c.Client().WaitTask(t.Context(), id)
			if err != nil || outcome.Kind != core.TimedOut {
				t.Fatalf("the outcome is %v (%v)", outcome.Kind, err)
			}
		}
	})
}
