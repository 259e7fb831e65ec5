package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
)

// Enqueued is the result of [Scheduler.Enqueue].
type Enqueued struct {
	Trigger // the task's job ID and its start time

	// Duplicate is true if a task with the same ID was already stored. Enqueue changed nothing, and
	// Trigger describes the stored task.
	Duplicate bool `json:"duplicate"`

	// Replaced is true if a task with [Task.Debounce] has replaced one that had not started, so that
	// one run serves both calls.
	Replaced bool `json:"replaced,omitempty"`
}

// Enqueue stores a task. It returns when the store has committed the task, and does not wait for
// the task to run. Concurrent calls share their writes to the store. To store many tasks from one
// goroutine, use [Scheduler.EnqueueAll].
//
// An invalid task causes a [*FieldError]. If the error is [ErrUncertain], the task may have been
// stored. You can safely repeat the call if the task has an ID, is still within its retention, and
// has neither [Task.Debounce] nor [Task.UniqueWhileUnfinished].
//
// If the store's response is lost, Enqueue tries to confirm a new task for five minutes, or for half of the
// task's retention if that is shorter. With Debounce or UniqueWhileUnfinished, the limit is 30 seconds. A
// write that replaces a stored task is resent until ctx ends.
func (s *Scheduler) Enqueue(ctx context.Context, task Task) (Enqueued, error) {
	if s.opts.OnEnqueue == nil {
		return s.enqueue(ctx, &task, nil)
	}
	result := s.enqueueWithHook(ctx, []Task{task})[0]
	return result.Enqueued, result.Err
}

// enqueue stores one task. ticket is nil unless the task shares a ticket with others.
func (s *Scheduler) enqueue(ctx context.Context, task *Task, ticket *request.SharedTicket) (Enqueued, error) {
	job, err := task.validDefinition(&s.taskIDs, s.clock.StoreTime())
	access := authz.Of(ctx)
	allowed := err == nil && access.AllowsJob(admintype.RoleEditor, job) && access.AllowsStoringID(job.ID)
	if allowed {
		s.noteQueue(job)
		err = errors.Join(s.requireOnFailureJobs(ctx, task), s.registerQueue(ctx, job.QueueName()))
	}
	if err != nil {
		return Enqueued{}, fmt.Errorf("enqueue task: %w", err)
	}
	if task.Debounce == 0 || !allowed {
		return s.putTask(ctx, task, job, ticket)
	}
	key := debounceKey{job: job.ID, queue: job.QueueName()}
	return s.debounced.do(ctx, key, func() (Enqueued, error) { return s.putTask(ctx, task, job, ticket) })
}

// putTask stores the job that stands for a task.
func (s *Scheduler) putTask(ctx context.Context, task *Task, job *jobdef.Job, ticket *request.SharedTicket) (Enqueued, error) {
	req := request.New("enqueue", job.ID, step.Event{
		Type:     step.EventPut,
		Job:      job,
		Create:   task.Debounce == 0,
		ReuseID:  task.UniqueWhileUnfinished,
		Task:     true,
		UniqueID: task.ID == "",
		Debounce: task.debounce(),
	})
	req.Ticket = ticket
	if !task.At.IsZero() {
		req.MinTicket = job.FireSchedule().Fixed()
	}
	err := s.requests.Do(ctx, req)
	switch {
	case errors.Is(err, ErrExists):
		return Enqueued{Job: job.ID, Fire: req.Spec.OneOff().Time(), Duplicate: true}, nil
	case err != nil:
		return Enqueued{}, err
	}
	return Enqueued{Job: job.ID, Fire: req.Fire.Time(), Replaced: req.Effects.Replaced}, nil
}
