package core

import (
	"context"
)

// Enqueue stores a task that calls this Kind's handler with args. It ignores the Handler and
// Payload fields of task. See [Scheduler.Enqueue].
func (k Kind[P]) Enqueue(ctx context.Context, s *Scheduler, args P, task Task) (Enqueued, error) {
	return k.With(Task{}).Enqueue(ctx, s, args, task)
}

// EnqueueAll stores a task for each element of args. If options is not nil, it returns the other
// fields of the task for args[i], such as its ID. See [Scheduler.EnqueueAll].
func (k Kind[P]) EnqueueAll(ctx context.Context, s *Scheduler, args []P, options func(i int) Task) ([]EnqueueResult, error) {
	return k.With(Task{}).EnqueueAll(ctx, s, args, options)
}

// With returns the Kind together with default options for its tasks:
//
//	var Newsletter = Email.With(core.Task{Queue: "bulk", Timeout: time.Minute})
func (k Kind[P]) With(defaults Task) Preset[P] { return Preset[P]{Kind: k, Defaults: defaults} }

// A Preset is a [Kind] with default options for the tasks that are enqueued through it. The defaults
// do not apply to [Kind.Job].
type Preset[P any] struct {
	Kind[P]

	// Defaults supplies each field that is zero in a task, except for the ID, which would make all tasks
	// duplicates. Labels and the fields of Retry are merged individually. A task with AtMostOnce ignores
	// the default Retry.
	Defaults Task
}

// Task returns task with the handler, the payload and the defaults filled in.
func (p Preset[P]) Task(args P, task Task) Task {
	task.Handler = string(p.Kind)
	task.Payload = JSON(args)
	task.fillFrom(&p.Defaults)
	return task
}

// Enqueue is like [Kind.Enqueue], with the defaults.
func (p Preset[P]) Enqueue(ctx context.Context, s *Scheduler, args P, task Task) (Enqueued, error) {
	return s.Enqueue(ctx, p.Task(args, task))
}

// EnqueueAll is like [Kind.EnqueueAll], with the defaults.
func (p Preset[P]) EnqueueAll(ctx context.Context, s *Scheduler, args []P, options func(i int) Task) ([]EnqueueResult, error) {
	tasks := make([]Task, len(args))
	for i := range args {
		var task Task
		if options != nil {
			task = options(i)
		}
		tasks[i] = p.Task(args[i], task)
	}
	return s.EnqueueAll(ctx, tasks)
}
