package health

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A JobReader reads a job's status, as [core.Scheduler.Job] does.
type JobReader interface {
	Job(ctx context.Context, id string) (core.JobStatus, error)
}

// KnownJobs holds jobs or tasks by ID. The value is nil for one that does not exist. A job whose state
// is unknown has no entry, for example because it is outside the reader's scope.
type KnownJobs map[string]*core.JobStatus

// ReadRequiredJobs returns the upstream jobs that the joins among jobs wait for. It reads up to
// limit of them, because a list can omit a job that exists, or the details of its history.
func ReadRequiredJobs(ctx context.Context, s JobReader, jobs []core.JobStatus, limit int) (KnownJobs, error) {
	ids := relevantUpstreamIDs(jobs)
	unread := map[string]bool{}
	for _, id := range ids {
		unread[id] = true
	}

	required := KnownJobs{}
	for i := range jobs {
		if j := &jobs[i]; unread[j.ID] && !j.Deleted {
			required[j.ID] = j
			delete(unread, j.ID)
		}
	}
	for _, id := range required.rerunSinceJoin(jobs) {
		unread[id] = true
	}
	for _, id := range ids {
		if !unread[id] || limit == 0 {
			continue
		}
		delete(unread, id)
		limit--
		if err := required.Read(ctx, s, id); err != nil {
			return nil, err
		}
	}
	return required, nil
}

// rerunSinceJoin returns the jobs that have had an unscheduled success since the latest success of a join
// with a time window. A list omits the time for which such a run was, and so whether it was a repair.
func (r KnownJobs) rerunSinceJoin(jobs []core.JobStatus) (ids []string) {
	for i := range jobs {
		join := &jobs[i]
		for _, id := range join.Requires {
			upstream := r[id]
			if join.RequiresWithin == 0 || upstream == nil || upstream.Next.IsZero() {
				continue
			}
			rerun := func(o core.Outcome) bool {
				return o.Kind == core.Succeeded && o.Ended.After(join.LastSuccess) && explain.IsManual(&upstream.Job, o.Fire)
			}
			if slices.ContainsFunc(upstream.Recent, rerun) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// relevantUpstreamIDs returns the IDs that the joins among jobs wait for, with duplicates. The
// rules about a time window need all required jobs.
func relevantUpstreamIDs(jobs []core.JobStatus) []string {
	var ids []string
	for i := range jobs {
		switch j := &jobs[i]; {
		case j.Join == nil:
		case j.RequiresWithin > 0:
			ids = append(ids, j.Requires...)
		default:
			ids = append(ids, j.Join.Missing...)
		}
	}
	return ids
}

// Read adds the job with the given ID to r, unless its state is unknown.
func (r KnownJobs) Read(ctx context.Context, s JobReader, id string) error {
	job, err := s.Job(ctx, id)
	switch {
	case errors.Is(err, core.ErrForbidden), errors.Is(err, core.ErrMigrated): // the state is unknown
	case errors.Is(err, core.ErrNotFound):
		r[id] = nil
	case err != nil:
		return err
	default:
		r[id] = &job
	}
	return nil
}
