package client

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/rpc"
)

// Client is the set of operations that commands use to manage jobs. A method that has the name of a
// [core.Scheduler] method behaves like that method and returns the same errors.
type Client interface {
	rpc.Forwarded

	Edit(ctx context.Context, id string, change func(*core.Job) error) error
	PutAll(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error]

	// EnqueueBatch stores the tasks that [rpc.BatchLen] allows. See [rpc.Local.EnqueueBatch].
	EnqueueBatch(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error)
}

// FromScheduler returns a Client that accesses the store directly through s.
func FromScheduler(s *core.Scheduler) Client {
	return &rpc.Local{Client: admin.New(s), Backend: s.Store()}
}

// JobReader reads jobs and their status. A [core.Scheduler] implements it, too.
type JobReader interface {
	Job(ctx context.Context, id string) (core.JobStatus, error)
	Jobs(ctx context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error]
}

// CalendarReader reads calendars of excluded dates. A [core.Scheduler] implements it, too.
type CalendarReader interface {
	Calendars(ctx context.Context) ([]core.Calendar, error)
}
