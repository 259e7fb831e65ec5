package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// The end of a run is not announced, so WaitTask polls. The interval grows with the time waited.
const (
	minWaitPoll   = 2 * time.Millisecond
	maxWaitPoll   = time.Second
	waitPollShare = 8
)

// WaitTask waits until a task has an outcome, and returns that outcome. The id argument is the
// task's job ID. A task that has failed or was cancelled causes no error, so check [jobtype.Outcome.Kind].
// If a debounced task is enqueued again and again, WaitTask returns the first success that serves
// the calls made before it.
//
// WaitTask adds about an eighth to the time waited, and at most a second. Concurrent calls share
// their reads. It returns [ErrNotFound] if the task does not exist, and the error of ctx if ctx ends
// first. It keeps waiting if the store becomes unreachable.
//
// A handler that calls WaitTask keeps its worker, which the awaited task may need. Use
// [JobStatus.Done] and [Snooze] there instead.
//
// If a waiting task has passed its deadline, WaitTask records that outcome at once, even during a hold.
func (s *Scheduler) WaitTask(ctx context.Context, id string) (Outcome, error) {
	fail := func(err error) (Outcome, error) { return Outcome{}, fmt.Errorf("wait for task %q: %w", id, err) }
	w := taskWait{scheduler: s, id: id}
	began := s.clock.Now().Mono
	for {
		pause := s.nextPause()
		outcome, err := w.poll(ctx)
		switch {
		case err != nil && (w.from == 0 || isPermanent(err)):
			return fail(err)
		case err == nil && outcome.Kind != 0:
			return outcome, nil
		}
		waited := s.clock.Now().Mono - began
		interval := max(minWaitPoll, min(waited/waitPollShare, maxWaitPoll))
		if err := pause(ctx, interval, waited); err != nil {
			return fail(err)
		}
	}
}

// A simulatedStore is the store of package belfrytest, whose pods run only while a test needs them.
type simulatedStore interface {
	NextPause() func(ctx context.Context, interval, waited time.Duration) error
}

// nextPause returns the function that waits after the next poll. A simulated store extends the interval
// while no record changes, so call nextPause before the poll.
func (s *Scheduler) nextPause() func(ctx context.Context, interval, waited time.Duration) error {
	if simulated, ok := s.store.(simulatedStore); ok {
		return simulated.NextPause()
	}
	return func(ctx context.Context, interval, _ time.Duration) error {
		ctxtime.Sleep(ctx, interval)
		return ctx.Err()
	}
}

// A taskWait is the state of one call of WaitTask.
type taskWait struct {
	scheduler *Scheduler
	id        string
	from      clock.Micros // earliest fire time whose success ends the wait; 0 before the first read
}

// poll reads the task. The outcome has no Kind if the wait continues.
func (w *taskWait) poll(ctx context.Context) (Outcome, error) {
	s := w.scheduler
	rec, err := s.client.Get(ctx, keyspace.JobPrefix+w.id)
	if err != nil {
		return Outcome{}, err
	}
	state, spec := step.DecodeRecord(&rec)
	access := authz.Of(ctx)
	switch {
	case !access.AdmitsID(admintype.RoleViewer, w.id), spec != nil && !access.AllowsJob(admintype.RoleViewer, &spec.Job):
		return Outcome{}, authz.Forbidden(ctx, admintype.RoleViewer, "this job")
	case spec == nil && w.from == 0 && !strings.Contains(w.id, keyspace.TaskMark):
		return Outcome{}, errOwnID()
	case spec == nil:
		return w.missing(ctx, &rec)
	case spec.Problem != nil:
		return Outcome{}, fmt.Errorf("%w: %w", ErrFormat, spec.Problem)
	case !spec.IsTask():
		return Outcome{}, errNotATask()
	}

	if w.from == 0 {
		w.from = max(1, min(spec.OneOff(), max(state.Last, state.Manual)+1))
	}
	serves := func(o step.RecentOutcome) bool { return o.Kind == Succeeded && o.Fire >= w.from }
	switch success := slices.IndexFunc(state.Recent, serves); {
	case state.Idle():
		return w.outcome(ctx, spec, &state, len(state.Recent)-1)
	case success >= 0:
		return w.outcome(ctx, spec, &state, success)
	case spec.MissesDeadline(s.clock.StoreTime()):
		// The pods find a task deep in a backlog only slowly. The next poll reads the result.
		return Outcome{}, s.requests.Do(authz.With(ctx, authz.Full), &request.Request{Verb: "end", Id: w.id, Events: []step.Event{{Type: step.EventWake}}})
	}
	return Outcome{}, nil
}

// missing handles a task without a record. Cancelling a task that has waited long removes it at once.
func (w *taskWait) missing(ctx context.Context, rec *Record) (Outcome, error) {
	err := w.scheduler.requests.MissingJob(ctx, rec)
	if w.from != 0 && errors.Is(err, ErrNotFound) && !errors.Is(err, ErrMigrating) {
		return w.cancelled(), nil
	}
	return Outcome{}, err
}

func (w *taskWait) cancelled() Outcome {
	return Outcome{Job: w.id, Kind: Cancelled, Count: 1, Reason: "deleted"}
}

// outcome returns the i-th recent outcome with its details. A negative i means that the record keeps
// no outcome, because the task was cancelled or discarded.
func (w *taskWait) outcome(ctx context.Context, spec *jobdef.Spec, state *step.State, i int) (Outcome, error) {
	s := w.scheduler
	status := statusOf(0, spec, state, s.clock.StoreTime())
	switch {
	case i >= 0:
		names, err := s.requests.PodNames(ctx)
		if err == nil {
			err = s.addDetails(ctx, &status, state, spec)
		}
		status.setPodNames(names)
		return status.Recent[len(status.Recent)-1-i], err
	case status.PodFailure != nil && !status.Deleted:
		return status.PodFailure.Latest, nil
	case status.Deleted:
		return w.cancelled(), nil
	case state.Counts.Succeeded == 0:
		return Outcome{}, fmt.Errorf("outcome %w: the task was imported after it had ended", ErrNotFound)
	}
	return Outcome{Job: w.id, Fire: spec.OneOff().Time(), Kind: Succeeded, Count: 1}, nil
}
