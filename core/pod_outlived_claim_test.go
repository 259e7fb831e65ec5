package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/partition"
)

// A task is recorded as lost during a partition and is then retried, while its first handler continues.
// Jitter keeps the first run out of the lane, so that the dispatcher sees the retry as a new task.
func TestHandlerThatOutlivesItsClaimDoesNotBlockTheLane(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		slow := c.enqueueSeries(1, core.Task{AtMostOnce: true})[0]
		setJitter := func(jitter time.Duration) {
			job := c.job(slow).Job
			job.Jitter = jitter
			c.put(job)
		}
		setJitter(time.Second)
		store := &partition.Store{Store: c.store.Connect()}
		c.startWith(store, core.Options{}, func(_ context.Context, run core.Run) error {
			if run.Job == slow && len(c.ran(slow)) == 1 {
				advanceTime(time.Minute)
			}
			return nil
		})
		time.Sleep(2 * time.Second)

		store.Down.Store(true)
		other := c.start(core.Options{}, nil)
		time.Sleep(30 * time.Second)
		other.stop()
		c.must(other.wait())
		store.Down.Store(false)
		time.Sleep(10 * time.Second)

		setJitter(0)
		_, err := c.client().RetryTask(t.Context(), slow)
		c.must(err)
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
