package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/partition"
)

// retryOutlivedTask has a task recorded as lost during a partition, and retries it while its first
// handler continues for 18 more seconds. If keepOther is false, only that handler's pod remains.
func (c *cluster) retryOutlivedTask(task core.Task, keepOther bool) (id string) { //nolint:revive // the flag describes the cluster
	c.t.Helper()
	task.AtMostOnce = true
	id = c.enqueueSeries(1, task)[0]
	store := &partition.Store{Store: c.store.Connect()}
	c.startWith(store, core.Options{}, func(_ context.Context, run core.Run) error {
		if run.Job == id && len(c.ran(id)) == 1 {
			advanceTime(time.Minute)
		}
		return nil
	})
	advanceTime(2 * time.Second)

	store.Down.Store(true)
	other := c.start(core.Options{}, nil)
	advanceTime(30 * time.Second)
	if !keepOther {
		other.stop()
		c.must(other.wait())
	}
	store.Down.Store(false)
	advanceTime(10 * time.Second)

	_, err := c.client().RetryTask(c.t.Context(), id)
	c.must(err)
	return id
}

func TestHandlerThatOutlivesItsClaimDoesNotBlockTheLane(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		slow := c.retryOutlivedTask(core.Task{}, false)
		time.Sleep(time.Second)
		for i := range 50 {
			later := c.enqueueSeries(1, core.Task{})
			time.Sleep(100 * time.Millisecond)
			if c.countStarts(later...) != 1 {
				t.Errorf("task %d waits behind the slow task", i)
				break
			}
		}
		if n := len(c.ran(slow)); n != 1 {
			t.Errorf("the slow task has started %d times before its first handler has returned, want 1", n)
		}

		time.Sleep(20 * time.Second)
		if n := len(c.ran(slow)); n != 2 {
			t.Errorf("the slow task has started %d times after its first handler has returned, want 2", n)
		}
	})
}

// Either pod can own the task, so each case runs several times.
func TestRetryOfATaskWhoseHandlerOutlivesItsClaimRunsOnAnotherPod(t *testing.T) {
	for _, task := range []core.Task{{}, {Group: "g", GroupLimit: 3}} {
		for range 4 {
			withCluster(t, func(t *testing.T, c *cluster) {
				slow := c.retryOutlivedTask(task, true)
				time.Sleep(time.Second)
				if n := len(c.ran(slow)); n != 2 {
					t.Errorf("group %q: the task has started %d times, want 2", task.Group, n)
				}
				time.Sleep(20 * time.Second)
			})
		}
	}
}
