package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestProducerSeesATasksProgressAndEnd(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		export := func(ctx context.Context, run core.Run) error {
			err := run.SaveCheckpoint(ctx, core.JSON(run.Attempt))
			time.Sleep(10 * time.Second)
			return errors.Join(err, errors.New("failed"))
		}
		c.Start(core.Options{}, export)
		time.Sleep(2 * time.Second)
		id := c.Enqueue(core.Task{At: time.Now().Add(5 * time.Second), Retry: core.Retry{Max: 1}}).Job
		type view struct {
			state               core.TaskState
			checkpoint          string
			scheduleEnded, done bool
		}
		for _, want := range []view{
			{core.TaskScheduled, "", false, false},
			{core.TaskRunning, "1", true, false},
			{core.TaskRetrying, "1", true, false},
			{core.TaskRunning, "2", true, false},
			{core.TaskFailed, "2", true, true},
		} {
			status := c.Job(id)
			if len(status.Pending) > 0 && string(status.Pending[0].Checkpoint.Bytes()) != want.checkpoint {
				t.Errorf("the %s run has the checkpoint %q", want.state, status.Pending[0].Checkpoint.Bytes())
			}
			text, err := json.Marshal(status)
			c.Must(errors.Join(err, json.Unmarshal(text, &status)))
			got := view{status.TaskState(time.Now()), string(status.Checkpoint.Bytes()), status.ScheduleEnded(), status.Done()}
			if got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

func TestWaitTaskInAHandlerBlocksAFullPod(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		parent := c.Enqueue(core.Task{Priority: 1, Timeout: time.Minute, AtMostOnce: true}).Job
		child := c.Enqueue(core.Task{At: time.Now().Add(10 * time.Second)}).Job
		c.Start(core.Options{Concurrency: 1}, func(ctx context.Context, run core.Run) error {
			if run.Job == child {
				return nil
			}
			_, err := c.Client().WaitTask(ctx, child)
			return err
		})
		time.Sleep(50 * time.Second)
		c.ExpectStarts(parent)
		time.Sleep(20 * time.Second)
		c.ExpectStarts(parent, child)
	})
}
