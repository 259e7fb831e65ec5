package core_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// failAsNamed is a handler for tasks that end in the way that their label says.
func failAsNamed(ctx context.Context, run core.Run) error {
	switch run.Labels["end"] {
	case "error":
		return errors.New("failed")
	case "permanent":
		return core.Permanent(errors.New("failed"))
	case "panic":
		panic("failed")
	case "hang":
		return clustertest.UntilCancelled(ctx, run)
	case "snooze":
		return core.Snooze(time.Second)
	case "retry":
		if run.Attempt == 1 {
			return errors.New("failed once")
		}
	}
	return nil
}

func TestOnFailureRunsOnceForEachFinalFailure(t *testing.T) {
	soon := func() time.Time { return time.Now().Add(20 * time.Second) }
	tests := map[string]struct {
		end  string
		task func() core.Task
		want int
	}{
		"success":               {"", func() core.Task { return core.Task{} }, 0},
		"success after a retry": {"retry", func() core.Task { return core.Task{} }, 0},
		"last retry":            {"error", func() core.Task { return core.Task{Retry: core.Retry{Max: 2}} }, 1},
		"permanent error":       {"permanent", func() core.Task { return core.Task{} }, 1},
		"discarded":             {"permanent", func() core.Task { return core.Task{Discard: true} }, 1},
		"ordered":               {"permanent", func() core.Task { return core.Task{Group: "g", Ordered: true} }, 1},
		"panic":                 {"panic", func() core.Task { return core.Task{Retry: core.Retry{Max: 1}} }, 1},
		"timeout":               {"hang", func() core.Task { return core.Task{Timeout: time.Second, Retry: core.Retry{Max: 1}} }, 1},
		"deadline in a run":     {"hang", func() core.Task { return core.Task{Deadline: soon()} }, 1},
		"deadline in a retry":   {"error", func() core.Task { return core.Task{Deadline: soon()} }, 1},
		"deadline in a snooze":  {"snooze", func() core.Task { return core.Task{Deadline: soon()} }, 1},
		"deadline before a run": {"", func() core.Task { return core.Task{Deadline: soon(), Group: "held"} }, 1},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			clustertest.WithPods(t, 2, failAsNamed, func(t *testing.T, c *clustertest.Cluster) {
				c.Put(clustertest.Manual("dead-letter"))
				c.Enqueue(core.Task{Group: "held", Timeout: time.Minute, Retry: core.Retry{Max: core.NoTaskRetries}, Labels: map[string]string{"end": "hang"}})
				passFakeTime(time.Second)
				task := test.task()
				task.Labels = map[string]string{"end": test.end}
				task.OnFailure = []string{"dead-letter"}
				id := c.Enqueue(task).Job
				passFakeTime(10 * time.Minute)

				c.WantRuns("dead-letter", test.want)
				for _, run := range c.Ran("dead-letter") {
					if failed := c.Job(run.After.Job); failed.ID != id || len(failed.Recent) != 1 || failed.Recent[0].Kind == core.Succeeded {
						t.Errorf("the run follows %+v", failed)
					}
				}
			})
		})
	}
}

func TestOnFailureRunsAfterThePodIsLost(t *testing.T) {
	clustertest.WithPods(t, 1, failAsNamed, func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("dead-letter"))
		c.Enqueue(core.Task{AtMostOnce: true, OnFailure: []string{"dead-letter"}, Labels: map[string]string{"end": "hang"}})
		passFakeTime(time.Second)
		c.Pods[0].Kill()
		c.Start(core.Options{}, failAsNamed)
		passFakeTime(time.Minute)
		c.WantRuns("dead-letter", 1)
	})
}

func TestOnFailureMissesNoneOfManyFailures(t *testing.T) {
	const tasks = 1000
	slowDeadLetters := func(ctx context.Context, run core.Run) error {
		bubble.Sleep(50 * time.Millisecond)
		return failAsNamed(ctx, run)
	}
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 3 {
			c.StartWith(clustertest.Network(c.Store.Connect(), 2*time.Millisecond), core.Options{Name: fmt.Sprint("pod-", i)}, slowDeadLetters)
		}
		c.Put(clustertest.Manual("dead-letter"))
		c.EnqueueSeries(tasks, core.Task{OnFailure: []string{"dead-letter"}, Labels: map[string]string{"end": "permanent"}})
		for began := time.Now(); len(c.Ran("dead-letter")) < tasks && time.Since(began) < time.Hour; {
			passFakeTime(10 * time.Second)
		}
		c.WantDownstreamRuns("dead-letter", tasks)
		t.Logf("the dead letters took %v of simulated time", time.Since(c.Ran("")[0].At))
	})
}

func TestTaskThatCouldLoseItsDeadLetterIsRejected(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("dead-letter"))
		for _, task := range []core.Task{
			{OnFailure: []string{"dead-letter", "misspelled"}},
			{OnFailure: []string{"dead-letter"}, Payload: core.JSON(1), UniqueWhileUnfinished: true},
			{OnFailure: []string{"dead-letter"}, Payload: core.JSON(1), Debounce: time.Second},
		} {
			task.Handler, task.ID = "work", "a"
			_, err := c.Client().Enqueue(t.Context(), task)
			if field, ok := errors.AsType[*core.FieldError](err); !ok || field.Field != "on_failure" {
				t.Errorf("%+v: got %v", task, err)
			}
		}
	})
}
