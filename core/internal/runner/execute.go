package runner

import (
	"cmp"
	"context"
	"errors"
	"runtime/pprof"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// execute performs one call on a worker goroutine.
func (r *Runner) execute(c *Call) {
	now := r.config.Clock.Now()
	if now.Store < c.due { // the store's time has stepped back
		r.Schedule(c, now)
		return
	}
	if err := r.config.Check(c, now); err != nil {
		r.Stop(c, err, now)
		return
	}
	c.mu.Lock()
	if c.done {
		c.mu.Unlock()
		return
	}
	c.started = now.Store
	c.mu.Unlock()

	if r.config.Listener.Wants(jobtype.EventStarted) {
		event := c.Event(jobtype.EventStarted, now.Store)
		event.Late = (now.Store - c.due).Duration()
		event.Waited = min(event.Late, (max(c.ready, c.due) - c.due).Duration())
		r.config.Listener.Emit(event)
	}

	failed := &Failure{Text: "the handler called runtime.Goexit"}
	defer func() { r.finish(c, failed) }()
	failed = r.callHandler(c)
}

// finish passes a handler's result to the event loop.
func (r *Runner) finish(c *Call, failed *Failure) {
	c.result = c.resultOf(failed, r.config.Clock.StoreTime())
	c.result.Last = true
	c.mu.Lock()
	c.result.Late = c.abandoned
	c.done = true
	c.mu.Unlock()
	c.cancel(nil)

	r.results.Put(&c.result)
	if c.result.At-c.started >= briefRun || c.awaited || r.results.urgent.Load() {
		r.config.Loop.Wake()
	}
}

// callHandler runs the handler until the job's timeout or the task's deadline.
func (r *Runner) callHandler(c *Call) *Failure {
	if c.Spec.EveryPod != "" && admission.StuckLocally(c.Spec, r.config.Workers, r.stuck.Load()) { // its claim needs no admission
		return &Failure{Text: "the handler was not called, because earlier calls ignore their cancellation; restart this pod"}
	}
	pprof.SetGoroutineLabels(c.ctx)
	defer pprof.SetGoroutineLabels(r.values)

	timeout := c.Spec.Timeout
	if deadline := c.Spec.DeadlineAt(); deadline != 0 {
		left := (deadline - c.started).Duration()
		timeout = min(cmp.Or(timeout, left), left)
	}
	ctx := c.ctx
	if timeout > 0 {
		deadline := time.Now().Add(timeout) //nolint:forbidigo // sockets compare a deadline with the local clock
		limited := &deadlineContext{Context: ctx, cancel: c.cancel, deadline: deadline}
		defer limited.cancelIfExpired()
		ctx = limited
		t := time.AfterFunc(timeout, func() { r.Stop(c, errs.ErrTimeout, r.config.Clock.Now()) })
		defer t.Stop()
	}
	return c.handler(ctx, ClaimedRun{
		Spec:        c.Spec,
		Run:         &c.Run,
		Session:     c.Session,
		LastAttempt: c.lastAttempt,
		LastSuccess: c.lastSuccess,
		Checkpoint:  c.checkpoint,
		Output:      &c.Output,
	})
}

// resultOf classifies the result of a handler that returned or was abandoned. A handler has not
// failed if it was interrupted by a lost session, by the drain timeout or by the signal that also
// stops its pod. In those cases the job's Recover policy decides what happens to the run.
func (c *Call) resultOf(failed *Failure, at clock.Micros) Result {
	result := Result{Call: c, Type: step.EventFinished, Claim: c.Run.Claim, Kind: jobtype.Succeeded, Started: c.started, At: at}
	result.Output, result.Wrote = c.Output.Kept()
	if failed == nil {
		return result
	}

	result.Kind = jobtype.Failed
	result.Err = failed.Err
	result.Text = failed.Text
	result.Permanent = failed.Permanent
	result.After = failed.After
	switch cause := context.Cause(c.ctx); {
	case errors.Is(cause, errs.ErrTimeout):
		result.Kind = jobtype.TimedOut
	case errors.Is(cause, errs.ErrCancelled):
		result.Kind = jobtype.Cancelled
	case failed.Snooze:
		result.Kind = step.Snoozed
		result.Uncounted = true
	case errors.Is(cause, errs.ErrSessionLost), errors.Is(cause, errs.ErrDrained), failed.Interrupted:
		result.Type = step.EventReleased
		result.Uncounted = errors.Is(cause, errs.ErrDrained)
	}
	return result
}

// A deadlineContext is the context of an attempt with a time limit. Unlike the result of
// [context.WithDeadline], it has no timer of its own, and it ends with [context.Canceled], on which
// existing handlers rely.
type deadlineContext struct {
	context.Context //nolint:containedctx // the parent

	cancel   context.CancelCauseFunc // cancels the parent
	deadline time.Time
}

func (c *deadlineContext) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *deadlineContext) Err() error {
	c.cancelIfExpired()
	return c.Context.Err()
}

// cancelIfExpired ends the context once its deadline has passed. A socket or a derived context with
// the same deadline can expire before the timer that stops the run.
func (c *deadlineContext) cancelIfExpired() {
	if time.Until(c.deadline) <= 0 { //nolint:forbidigo // sockets compare a deadline with the local clock
		c.cancel(errs.ErrTimeout)
	}
}
