package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/runner"
)

// adaptHandler returns the function through which the pod calls a handler. It converts a panic into
// a failure.
func (s *Scheduler) adaptHandler(handler Handler) runner.Handler {
	return func(ctx context.Context, claimed runner.ClaimedRun) (failed *runner.Failure) {
		defer func() {
			if p := recover(); p != nil {
				err := panicError(p, debug.Stack())
				failed = &runner.Failure{Err: err, Text: err.Error()}
			}
		}()
		params, err := claimed.Spec.Bind(claimed.Run.Params)
		if err != nil { // the job was edited after the request, or an upstream job has started the run
			return failureOf(Permanent(fmt.Errorf("the run does not fit the job's current parameters, so its handler was not called: %w", err)))
		}
		if open := s.opts.OpenOutput; open != nil {
			run := s.runOf(&claimed, params)
			whole := &outputCopy{tail: claimed.Output, open: func() io.WriteCloser { return open(run) }}
			defer whole.close()
			claimed.Output = whole
		}
		return failureOf(handler(ctx, s.runOf(&claimed, params)))
	}
}

// runOf returns the Run that is passed to the handler.
func (s *Scheduler) runOf(claimed *runner.ClaimedRun, params jobdef.Values) Run {
	spec := claimed.Spec
	r := claimed.Run
	return Run{
		Job: spec.ID, Fire: r.Fire.Time(),
		Nominal:     r.Nominal.Time(),
		Attempt:     r.Attempt,
		Token:       r.Token,
		Cause:       Cause(r.Cause),
		After:       Trigger(r.Origin.Trigger()),
		LastAttempt: claimed.LastAttempt,
		LastSuccess: claimed.LastSuccess.Time(),
		Checkpoint:  Payload{claimed.Checkpoint.Payload()},
		Handler:     spec.HandlerName(),
		Payload:     Payload{spec.Payload},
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

		Params:         ParamValues{params},
		DeclaredParams: convertAll(spec.Params, publicParam),
	}
}

// failureOf inspects err, and returns nil for a success. The methods of err are user code, so the
// caller must recover from panics.
func failureOf(err error) *runner.Failure {
	if isNil(err) {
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

// panicError converts a handler's panic to an error. Stored errors are truncated, so the stack
// trace starts at the frame that panicked.
func panicError(value any, stack []byte) (err error) {
	defer func() {
		if recover() != nil { // formatting the value panicked too
			err = fmt.Errorf("panic with an unprintable value of type %T; stack trace:\n%s", value, trimPanicFrames(stack))
		}
	}()
	if cause, ok := value.(error); ok && !isNil(cause) {
		return fmt.Errorf("panic: %w\n%s", cause, trimPanicFrames(stack))
	}
	return fmt.Errorf("panic: %v\n%s", value, trimPanicFrames(stack))
}

// trimPanicFrames removes the frames of the runtime and of this package from the top of a stack
// trace. Each frame takes two lines.
func trimPanicFrames(stack []byte) []byte {
	at := bytes.LastIndex(stack, []byte("\npanic("))
	if at < 0 {
		return stack
	}
	rest := stack[at+1:]
	for bytes.HasPrefix(rest, []byte("panic(")) || bytes.HasPrefix(rest, []byte("runtime.")) {
		for range 2 {
			_, rest, _ = bytes.Cut(rest, []byte("\n"))
		}
	}
	if len(rest) == 0 {
		return stack
	}
	return rest
}
