package belfrytest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	startAhead   = 15 * time.Second // how long before a fire time the pods start
	pollInterval = 10 * time.Second // how often to check whether the pods still have work
	maxIdle      = 2 * time.Minute  // the pods are stopped if they will be idle for longer than this

	// A waiting task cannot misfire, so the pods need less time before it.
	taskStartAhead = 2 * time.Second
	maxTaskIdle    = 15 * time.Second

	longestWait = 366 * 24 * time.Hour // after this time, Once and WaitTask give up
)

// Advance moves the clock forward by d and runs the jobs that become due. If a handler has not
// finished when Advance returns, the handler continues the next time the clock moves forward.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.AdvanceTo(time.Now().Add(d))
}

// AdvanceTo is like [Cluster.Advance], but it moves the clock to the given time. It fails the test
// if that time is in the past.
func (c *Cluster) AdvanceTo(end time.Time) {
	c.t.Helper()
	if now := time.Now(); end.Before(now) {
		c.t.Fatalf("the clock is already at %v and cannot move back to %v", now.UTC(), end.UTC())
	}
	for time.Now().Before(end) {
		c.step(end)
	}
	synctest.Wait()
}

// step starts or stops the pods as needed, and then advances the clock, but not beyond end.
func (c *Cluster) step(end time.Time) {
	c.t.Helper()
	written, newQueue := c.store.written.next(), c.store.newQueue.next()
	select {
	case c.control <- struct{}{}:
	case <-time.After(time.Until(end)): // a call of WaitTask is stopping the pods
		return
	}
	valid, idle, err := c.adjustPodsAndUnlock(time.Until(end))
	if err != nil {
		c.t.Fatal(err)
	}
	wake := newQueue
	if idle {
		wake = written
	}
	ctxtime.SleepOrWake(c.t.Context(), min(valid, time.Until(end)), wake)
	if err := c.unservedJob(); err != nil {
		c.t.Fatal(err)
	}
}

// pause is like step for the time between two polls of [core.Scheduler.WaitTask], which any goroutine may
// call. While the cluster is idle, the task cannot change before written is closed, so the pause lasts
// longer than interval.
func (c *Cluster) pause(ctx context.Context, interval, waited time.Duration, written <-chan struct{}) error {
	if waited >= longestWait {
		return errors.New("the task did not end within a year of simulated time; check its start time, and the holds on its queue and group")
	}
	select {
	case c.control <- struct{}{}:
	default: // the caller may be a handler for which stopPods waits, so it must not block
		ctxtime.Sleep(ctx, interval)
		return ctx.Err()
	}
	valid, idle, err := c.adjustPodsAndUnlock(longestWait)
	switch {
	case err != nil:
		return err
	case idle:
		ctxtime.SleepOrWake(ctx, min(valid, longestWait-waited), written)
	default:
		ctxtime.Sleep(ctx, interval)
	}
	return cmp.Or(ctx.Err(), c.unservedJob())
}

// adjustPodsAndUnlock starts the pods if work is due soon, and stops them if they would be idle for much
// of the time left. It returns how long that decision is valid, and whether the pods are stopped. The
// caller must hold c.control.
func (c *Cluster) adjustPodsAndUnlock(left time.Duration) (valid time.Duration, idle bool, err error) {
	defer func() { <-c.control }()
	ctx := c.t.Context()
	valid = pollInterval
	jobs, err := c.store.idle(ctx)
	if err != nil {
		return 0, false, err
	}

	switch running := len(c.cancels) > 0; {
	case running && min(jobs, left) > maxIdle:
		tasks, tasksErr := c.Scheduler.Internals().Requests.LanesIdleFor(ctx, maxTaskIdle)
		jobs, err = c.store.idle(ctx) // a pod may have claimed a task since the first read
		if err := cmp.Or(tasksErr, err); err != nil {
			return 0, false, err
		}
		if tasks > maxTaskIdle && jobs > maxIdle {
			c.stopPods()
			return 0, true, nil
		}
	case !running && jobs > startAhead:
		tasks, err := c.Scheduler.Internals().Requests.LanesIdleFor(ctx, taskStartAhead)
		if err != nil {
			return 0, false, err
		}
		if tasks > taskStartAhead {
			return min(jobs-startAhead, tasks-taskStartAhead), true, nil
		}
		valid = 2 * taskStartAhead
	}

	if err := c.unlistedQueue(); err != nil {
		return 0, false, err
	}
	return valid, false, c.startPods()
}

// Scheduled returns the triggers that will become due within the given duration. The result is
// sorted by fire time, and respects pauses, skips and jobtype.Job.MaxRuns. Scheduled does not advance
// the clock or run anything.
//
// A job with a [core.AfterCompletion] schedule contributes only its next fire time, and nothing while
// it runs. Runs that upstream jobs trigger are not included.
func (c *Cluster) Scheduled(within time.Duration) []core.Trigger {
	c.t.Helper()
	var due []core.Trigger
	end := time.Now().Add(within)
	for job, err := range c.Scheduler.Jobs(c.t.Context(), core.JobQuery{}) {
		if err != nil {
			c.t.Fatal(err)
		}
		for fire := range explain.Upcoming(&job, time.Now().Add(time.Microsecond)) {
			if fire.After(end) {
				break
			}
			due = append(due, core.Trigger{Job: job.ID, Fire: fire})
		}
	}
	slices.SortStableFunc(due, func(a, b core.Trigger) int { return a.Fire.Compare(b.Fire) })
	return due
}
