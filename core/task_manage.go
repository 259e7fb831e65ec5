package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Enqueued is the result of [Scheduler.Enqueue].
type Enqueued struct {
	Trigger // the task's job ID and its start time

	// Duplicate is true if a task with the same ID was already stored. Enqueue changed nothing, and
	// Trigger describes the stored task.
	Duplicate bool `json:"duplicate"`
}

// Enqueue stores a task. It returns when the store has committed the task, and does not wait for
// the task to run. Concurrent calls share their writes to the store.
//
// An invalid task causes a [*FieldError]. If the error is [ErrUncertain], the task may have been
// stored. You can safely repeat the call if the task has an ID.
func (s *Scheduler) Enqueue(ctx context.Context, task Task) (Enqueued, error) {
	job, err := task.job(s.clock.StoreTime())
	if err == nil && accessOf(ctx).allowsJob(RoleEditor, job) {
		err = s.registerQueue(ctx, job.QueueName())
	}
	if err != nil {
		return Enqueued{}, fmt.Errorf("enqueue task: %w", err)
	}
	req := newRequest("enqueue", job.ID, step.Event{Type: step.EventPut, Job: job, Create: true, Task: true, UniqueID: task.ID == ""})
	switch err := s.request(ctx, req); {
	case errors.Is(err, ErrExists):
		return Enqueued{Trigger: Trigger{Job: job.ID, Fire: req.spec.OneOff().Time()}, Duplicate: true}, nil
	case err != nil:
		return Enqueued{}, err
	}
	return Enqueued{Trigger: Trigger{Job: job.ID, Fire: req.fire.Time()}}, nil
}

// Enqueue stores a task that calls this Kind's handler with args. It ignores the Handler and
// Payload fields of task. See [Scheduler.Enqueue].
func (k Kind[P]) Enqueue(ctx context.Context, s *Scheduler, args P, task Task) (Enqueued, error) {
	task.Handler = string(k)
	task.Payload = JSON(args)
	return s.Enqueue(ctx, task)
}

// TaskID returns the job ID of this Kind's task with the given [Task.ID].
func (k Kind[P]) TaskID(id string) string { return TaskID(string(k), id) }

// RescheduleTask changes the start time of a waiting task. The id argument is the task's job ID. A
// zero or past time means now. If the task was waiting for a retry, it starts again with its first
// attempt.
//
// RescheduleTask returns [ErrNotFound] if the task does not exist or has finished. It returns
// [ErrInvalid] if the task is running.
func (s *Scheduler) RescheduleTask(ctx context.Context, id string, at time.Time) (Trigger, error) {
	req := newTaskRequest("reschedule", id, func(spec *jobdef.Spec, state *step.State) (step.Event, error) {
		if state.Idle() {
			return step.Event{}, errTaskFinished
		}
		if slices.ContainsFunc(state.Runs, func(r step.Run) bool { return r.Claim != "" }) {
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "the task is running",
				Remedy:  "wait for the attempt to end, or cancel the task",
			}
		}
		j := spec.Job
		j.Schedule = taskSchedule(at)
		return step.Event{Type: step.EventPut, Job: &j, Task: true}, j.Validate()
	})
	if err := s.request(ctx, req); err != nil {
		return Trigger{}, err
	}
	return Trigger{Job: id, Fire: req.fire.Time()}, nil
}

// CancelTask deletes an unfinished task. The id argument is the task's job ID. A waiting task never
// runs. If the task is running, its handler's context is cancelled and the attempt is not retried.
// The ID can then be enqueued again.
//
// CancelTask returns [ErrNotFound] if the task does not exist or has finished.
func (s *Scheduler) CancelTask(ctx context.Context, id string) error {
	return s.request(ctx, newTaskRequest("cancel", id, func(_ *jobdef.Spec, state *step.State) (step.Event, error) {
		if state.Idle() {
			return step.Event{}, errTaskFinished
		}
		return step.Event{Type: step.EventDelete, Task: true}, nil
	}))
}

// RetryTask runs a failed task again, with a new trigger and all of its retries. The id argument is
// the task's job ID.
//
// RetryTask returns [ErrNotFound] if the task does not exist. It returns [ErrInvalid] if the task
// has not failed, so a repeated call cannot run the task twice.
func (s *Scheduler) RetryTask(ctx context.Context, id string) (Trigger, error) {
	req := newTaskRequest("retry", id, func(_ *jobdef.Spec, state *step.State) (step.Event, error) {
		if !state.EndedInFailure() {
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "the task has not failed, or is already being retried",
				Remedy:  "check the task's status",
			}
		}
		return step.Event{Type: step.EventRunNow}, nil
	})
	if err := s.request(ctx, req); err != nil {
		return Trigger{}, err
	}
	return Trigger{Job: id, Fire: req.fire.Time()}, nil
}

var errTaskFinished = fmt.Errorf("pending task %w: the task has already finished", ErrNotFound)

// newTaskRequest returns a request whose event depends on the current record of a task.
func newTaskRequest(verb, id string, makeEvent func(*jobdef.Spec, *step.State) (step.Event, error)) *request {
	req := newRequest(verb, id, step.Event{})
	req.makeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		switch {
		case spec == nil && !strings.Contains(id, keyspace.TaskMark):
			return step.Event{}, fmt.Errorf("%w; a task's job ID has the form HANDLER%sID", ErrNotFound, keyspace.TaskMark)
		case spec == nil:
			return step.Event{}, ErrNotFound
		case !spec.IsTask():
			return step.Event{}, &FieldError{
				Field:   "id",
				Problem: "the job is not a task",
				Remedy:  "use the job ID that was returned when the task was enqueued",
			}
		}
		return makeEvent(spec, &req.state)
	}
	return req
}

// FailedTasks returns an iterator over the tasks whose last attempt failed, timed out or was lost.
// It also lists an at-most-once task that was skipped after a rollback of the store. The tasks are
// sorted by their expiry time. The iteration stops after the first error.
//
// The cost does not depend on the number of other tasks. Each status includes the error and the
// output of the failed attempt. To remove a task from the list, call [Scheduler.RetryTask] or
// [Scheduler.Delete].
func (s *Scheduler) FailedTasks(ctx context.Context) iter.Seq2[JobStatus, error] {
	return func(yield func(JobStatus, error) bool) {
		for q := (FailedTaskQuery{}); ; {
			tasks, next, err := s.FailedTaskPage(ctx, q)
			if err != nil {
				yield(JobStatus{}, err)
				return
			}
			for i := range tasks {
				if !yield(tasks[i], nil) {
					return
				}
			}
			q.After = next
			if next == "" {
				return
			}
		}
	}
}

// A FailedTaskQuery selects a page for [Scheduler.FailedTaskPage].
type FailedTaskQuery struct {
	After string // cursor returned with the previous page; empty for the first page
	Limit int    // maximum number of tasks; the default is 100, and the maximum is [MaxBatch]
	Brief bool   // omit errors and output, which cost one read for each task
}

// FailedTaskPage returns one page of [Scheduler.FailedTasks] and the cursor for the next page. The
// cursor is empty on the last page. It stays valid when tasks are retried or deleted.
func (s *Scheduler) FailedTaskPage(ctx context.Context, q FailedTaskQuery) (tasks []JobStatus, next string, err error) {
	fail := func(err error) ([]JobStatus, string, error) { return nil, "", fmt.Errorf("list failed tasks: %w", err) }
	keys, next, err := s.failedKeys(ctx, q)
	if err != nil {
		return fail(err)
	}
	if len(keys) == 0 {
		return nil, "", nil
	}
	names, err := s.podNames(ctx)
	if err != nil {
		return fail(err)
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return fail(err)
	}
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec == nil || !state.EndedInFailure() || !accessOf(ctx).allowsJob(RoleViewer, &spec.Job) {
			continue // the task may have been retried or deleted since the index was read
		}
		status := statusOf(recs[i].Version, spec, &state, s.clock.Now().Store)
		if !q.Brief {
			if err := s.addDetails(ctx, &status, &state, spec); err != nil {
				return fail(err)
			}
		}
		status.setPodNames(names)
		tasks = append(tasks, status)
	}
	return tasks, next, nil
}

// failedKeys reads the keys of a page of failed tasks from the index. A cursor holds the expiry
// time and the key of the page's last entry.
func (s *Scheduler) failedKeys(ctx context.Context, q FailedTaskQuery) (keys []string, next string, err error) {
	limit := min(cmp.Or(max(q.Limit, 0), failedPage), MaxBatch)
	index := DueQuery{Queue: keyspace.FailedQueue, Limit: min(limit+1, MaxBatch)}
	if q.After != "" {
		expiry, key, _ := strings.Cut(q.After, "-")
		at, err := strconv.ParseInt(expiry, 10, 64)
		id, keyErr := base64.RawURLEncoding.DecodeString(key)
		if err != nil || keyErr != nil || len(id) == 0 || at <= 0 || clock.Micros(at) > clock.MaxInstant {
			return nil, "", &FieldError{
				Field:   "after",
				Problem: "the cursor is not valid",
				Remedy:  "use the cursor that was returned with the previous page",
			}
		}
		index.From = clock.Micros(at).Time()
		index.AfterKey = string(id)
	}
	var recs []Record
	for page, err := range s.client.IndexPages(ctx, index) {
		if err != nil {
			return nil, "", err
		}
		recs = append(recs, page...)
		if len(recs) > limit {
			last := &recs[limit-1]
			return storeio.KeysOf(recs[:limit]), fmt.Sprintf("%d-%s", last.Due.UnixMicro(), base64.RawURLEncoding.EncodeToString([]byte(last.Key))), nil
		}
	}
	return storeio.KeysOf(recs), "", nil
}

// failedPage is the number of failed tasks that are read at a time.
const failedPage = 100

// CountFailedTasks returns the number of tasks that [Scheduler.FailedTasks] lists. It stops
// counting at limit.
func (s *Scheduler) CountFailedTasks(ctx context.Context, limit int) (int, error) {
	if !accessOf(ctx).AllowsAll(RoleViewer) { // only the first entries are checked, so that the cost stays bounded
		tasks, _, err := s.FailedTaskPage(ctx, FailedTaskQuery{Limit: MaxBatch, Brief: true})
		return min(len(tasks), limit), err
	}
	n, err := s.client.CountIndexed(ctx, DueQuery{Queue: keyspace.FailedQueue}, limit)
	if err != nil {
		return 0, fmt.Errorf("count failed tasks: %w", err)
	}
	return n, nil
}
