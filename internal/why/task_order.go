package why

import (
	"context"
	"errors"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// readTaskInFront finds the ordered task that holds up a waiting task.
func (f *Facts) readTaskInFront(ctx context.Context, s Source) error {
	if f.job.TaskState(f.now) != core.TaskWaiting {
		return nil
	}
	var front core.JobStatus
	id, err := s.TaskInFront(ctx, f.job.ID)
	if id != "" {
		front, err = s.Job(ctx, id)
	}
	switch {
	case errors.Is(err, core.ErrForbidden):
		f.inFront = "a task outside your scope"
	case errors.Is(err, core.ErrNotFound): // the task has just been cancelled
	case err != nil:
		return err
	case id != "":
		f.inFront = id + ", which is " + explain.TaskStateText(&front, f.now) + "; see belfry why " + explain.ShellQuote(id)
	}
	return nil
}
