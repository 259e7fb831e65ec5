package core

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/runner"
)

// adaptHandler returns the function through which the pod calls a handler. It converts a panic into
// a failure.
func (s *Scheduler) adaptHandler(handler Handler) runner.Handler {
	return func(ctx context.Context, claimed runner.ClaimedRun) (failed *runner.Failure) {
		defer func() {
			if p := recover(); p != nil {
				err := report.PanicError(p, debug.Stack())
				failed = &runner.Failure{Err: err, Text: err.Error()}
			}
		}()
		params, err := claimed.Spec.Bind(claimed.Run.Params)
		if err != nil { // the job was edited after the request, or an upstream job has started the run
			return failureOf(Permanent(fmt.Errorf("the run does not fit the job's current parameters, so its handler was not called: %w", err)))
		}
		run := s.runOf(&claimed, params)
		if run.Payload, err = s.payloadFor(ctx, claimed.Spec); err != nil {
			return failureOf(err)
		}
		if s.opts.OpenOutput != nil {
			defer s.copyOutput(&run).close()
		}
		return failureOf(handler(ctx, run))
	}
}

// runOf returns the Run that is passed to the handler, without its payload.
func (s *Scheduler) runOf(claimed *runner.ClaimedRun, params ParamValues) Run {
	spec := claimed.Spec
	r := claimed.Run
	return Run{
		Job: spec.ID, Fire: r.Fire.Time(),
		Nominal:     r.Nominal.Time(),
		Attempt:     r.Attempt,
		Token:       r.Token,
		Cause:       r.Cause,
		After:       r.Origin.Trigger(),
		LastAttempt: claimed.LastAttempt,
		LastSuccess: claimed.LastSuccess.Time(),
		Checkpoint:  claimed.Checkpoint.Payload(),
		Handler:     spec.HandlerName(),
		Queue:       spec.QueueName(),
		Labels:      spec.Labels,
		Timeout:     spec.Timeout,
		Pod:         s.opts.Name,
		Session:     claimed.Session,
		Claimed:     r.At.Time(),
		keyFire:     r.KeyFire(spec),
		log:         s.opts.Logger,
		out:         claimed.Output,
		scheduler:   s,

		Params:         params,
		DeclaredParams: jobdef.CloneParams(spec.Params),
	}
}

// failureOf inspects err, and returns nil for a success. The methods of err are user code, so the
// caller must recover from panics.
func failureOf(err error) *runner.Failure {
	if report.IsNil(err) {
		return nil
	}
	f := &runner.Failure{Err: err, Text: err.Error(), Interrupted: errors.Is(err, ErrInterrupted)}
	if v, ok := errors.AsType[*retryHintError](err); ok {
		f.Permanent = v.permanent
		f.Snooze = v.snooze
		f.After = v.after
	}
	return f
}
