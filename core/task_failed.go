package core

import (
	"context"
	"fmt"
	"iter"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// FailedTasks returns an iterator over the tasks whose last attempt failed, timed out or was lost.
// It also lists an at-most-once task that was skipped after a rollback of the store. The tasks are
// sorted by their expiry time. The iteration stops after the first error.
//
// The cost does not depend on the number of other tasks. Each status includes the error and the
// output of the failed attempt. To remove a task from the list, call [Scheduler.RetryTask] or
// [Scheduler.Delete].
func (s *Scheduler) FailedTasks(ctx context.Context) iter.Seq2[JobStatus, error] {
	return func(yield func(JobStatus, error) bool) {
		q := TaskQuery{State: TaskFailed}
		for {
			tasks, next, err := s.TaskPage(ctx, q)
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

// CountFailedTasks returns the number of tasks that [Scheduler.FailedTasks] lists. It stops
// counting at limit.
func (s *Scheduler) CountFailedTasks(ctx context.Context, limit int) (int, error) {
	if !authz.Of(ctx).AllowsAll(admintype.RoleViewer) { // only the first entries are checked, so that the cost stays bounded
		tasks, _, err := s.TaskPage(ctx, TaskQuery{State: TaskFailed, Limit: MaxBatch, Brief: true})
		return min(len(tasks), limit), err
	}
	n, err := s.client.CountIndexed(ctx, DueQuery{Queue: keyspace.FailedQueue}, limit)
	if err != nil {
		return 0, fmt.Errorf("count failed tasks: %w", err)
	}
	return n, nil
}
