package taskcmd

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// selected returns the tasks on all pages of a query.
func selected(ctx context.Context, s client.Client, query core.TaskQuery) iter.Seq2[core.JobStatus, error] {
	if query.State == core.TaskFailed { // older servers have this method too
		return matching(ctx, s, &query, s.FailedTasks(ctx))
	}
	return func(yield func(core.JobStatus, error) bool) {
		q := query
		byID := explain.NeedsTaskScan(&q.TaskFilter)
		q.Brief = byID && q.Prefix == ""
		for {
			tasks, next, err := s.TaskPage(ctx, q)
			switch {
			case byID && isRefused(err):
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

// isRefused reports whether a server is too old to list tasks by ID, or has reached the bound of one
// page. The command then reads all jobs instead.
func isRefused(err error) bool {
	return errors.Is(err, core.ErrInvalid) || errors.Is(err, errors.ErrUnsupported)
}

// matching returns those of the jobs that are tasks and match a query.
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

// firstID returns the ID of the first task, or "" if there is none.
func firstID(tasks iter.Seq2[core.JobStatus, error]) (string, error) {
	for task, err := range tasks {
		return task.ID, err
	}
	return "", nil
}

// fullID returns the job ID of the only task whose own ID is id. It returns id itself if that is
// already a full ID, or if there is no such task.
func fullID(ctx context.Context, s client.Client, id string) (string, error) {
	if id == "" || (&core.Job{ID: id}).IsTask() {
		return id, nil
	}
	var found []string
	for q := (core.TaskQuery{TaskFilter: core.TaskFilter{IDPrefix: id}, Limit: 1}); ; {
		first, err := firstID(selected(ctx, s, q))
		if err != nil {
			return id, err
		}
		if first == "" {
			break
		}
		handler, own, _ := strings.Cut(first, "~")
		if own == id {
			found = append(found, first)
		}
		q.After = core.TaskID(handler, string(unicode.MaxRune)) // the handler's other matches have longer IDs
	}
	switch len(found) {
	case 0:
		return id, nil
	case 1:
		return found[0], nil
	}
	return id, &core.FieldError{
		Field:   "id",
		Problem: fmt.Sprintf("%d handlers have a task with the ID %q", len(found), id),
		Remedy:  "use one of the full IDs " + strings.Join(found, ", "),
	}
}
