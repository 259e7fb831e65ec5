package belfrytest

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestClientHoldsALockAgainstThePods(t *testing.T) {
	t.Parallel()
	register := func(s *core.Scheduler) {
		s.Handle("work", func(ctx context.Context, _ core.Run) error {
			return s.WithLock(ctx, "l", func(context.Context, uint64) error { return nil })
		})
	}
	Run(t, register, func(t *testing.T, c *Cluster) {
		lock, err := c.Scheduler.Lock(t.Context(), "l")
		if err != nil {
			t.Fatal(err)
		}
		c.enqueueIn(core.DefaultQueue)
		c.Advance(10 * time.Minute)
		if got := c.TaskOutcomes("work"); len(got) != 0 || lock.Context().Err() != nil {
			t.Fatalf("the task has the outcomes %+v, and the lock has the error %v", got, lock.Context().Err())
		}

		if err := lock.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Advance(time.Second)
		if got := c.TaskOutcomes("work"); len(got) != 1 || got[0].Kind != core.Succeeded {
			t.Errorf("the task has the outcomes %+v", got)
		}
	})
}

// A holder that never unlocks must not keep the test from ending.
func TestLockMayBeHeldAtTheEnd(t *testing.T) {
	t.Parallel()
	Run(t, handleSlowly, func(t *testing.T, c *Cluster) {
		lock, err := c.Scheduler.TryLock(t.Context(), "l")
		if err != nil {
			t.Fatal(err)
		}
		c.Advance(2 * time.Hour)
		if err := lock.Context().Err(); err != nil {
			t.Errorf("the lock has ended: %v", err)
		}
	})
}
