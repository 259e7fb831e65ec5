package belfrytest

import (
	"slices"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/lanewait"
)

const (
	startAhead   = 15 * time.Second // how long before a fire time the pods start
	pollInterval = 10 * time.Second // how often to check whether the pods still have work
	maxIdle      = 2 * time.Minute  // the pods are stopped if they will be idle for longer than this

	// A waiting task cannot misfire, so the pods need less time before it.
	taskStartAhead = 2 * time.Second
	maxTaskIdle    = 15 * time.Second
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
		c.step(time.Until(end))
	}
	synctest.Wait()
}

// step advances the clock by at most left, starting or stopping the pods as needed. While the pods
// run, it advances by at most pollInterval. Otherwise it skips ahead to shortly before the next
// work is due.
func (c *Cluster) step(left time.Duration) {
	c.t.Helper()
	running := len(c.cancels) > 0
	jobs, err := c.store.idle(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	if running && min(jobs, left) > maxIdle && c.tasksIdle(maxTaskIdle) > maxTaskIdle {
		c.stopPods()
		return
	}

	interval := pollInterval
	if !running && jobs > startAhead {
		tasks := c.tasksIdle(taskStartAhead)
		if tasks > taskStartAhead {
			sleep(min(jobs-startAhead, tasks-taskStartAhead, left), c.store.written)
			return
		}
		interval = 2 * taskStartAhead
	}
	c.checkQueues()
	c.startPods()
	sleep(min(left, interval), c.store.newQueue)
	c.check()
}

// tasksIdle returns the time until a waiting task needs a pod. A time below least may be reported as 0.
func (c *Cluster) tasksIdle(least time.Duration) time.Duration {
	c.t.Helper()
	idle, err := lanewait.Idle(c.t.Context(), c.Scheduler, least)
	if err != nil {
		c.t.Fatal(err)
	}
	return idle
}

// sleep waits for d, or until wake is signalled.
func sleep(d time.Duration, wake <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	}
}

// Scheduled returns the triggers that will become due within the given duration. The result is
// sorted by fire time and omits paused and finished jobs. Scheduled does not advance the clock or
// run anything.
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
		if job.Paused != nil || job.Finished {
			continue
		}
		if job.Schedule.CompletionInterval() != 0 && !job.Next.IsZero() && !job.Next.After(end) {
			due = append(due, core.Trigger{Job: job.ID, Fire: job.Next})
		}
		for fire := range job.FireTimes(time.Now()) {
			if fire.After(end) {
				break
			}
			due = append(due, core.Trigger{Job: job.ID, Fire: fire})
		}
	}
	slices.SortStableFunc(due, func(a, b core.Trigger) int { return a.Fire.Compare(b.Fire) })
	return due
}
