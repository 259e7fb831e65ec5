package core

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/validate"
)

// checkOnFailure rejects a task whose payload a later Enqueue could replace before the OnFailure jobs have
// read it.
func (t *Task) checkOnFailure(c *validate.Errors) {
	if len(t.OnFailure) > 0 && !t.Payload.IsZero() && (t.UniqueWhileUnfinished || t.Debounce != 0) {
		c.Field("on_failure", "the next task with this ID could replace the failed payload before these jobs have read it",
			"omit the payload and use only the ID, or remove unique_while_unfinished and debounce")
	}
}

// requireOnFailureJobs rejects a task whose failure would trigger a job that does not exist. It remembers the
// jobs that it has found.
func (s *Scheduler) requireOnFailureJobs(ctx context.Context, task *Task) error {
	for _, id := range task.OnFailure {
		if _, found := s.failureJobs.Load(id); found {
			continue
		}
		switch _, err := s.Job(ctx, id); {
		case err == nil:
			s.failureJobs.Store(id, true)
		case errors.Is(err, ErrNotFound): // after any other error, the task is still stored if possible
			return &FieldError{Field: "on_failure", Problem: fmt.Sprintf("the job %q does not exist", id), Remedy: "store the job first"}
		}
	}
	return nil
}
