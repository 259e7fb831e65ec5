//go:build belfrysim

package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	labelTask     = "task" // the task's index in checker.tasks
	lineGroup     = "line"
	rateGroup     = "rate"
	rateKey       = "group/" + rateGroup
	taskRetention = time.Minute
)

// groupRate returns the rate limit of rateGroup.
func (w *world) groupRate() core.Rate {
	return core.Rate{Starts: 4 + int(w.opts.Seed%5), Per: time.Duration(2+w.opts.Seed%3) * time.Second / 2}
}

// enqueueTasks enqueues bursts of tasks until the fault phase ends. The calls of one burst are
// concurrent and use one scheduler, so they share batches.
func (p *user) enqueueTasks(ctx context.Context) {
	pl := plan{Every: 2000}
	p.putWithRetry(ctx, core.Job{
		ID: "metered", Handler: "h0", Schedule: pl.schedule(), Labels: map[string]string{"plan": pl.label()}, Keep: core.MaxSlots,
		Group: rateGroup, GroupRate: p.w.groupRate(),
	})
	for p.w.pause(time.Duration(p.r.IntN(1200))*time.Millisecond) && p.w.faulty() {
		c := p.scheduler()
		if !p.w.Weak && p.r.IntN(3) == 0 { // a weak store can lose a request after acknowledging it
			owner := &user{w: p.w, c: c, r: p.w.fork()}
			p.w.owners.Go(func() { owner.debounceTask(ctx) })
		}
		for range 1 + p.r.IntN(8) {
			owner := &user{w: p.w, c: c, r: p.w.fork()}
			p.w.owners.Go(func() { owner.ownTask(ctx, owner.drawTask()) })
		}
	}
}

// scheduler returns the user's client or the scheduler of a pod. A pod claims the tasks that its
// own scheduler enqueues without reading them.
func (p *user) scheduler() *core.Scheduler {
	if pods := p.w.livePods(); len(pods) > 0 && p.w.raft == nil && p.r.IntN(2) == 0 {
		return pods[p.r.IntN(len(pods))].sched
	}
	return p.c
}

func (w *world) livePods() []*pod {
	return slices.DeleteFunc(w.everyPod(), func(p *pod) bool { return !p.alive() })
}

// drawTask returns a random task.
func (p *user) drawTask() core.Task {
	r := p.r
	t := core.Task{
		Handler: fmt.Sprint("h", r.IntN(handlers)), At: p.drawStart(), Retention: taskRetention,
		Retry: core.Retry{Max: 1 + r.IntN(2), Delay: 300 * time.Millisecond},
	}
	if r.IntN(3) > 0 {
		t.ID = strconv.FormatUint(r.Uint64(), 36)
	}
	if q := r.IntN(p.w.Queues); q > 0 {
		t.Queue = fmt.Sprint("q", q)
	}
	if r.IntN(8) == 0 && !p.w.Weak { // a rollback skips such a task
		t.AtMostOnce, t.Retry = true, core.Retry{}
	}
	if r.IntN(5) == 0 {
		t.Deadline = cmp.Or(t.At, time.Now()).Add(time.Duration(1+r.IntN(1<<r.IntN(14))) * time.Millisecond).Truncate(time.Millisecond)
	}
	switch r.IntN(6) {
	case 0:
		t.Group, t.GroupRate = rateGroup, p.w.groupRate()
	case 1, 2:
		t.Group, t.GroupLimit = lineGroup, 2
	case 3:
		t.Group, t.Ordered = fmt.Sprint("serial", r.IntN(4)), r.IntN(2) == 0
	}
	return t
}

// drawStart returns a random start time for a task. The zero time means now.
func (p *user) drawStart() time.Time {
	if p.r.IntN(2) == 0 {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(p.r.IntN(5000)-1000) * time.Millisecond).Truncate(time.Millisecond)
}

// concurrently makes n concurrent calls and reports whether any of them succeeded. Some calls get a
// timeout that ends while the request is queued or in flight.
func (p *user) concurrently(ctx context.Context, n int, call func(context.Context) error) bool {
	var calls sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		timeout := clientTimeout
		if p.r.IntN(6) == 0 && p.w.faulty() {
			timeout = time.Duration(p.r.Int64N(int64(12 * p.w.faults.OneWay)))
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			errs[i] = call(ctx)
		})
	}
	calls.Wait()
	return slices.Contains(errs, nil)
}

// enqueue enqueues a task and reports whether it was accepted. A task with an ID is sometimes
// enqueued by several calls, each with its own payload.
func (p *user) enqueue(ctx context.Context, t *taskWatch) bool {
	n := 1
	if t.ID != "" {
		n += p.r.IntN(2)
	}
	return p.concurrently(ctx, n, func(ctx context.Context) error {
		task := t.Task
		task.Payload = p.w.check.newPayload(t)
		e, err := p.c.Enqueue(ctx, task)
		p.w.check.enqueued(t, string(task.Payload.Bytes()), e, err)
		return err
	})
}

// ownTask enqueues a task and then makes one random change to it. No other user changes the task.
func (p *user) ownTask(ctx context.Context, task core.Task) {
	c := p.w.check
	t := c.newTask(task)
	accepted := p.enqueue(ctx, t)
	for try := 0; !accepted && t.ID != "" && try < 3 && p.w.pause(200*time.Millisecond); try++ {
		accepted = p.enqueue(ctx, t)
	}
	if !accepted || p.w.Weak || !p.w.pause(time.Duration(p.r.IntN(1<<p.r.IntN(13)))*time.Millisecond) {
		return // a weak store can lose a change after acknowledging it
	}
	switch n := p.r.IntN(6); {
	case n == 0 && t.ID != "":
		p.enqueue(ctx, t)
	case n == 1:
		if p.concurrently(ctx, 1, c.change(t, "cancel", p.cancelTask(t))) && t.ID != "" && c.soleCall(t) {
			task.At, task.Deadline = p.drawStart(), time.Time{}
			p.ownTask(ctx, task)
		}
		return
	case n == 2:
		p.concurrently(ctx, 1, c.change(t, "reschedule", p.rescheduleTask(t, p.drawStart())))
	}
	for p.w.faulty() && p.w.pause(time.Second) {
		if c.hasFailed(t) && p.r.IntN(4) == 0 {
			p.concurrently(ctx, 2, c.change(t, "retry", func(ctx context.Context) (core.Trigger, error) { return p.c.RetryTask(ctx, t.job) }))
		}
	}
}

// A taskChange is a call that changes a task. It returns the trigger that it created, if any.
type taskChange func(context.Context) (core.Trigger, error)

func (p *user) cancelTask(t *taskWatch) taskChange {
	return func(ctx context.Context) (core.Trigger, error) { return core.Trigger{}, p.c.CancelTask(ctx, t.job) }
}

func (p *user) rescheduleTask(t *taskWatch, at time.Time) taskChange {
	return func(ctx context.Context) (core.Trigger, error) {
		trigger, err := p.c.RescheduleTask(ctx, t.job, at)
		if err == nil && trigger.Fire.Before(at) {
			p.w.fail("task early", t.job, "the task was rescheduled for %v, but fires at %v", at, trigger.Fire)
		}
		return trigger, err
	}
}

// refused reports whether a call has certainly changed nothing.
func refused(err error) bool { return errors.Is(err, core.ErrInvalid) || isNotFound(err) }

// longOutage is longer than the retention of a failed task.
const longOutage = 8 * 24 * time.Hour

// outlastOutage kills every pod while tasks wait in a line and for their start time. After a long
// outage, a new pod must run those tasks and remove all expired tasks.
func (w *world) outlastOutage(ctx context.Context, c *core.Scheduler) {
	p := &user{w: w, c: c, r: w.fork()}
	var limited []*taskWatch
	for i := range 32 {
		task := core.Task{Handler: "h0", Retention: taskRetention, Retry: core.Retry{Max: 1}, Group: rateGroup, GroupRate: w.groupRate()}
		if i%8 == 0 {
			task.At, task.Group, task.GroupRate = time.Now().Add(time.Hour).Truncate(time.Millisecond), "", core.Rate{}
		}
		if t := w.check.newTask(task); p.enqueue(ctx, t) && t.Group != "" {
			limited = append(limited, t)
		}
	}
	w.pause(500 * time.Millisecond)
	for _, old := range w.livePods() {
		old.kill()
		old.cancel()
	}
	for _, t := range limited { // a pod that has to park a task would find the line that way
		if w.opts.Seed%2 == 1 && !w.check.isParked(t) {
			p.concurrently(ctx, 1, w.check.change(t, "cancel", p.cancelTask(t)))
		}
	}
	if !w.pause(longOutage) {
		return
	}
	w.newPod(ctx, "after", w.fork())
	w.verifyTasks(ctx, c)
	w.verifyExpiry()
}
