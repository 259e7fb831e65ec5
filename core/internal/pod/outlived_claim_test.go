package pod_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// retryOutlivedTask has a task recorded as lost during a partition, and retries it while its first
// handler continues for 18 more seconds. If keepOther is false, only that handler's pod remains.
func retryOutlivedTask(c *clustertest.Cluster, task core.Task, keepOther bool) (id string) { //nolint:revive // the flag describes the cluster
	c.T.Helper()
	task.AtMostOnce = true
	id = c.EnqueueSeries(1, task)[0]
	var down atomic.Bool
	store := connect(c, refuse(faultstore.Apply|faultstore.OpenSession|faultstore.RenewSession, &down))
	c.StartWith(store, core.Options{}, func(_ context.Context, run core.Run) error {
		if run.Job == id && len(c.Ran(id)) == 1 {
			clustertest.AdvanceTime(time.Minute)
		}
		return nil
	})
	clustertest.AdvanceTime(2 * time.Second)

	down.Store(true)
	other := c.Start(core.Options{}, nil)
	clustertest.AdvanceTime(30 * time.Second)
	if !keepOther {
		other.Stop()
		c.Must(other.WaitForExit())
	}
	down.Store(false)
	clustertest.AdvanceTime(10 * time.Second)

	_, err := c.Client().RetryTask(c.T.Context(), id)
	c.Must(err)
	return id
}

func TestHandlerThatOutlivesItsClaimDoesNotBlockTheLane(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		slow := retryOutlivedTask(c, core.Task{}, false)
		time.Sleep(time.Second)
		for i := range 50 {
			later := c.EnqueueSeries(1, core.Task{})
			time.Sleep(100 * time.Millisecond)
			if countStarts(c, later...) != 1 {
				t.Errorf("task %d waits behind the slow task", i)
				break
			}
		}
		if n := len(c.Ran(slow)); n != 1 {
			t.Errorf("the slow task has started %d times before its first handler has returned, want 1", n)
		}

		time.Sleep(20 * time.Second)
		if n := len(c.Ran(slow)); n != 2 {
			t.Errorf("the slow task has started %d times after its first handler has returned, want 2", n)
		}
	})
}

// Either pod can own the task, so each case runs several times.
func TestRetryOfATaskWhoseHandlerOutlivesItsClaimRunsOnAnotherPod(t *testing.T) {
	for _, task := range []core.Task{{}, {Group: "g", GroupLimit: 3}} {
		for range 4 {
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				slow := retryOutlivedTask(c, task, true)
				time.Sleep(time.Second)
				if n := len(c.Ran(slow)); n != 2 {
					t.Errorf("group %q: the task has started %d times, want 2", task.Group, n)
				}
				time.Sleep(20 * time.Second)
			})
		}
	}
}
