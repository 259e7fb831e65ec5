package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
)

// TaskID returns the job ID of this Kind's task with the given [Task.ID].
func (k Kind[P]) TaskID(id string) string { return TaskID(string(k), id) }

// RescheduleTask changes the start time of a waiting task. The id argument is the task's job ID. A
// zero or past time means now. If the task was waiting for a retry, it starts again with its first
// attempt. To start that retry now without losing the task's place, use [Scheduler.RetryTask].
//
// RescheduleTask returns [ErrNotFound] if the task does not exist or has finished. It returns
// [ErrInvalid] if the task is running, or would not start before its deadline.
func (s *Scheduler) RescheduleTask(ctx context.Context, id string, at time.Time) (Trigger, error) {
	req := newTaskRequest("reschedule", id, func(spec *jobdef.Spec, state *step.State) (step.Event, error) {
		if state.Idle() {
			return step.Event{}, errTaskFinished
		}
		if state.HasClaim() {
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "the task is running",
				Remedy:  "wait for the attempt to end, or cancel the task",
			}
		}
		start := max(taskSchedule(at).Fixed(), s.clock.StoreTime())
		if err := checkStartBeforeDeadline(start.Time(), spec.Deadline); err != nil {
			return step.Event{}, err
		}
		j := spec.Job
		j.Schedule = Schedule(taskSchedule(at))
		return step.Event{Type: step.EventPut, Job: &j, Task: true}, j.Validate()
	})
	if err := s.requests.Do(ctx, req); err != nil {
		return Trigger{}, err
	}
	return Trigger{Job: id, Fire: req.Fire.Time()}, nil
}

// CancelTask deletes an unfinished task. The id argument is the task's job ID. A waiting task never
// runs. If the task is running, its handler's context is cancelled and the attempt is not retried.
// The ID can then be enqueued again.
//
// CancelTask returns [ErrNotFound] if the task does not exist or has finished. Like the other methods
// for one task, it returns [ErrInvalid] for a bare [Task.ID], so pass the result of [Kind.TaskID].
func (s *Scheduler) CancelTask(ctx context.Context, id string) error {
	req := newTaskRequest("cancel", id, func(_ *jobdef.Spec, state *step.State) (step.Event, error) {
		if state.Idle() {
			return step.Event{}, errTaskFinished
		}
		return step.Event{Type: step.EventDelete, Task: true}, nil
	})
	req.Deletes = true
	return s.requests.Do(ctx, req)
}

// RetryTask runs a failed task again, with a new trigger and all of its retries. The id argument is
// the task's job ID.
//
// If the task waits for a retry or is snoozed, RetryTask instead makes its next attempt due now. The
// task keeps its trigger, its count of attempts and, with [Task.Ordered], its place in its group.
//
// RetryTask returns [ErrNotFound] if the task does not exist. It returns [ErrInvalid] if the task
// is in any other state or its attempt is already due, so
// a repeated call cannot run the task twice.
func (s *Scheduler) RetryTask(ctx context.Context, id string) (Trigger, error) {
	req := newTaskRequest("retry", id, func(_ *jobdef.Spec, state *step.State) (step.Event, error) {
		return retryEvent(state), nil
	})
	if err := s.requests.Do(ctx, req); err != nil {
		return Trigger{}, err
	}
	return Trigger{Job: id, Fire: req.Fire.Time()}, nil
}

func retryEvent(state *step.State) step.Event {
	if state.EndedInFailure() {
		return step.Event{Type: step.EventRunNow}
	}
	return step.Event{Type: step.EventRetryNow}
}

// pauseTask applies a pause event, unless the task has started and not finished. A pause holds back only
// fire times, and such a task has none left. That includes a failed task whose manual retry is queued.
func (s *Scheduler) pauseTask(ctx context.Context, id string, pause step.Event) error {
	req := newTaskRequest("pause", id, func(_ *jobdef.Spec, state *step.State) (step.Event, error) {
		started := func(r step.Run) bool { // a cancelled run can belong to an earlier task with this ID
			return r.Cancel == "" && (!r.Fresh() || r.Manual())
		}
		if slices.ContainsFunc(state.Runs, started) {
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "the task has started, and a pause stops neither an attempt nor its retries",
				Remedy:  "cancel the task, reschedule it between attempts, or hold its group or queue",
			}
		}
		return pause, nil
	})
	return s.requests.Do(ctx, req)
}

var errTaskFinished = fmt.Errorf("pending task %w: the task has already finished", ErrNotFound)

// errOwnID rejects an ID without a handler. The tasks of several handlers often share an ID, so a guess
// could change the wrong task. Callers often ignore ErrNotFound, so the error must not match that.
func errOwnID() error {
	return &FieldError{
		Field:   "id",
		Problem: "the handler is missing",
		Remedy:  "use the job ID HANDLER" + keyspace.TaskMark + "ID, which Enqueue and TaskID return",
	}
}

func errNotATask() error {
	return &FieldError{
		Field:   "id",
		Problem: "the job is not a task",
		Remedy:  "use the job ID that was returned when the task was enqueued",
	}
}

// newTaskRequest returns a request whose event depends on the current record of a task.
func newTaskRequest(verb, id string, makeEvent func(*jobdef.Spec, *step.State) (step.Event, error)) *request.Request {
	req := request.New(verb, id, step.Event{})
	req.MakeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		switch {
		case spec == nil && !strings.Contains(id, keyspace.TaskMark):
			return step.Event{}, errOwnID()
		case spec == nil:
			return step.Event{}, ErrNotFound
		case !spec.IsTask():
			return step.Event{}, errNotATask()
		}
		return makeEvent(spec, &req.State)
	}
	return req
}
