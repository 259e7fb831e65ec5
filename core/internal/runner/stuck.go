package runner

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

const (
	// AbandonAfter is how long the pod waits for a cancelled handler to return. It then records the
	// outcome, and the handler counts as stuck (R48).
	AbandonAfter = 5 * time.Second

	// lingerAfter is when heartbeats start to list a cancelled handler, so that the other pods know
	// of it before its run can be retried.
	lingerAfter = time.Second

	cancelledCheckInterval = 100 * time.Millisecond
)

// checkCancelled abandons the handlers that have ignored their cancellation for AbandonAfter, and counts
// those that have not returned.
func (r *Runner) checkCancelled(now clock.Reading) {
	if len(r.Lingering()) == 0 || now.Mono-r.checkedAt < cancelledCheckInterval {
		return
	}
	r.checkedAt = now.Mono

	var stuck fleet.Stuck
	var abandoned []*Call
	r.cancelled = slices.DeleteFunc(r.cancelled, func(c *Call) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.done {
			return true
		}
		if !c.abandoned && now.Mono-c.cancelledAt >= AbandonAfter {
			c.abandoned = true
			abandoned = append(abandoned, c)
			cause := context.Cause(c.ctx)
			r.results.Put(new(c.resultOf(&Failure{Err: cause, Text: cause.Error()}, now.Store)))
		}
		c.countIn(&stuck, now.Mono)
		return false
	})
	r.stuck.Store(&stuck)
	r.reportStuck(abandoned, now)
}

// Stuck counts the handlers that have not returned after their cancellation. Any goroutine may call it.
func (r *Runner) Stuck() *fleet.Stuck { return r.stuck.Load() }

// Lingering returns the calls of those handlers, and of some that have just returned.
func (r *Runner) Lingering() []*Call {
	r.cancelled = append(r.cancelled, r.newlyCancelled.Take()...)
	return r.cancelled
}

// countIn adds a cancelled handler that has not returned to the counts.
func (c *Call) countIn(stuck *fleet.Stuck, now time.Duration) {
	if now-c.cancelledAt >= lingerAfter {
		stuck.Jobs = stuck.Jobs.Add(c.Spec.ID)
		if c.Spec.Group != "" {
			stuck.Groups = stuck.Groups.Add(c.Spec.Group)
		}
	}
	if !c.abandoned {
		return
	}
	stuck.Handlers++
	if queue := c.Spec.QueueName(); c.Spec.IsTask() {
		stuck.Tasks = lazymap.Set(stuck.Tasks, queue, stuck.Tasks[queue]+1)
	}
}
