package core

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A Handler performs one attempt of a run. The handler's result determines what happens next:
//   - If the handler returns nil, the attempt succeeds. A nil pointer returned as an error also
//     counts as nil.
//   - If the handler returns an error or panics, the attempt fails and the job's [Retry] policy
//     applies.
//   - As an exception, the result of [Snooze] and an error that wraps [ErrInterrupted] are neither
//     a success nor a failure.
//
// The ctx argument carries the values of the context passed to [Scheduler.Run], but does not
// inherit that context's cancellation. The scheduler cancels ctx when the handler must stop.
// [context.Cause] gives the reason: [ErrTimeout], [ErrCancelled], [ErrSessionLost] or [ErrDrained].
// The deadline of ctx is the end of the attempt's timeout or the [Task.Deadline], whichever is earlier.
// Even then, ctx.Err returns [context.Canceled], so use the cause to recognize a timeout. That cause
// also matches [context.DeadlineExceeded].
//
// A handler that ignores the cancellation keeps running and keeps its worker. After five seconds,
// the scheduler ends the attempt without the handler's result and emits [EventStuck]. A job with two
// such handlers gets no further attempt until one of them returns.
type Handler func(ctx context.Context, run Run) error

// Middleware wraps a handler. The first element of [Options.Middleware] is the outermost wrapper.
type Middleware func(Handler) Handler

// Permanent marks err as not retryable, so the run fails at once. It returns nil if err is nil.
func Permanent(err error) error {
	if report.IsNil(err) {
		return nil
	}
	return &retryHintError{err: err, permanent: true}
}

// RetryAfter wraps err so that the next retry is delayed by at least d. [jobtype.Retry.Jitter] lengthens d by
// up to its fraction, so that throttled runs do not return together. The retry counts towards
// [jobtype.Retry.Max]. RetryAfter returns nil if err is nil.
func RetryAfter(err error, d time.Duration) error {
	if report.IsNil(err) {
		return nil
	}
	return &retryHintError{err: err, after: d}
}

// Snooze returns an error that postpones the run by d. A handler returns this error when it cannot
// do its work yet, for example because another service is busy. The run then gets another attempt,
// which does not count towards [jobtype.Retry.Max]. A run can snooze any number of times.
func Snooze(d time.Duration) error {
	d = max(0, min(d, validate.MaxDuration))
	return &retryHintError{err: fmt.Errorf("%w for %v", ErrSnoozed, d), after: d, snooze: true}
}

// ErrSnoozed lets [Middleware] recognize the result of [Snooze] with [errors.Is]. Returning
// ErrSnoozed itself does not postpone a run.
var ErrSnoozed = errors.New("snoozed")

// withoutTypedNil turns a typed nil from h into nil, so that middleware sees a success.
func withoutTypedNil(h Handler) Handler {
	return func(ctx context.Context, run Run) error {
		if err := h(ctx, run); !report.IsNil(err) {
			return err
		}
		return nil
	}
}

type retryHintError struct {
	err       error
	permanent bool
	snooze    bool
	after     time.Duration
}

func (v *retryHintError) Error() string { return v.err.Error() }

func (v *retryHintError) Unwrap() error { return v.err }

// A Kind associates a handler name with a payload type, so that the code that creates jobs and the
// code that runs them agree on the type. Declare each Kind once, as a constant:
//
//	const Digest core.Kind[DigestArgs] = "digest"
type Kind[P any] string

// Job returns a job with the given ID. The job uses this Kind as its handler name. The job's
// payload is the JSON encoding of args. Set the job's Schedule before storing the job.
func (k Kind[P]) Job(id string, args P) Job {
	return Job{ID: id, Handler: string(k), Payload: JSON(args)}
}

// Handle registers h with the scheduler s, using string(k) as the handler's name. For each run, the
// scheduler decodes the JSON payload into a value of type P and passes that value to h. If decoding
// fails, a job's run fails and is not retried. A task is retried, because during a rolling deploy
// another pod may understand its payload.
func (k Kind[P]) Handle(s *Scheduler, h func(ctx context.Context, run Run, args P) error) {
	s.Handle(string(k), func(ctx context.Context, run Run) error {
		var args P
		if err := run.Payload.Decode(&args); err != nil {
			err = fmt.Errorf("cannot decode the payload of job %s: %w", run.Job, err)
			if strings.Contains(run.Job, keyspace.TaskMark) {
				return err
			}
			return Permanent(err)
		}
		return h(ctx, run, args)
	})
}
