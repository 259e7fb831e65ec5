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

// A readerWith does not read again a job that its caller has read with all details.
type readerWith struct {
	JobReader

	known *core.JobStatus
}

func (r readerWith) Job(ctx context.Context, id string) (core.JobStatus, error) {
	if id == r.known.ID {
		return *r.known, nil
	}
	return r.JobReader.Job(ctx, id)
}

// KnownJobs holds jobs or tasks by ID. The value is nil for one that does not exist. A job whose state
// is unknown has no entry, for example because it is outside the reader's scope.
type KnownJobs map[string]*core.JobStatus

// ReadRequiredJobs returns the upstream jobs that the joins among jobs require. It reads up to
// limit of them, because a list can omit a job that exists, or the details of its history.
func ReadRequiredJobs(ctx context.Context, s JobReader, jobs []core.JobStatus, limit int) (KnownJobs, error) {
	ids := requiredIDs(jobs)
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

	read := map[string]bool{}
	readOnce := func(ids []string) error {
		for _, id := range ids {
			if read[id] || len(read) >= limit {
				continue
			}
			read[id] = true
			if err := required.Read(ctx, s, id); err != nil {
				return err
			}
		}
		return nil
	}
	unlisted := func(ids []string) []string {
		return slices.DeleteFunc(ids, func(id string) bool { return !unread[id] })
	}
	if err := readOnce(unlisted(awaitedIDs(jobs))); err != nil {
		return required, err
	}
	if err := readOnce(required.needingDetails(jobs)); err != nil {
		return required, err
	}
	err := readOnce(unlisted(ids)) // the rest can only cause a notice, so it must not use up the limit
	return required, err
}

// needingDetails returns the IDs of the joins that are under repair, each after its upstream jobs.
func (r KnownJobs) needingDetails(jobs []core.JobStatus) (ids []string) {
	for i := range jobs {
		if join := &jobs[i]; r.underRepair(join) {
			ids = append(ids, join.Requires...)
			ids = append(ids, join.ID)
		}
	}
	return ids
}

// underRepair reports whether the upstream jobs of a join with a time window have had both unsuccessful
// and unscheduled runs, and are not yet back on schedule. A list omits the times for which those runs were.
func (r KnownJobs) underRepair(join *core.JobStatus) bool {
	if join.RequiresWithin == 0 {
		return false
	}
	var unsuccessful, unscheduled, ongoing bool
	for _, id := range join.Requires {
		upstream := r[id]
		if upstream == nil || upstream.Schedule == core.Manual() {
			continue
		}
		for i := range upstream.Recent {
			failed := upstream.Recent[i].Kind != core.Succeeded
			manual := explain.IsManual(upstream.Recent[i].Fire)
			unsuccessful = unsuccessful || failed
			unscheduled = unscheduled || manual
			ongoing = ongoing || i == 0 && (failed || manual)
		}
	}
	return unsuccessful && unscheduled && ongoing
}

// withDetails returns j with the history that [ReadRequiredJobs] has read, if any.
func (x *Judge) withDetails(j *core.JobStatus) *core.JobStatus {
	detailed := *j
	if read := x.Required[j.ID]; read != nil {
		detailed.Recent = read.Recent
		detailed.Pending = read.Pending
	}
	return &detailed
}

// awaitedIDs returns the IDs of the jobs that can block a join among jobs, with duplicates. A join
// with a time window can be blocked by any job that it requires.
func awaitedIDs(jobs []core.JobStatus) []string {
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

// requiredIDs returns the IDs that the joins among jobs require, with duplicates.
func requiredIDs(jobs []core.JobStatus) []string {
	var ids []string
	for i := range jobs {
		ids = append(ids, jobs[i].Requires...)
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
