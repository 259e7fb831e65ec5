package belfrytest

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// The function that registers the handlers has no other context at hand.
func TestContextOfTheOuterTestWorks(t *testing.T) {
	t.Parallel()
	outer := t
	register := func(s *core.Scheduler) {
		s.Handle("work", func(context.Context, core.Run) error { return nil })
		jobs := []core.Job{{ID: "work", Schedule: core.Every(time.Minute)}}
		if _, err := s.Sync(outer.Context(), "app", jobs, nil); err != nil {
			outer.Error(err)
		}
	}
	Run(t, register, func(t *testing.T, c *Cluster) {
		c.Advance(3 * time.Minute)
		task, err := c.Scheduler.Enqueue(outer.Context(), core.Task{Handler: "work", At: time.Now().Add(time.Second)})
		if err == nil {
			_, err = c.Scheduler.WaitTask(outer.Context(), task.Job)
		}
		if runs := len(c.Outcomes("work")); err != nil || runs != 3 {
			t.Errorf("the job ran %d times, and the task returned %v", runs, err)
		}
	})
}
