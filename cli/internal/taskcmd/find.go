package taskcmd

import (
	"context"
	"errors"
	"iter"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// selected returns the tasks on all pages of a query.
func selected(ctx context.Context, s client.Client, query core.TaskQuery) iter.Seq2[core.JobStatus, error] {
	return func(yield func(core.JobStatus, error) bool) {
		q := query
		byID := explain.NeedsTaskScan(&q.TaskFilter)
		q.Brief = byID && q.Prefix == ""
		for {
			tasks, next, err := s.TaskPage(ctx, q)
			switch {
			case byID && errors.Is(err, core.ErrInvalid): // the page has reached its bound, so read all jobs instead
				matching(ctx, s, &q, s.Jobs(ctx, core.JobQuery{Prefix: explain.TaskJobPrefix(&q.TaskFilter), After: q.After}))(yield)
				return
			case err != nil:
				yield(core.JobStatus{}, err)
				return
			}
			for i := range tasks {
				if !yield(tasks[i], nil) {
					return
				}
			}
			if next == "" {
				return
			}
			q.After = next
		}
	}
}

// matching returns the tasks in jobs that match q.
func matching(ctx context.Context, s client.Client, q *core.TaskQuery, jobs iter.Seq2[core.JobStatus, error]) iter.Seq2[core.JobStatus, error] {
	return func(yield func(core.JobStatus, error) bool) {
		now, err := s.Now(ctx)
		if err != nil {
			yield(core.JobStatus{}, err)
			return
		}
		for job, err := range jobs {
			wanted := err != nil || q.Matches(&job.Job) && explain.TaskMatches(&q.TaskFilter, &job, now)
			if wanted && !yield(job, err) {
				return
			}
		}
	}
}
