package pod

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
)

// execute performs one run on a worker goroutine. It checks the session a final time and then calls
// the handler.
func (pod *Pod) execute(held *heldRun) {
	now := pod.clock.Now()
	if now.Store < held.due { // the store's time stepped back after dispatch
		pod.dispatch(held, now.Store)
		return
	}
	if !pod.fleet.sessions.Holds(held.session, now) {
		pod.inbox.call(func(now clock.Reading) { pod.stop(held, errs.ErrSessionLost, now) })
		return
	}
	onHold := pod.holdsBackClass(held.class) && held.spec.EveryPod == "" // no other pod could take an every-pod run
	if onHold || pod.groupOnHold(held.spec, now.Store) || held.spec.MissesDeadline(now.Store) {
		pod.inbox.call(func(now clock.Reading) { pod.stop(held, context.Canceled, now) })
		return
	}
	held.mu.Lock()
	if held.done || held.cancelledAt != 0 {
		held.mu.Unlock()
		return
	}
	held.began = true
	held.started = now.Store
	held.mu.Unlock()

	if pod.host.Wants(EventStarted) {
		event := pod.runEvent(EventStarted, held, now.Store)
		event.Late = (now.Store - held.due).Duration()
		event.Waited = min(event.Late, (max(held.ready, held.due) - held.due).Duration())
		pod.host.Emit(event)
	}

	failed := &Failure{Text: "the handler called runtime.Goexit"}
	defer func() { pod.postCompletion(held, failed) }()
	failed = pod.callHandler(held)
}

// postCompletion sends a handler's result to the event loop.
func (pod *Pod) postCompletion(held *heldRun, failed *Failure) {
	held.end = held.completion(failed, pod.clock.StoreTime())
	c := &held.end
	held.mu.Lock()
	c.Started = held.started
	held.done = true
	held.mu.Unlock()
	held.cancel(nil)
	pod.inbox.complete(c, c.At-c.Started < briefRun && !held.awaited)
}

// callHandler runs the handler until the job's timeout or the task's deadline.
func (pod *Pod) callHandler(held *heldRun) *Failure {
	if held.spec.EveryPod != "" && admission.StuckLocally(held.spec, pod.opts.workers(), pod.runs.stuck.Load()) { // its claim needs no admission
		return &Failure{Text: "the handler was not called, because earlier calls ignore their cancellation; restart this pod"}
	}
	pprof.SetGoroutineLabels(held.ctx)
	defer pprof.SetGoroutineLabels(pod.values)

	timeout := held.spec.Timeout
	if deadline := held.spec.DeadlineAt(); deadline != 0 {
		left := (deadline - held.started).Duration()
		timeout = min(cmp.Or(timeout, left), left)
	}
	ctx := held.ctx
	if timeout > 0 {
		deadline := time.Now().Add(timeout) //nolint:forbidigo // sockets compare a deadline with the local clock
		limited := &deadlineContext{Context: ctx, cancel: held.cancel, deadline: deadline}
		defer limited.cancelIfExpired()
		ctx = limited
		t := time.AfterFunc(timeout, func() { pod.inbox.call(func(now clock.Reading) { pod.stop(held, errs.ErrTimeout, now) }) })
		defer t.Stop()
	}
	return held.handler(ctx, ClaimedRun{
		Spec:        held.spec,
		Run:         &held.run,
		Session:     held.session,
		LastAttempt: held.lastAttempt,
		LastSuccess: held.lastSuccess,
		Checkpoint:  held.checkpoint,
		Output:      &held.output,
	})
}

// completion classifies the result of a handler that returned or was abandoned. A handler has not
// failed if it was interrupted by a lost session, by the drain timeout or by the signal that also
// stops its pod. In those cases the job's Recover policy decides what happens to the run.
func (held *heldRun) completion(failed *Failure, at clock.Micros) completion {
	c := completion{
		run:       held,
		eventType: step.EventFinished,
		RunResult: step.RunResult{Claim: held.run.Claim, Kind: step.Succeeded, At: at},
	}
	c.Output, c.Wrote = held.output.kept()
	if failed == nil {
		return c
	}

	c.Kind = step.Failed
	c.Err = failed.Err
	c.Text = failed.Text
	c.Permanent = failed.Permanent
	c.After = failed.After
	switch cause := context.Cause(held.ctx); {
	case errors.Is(cause, errs.ErrTimeout):
		c.Kind = step.TimedOut
	case errors.Is(cause, errs.ErrCancelled):
		c.Kind = step.Cancelled
	case failed.Snooze:
		c.Kind = step.Snoozed
		c.Uncounted = true
	case errors.Is(cause, errs.ErrSessionLost), errors.Is(cause, errs.ErrDrained), failed.Interrupted:
		c.eventType = step.EventReleased
		c.Uncounted = errors.Is(cause, errs.ErrDrained)
	}
	return c
}
