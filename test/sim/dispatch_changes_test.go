//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// change calls f with a random task that suits it, if there is one.
func (c *dispatchClient) change(tasks []*modelTask, suits func(*modelTask) bool, f func(*modelTask)) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *modelTask) bool { return t.inUse || t.unsure || !suits(t) })
	if len(tasks) == 0 {
		return
	}
	t := oneOf(c.random, tasks...)
	t.inUse = true
	f(t)
	t.inUse = false
	t.unsure = false
}

// callOn makes a request about a task. The task may have started or finished in the meantime, so the
// request may be rejected.
func (c *dispatchClient) callOn(t *modelTask, action string, request func(context.Context) error) bool {
	return c.call(t.lane, fmt.Sprintf("%s is %s by %s", t.ID, action, c.name), request, core.ErrInvalid, core.ErrNotFound)
}

func (t *modelTask) isWaiting() bool { return !t.running }

// edit changes a label, which has no effect on the model.
func (c *dispatchClient) edit() {
	c.change(c.open, (*modelTask).isWaiting, func(t *modelTask) {
		c.callOn(t, "edited", func(ctx context.Context) error {
			return c.scheduler.Edit(ctx, t.jobID(), func(job *core.Job) error {
				job.Labels = map[string]string{"edited": c.stamp(time.Now())}
				return nil
			})
		})
	})
}

func (c *dispatchClient) retry(t *modelTask) bool {
	return c.callOn(t, "retried", func(ctx context.Context) error {
		_, err := c.scheduler.RetryTask(ctx, t.jobID())
		return err
	})
}

// retryNow ends the delay of a waiting retry. The task keeps its place.
func (c *dispatchClient) retryNow() {
	retrying := func(t *modelTask) bool { return t.retryAt.After(time.Now()) && t.Deadline.IsZero() }
	c.change(c.open, retrying, func(t *modelTask) {
		if attempts := t.attempts; c.retry(t) && t.attempts == attempts {
			t.retryAt = time.Now().Add(c.clockError())
		}
	})
}

// retryFailed retries a task that has failed for good. The task gets a new place.
func (c *dispatchClient) retryFailed() {
	failed := func(t *modelTask) bool {
		return t.finished && t.doomed && !t.cancelled && !t.interrupted && t.Deadline.IsZero()
	}
	c.change(c.enqueued, failed, func(t *modelTask) {
		t.unsure = true
		t.doomed = false
		c.expect(t)
		if called := time.Now(); c.retry(t) {
			t.place = c.placeAt(called, time.Time{})
		} else {
			c.finish(t)
		}
	})
}

func (c *dispatchClient) reschedule() {
	c.change(c.open, (*modelTask).isWaiting, func(t *modelTask) {
		called, attempts := time.Now(), t.attempts
		at := called.Add(between(c.random, -time.Second, 4*time.Second))
		t.unsure = true
		moved := c.callOn(t, "rescheduled to "+c.stamp(at), func(ctx context.Context) error {
			_, err := c.scheduler.RescheduleTask(ctx, t.jobID(), at)
			return err
		})
		if !moved {
			return
		}
		t.place = c.placeAt(called, at)
		if t.attempts == attempts {
			t.retryAt = time.Time{}
		}
	})
}

func (c *dispatchClient) cancel() {
	c.change(c.open, func(*modelTask) bool { return true }, func(t *modelTask) {
		t.unsure = true
		if c.callOn(t, "cancelled", func(ctx context.Context) error { return c.scheduler.CancelTask(ctx, t.jobID()) }) {
			t.cancelled = true
			t.ended = time.Now()
			c.finish(t)
		}
	})
}
