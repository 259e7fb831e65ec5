package core

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A JobQuery filters the jobs returned by [Scheduler.Jobs]. Empty fields match all jobs.
type JobQuery struct {
	Prefix string // prefix of the job ID
	Queue  string
	Labels map[string]string // labels that a job must all have
	After  string            // return only IDs greater than this, for pagination
	Limit  int               // maximum number of jobs; 0 means no limit

	Deleted bool // also return deleted jobs that still have live runs

	// SkipTasks omits the tasks (see [Job.IsTask]). The cost of the query then does not depend on
	// the number of tasks.
	SkipTasks bool
}

// Jobs returns an iterator over the jobs that match q, ordered by ID. It reads the store page by
// page and stops after the first error. The outcomes in [JobStatus.Recent] omit their reason, error
// and output. Use [Scheduler.Job] to read those details.
func (s *Scheduler) Jobs(ctx context.Context, q JobQuery) iter.Seq2[JobStatus, error] {
	return func(yield func(JobStatus, error) bool) {
		names, err := s.beginListing(ctx)
		if err != nil {
			yield(JobStatus{}, fmt.Errorf("list jobs: %w", err))
			return
		}

		left := q.Limit
		access := authz.Of(ctx)
		for recs, err := range authz.VisiblePages(ctx, s.store, access, authz.Range{Prefix: q.Prefix, After: q.After, SkipTasks: q.SkipTasks}) {
			if err != nil {
				yield(JobStatus{}, fmt.Errorf("list jobs: %w", err))
				return
			}
			now := s.clock.Now().Store
			for i := range recs {
				if q.SkipTasks && strings.Contains(recs[i].Key, keyspace.TaskMark) {
					continue
				}
				state, spec := step.DecodeRecord(&recs[i])
				if spec == nil || !q.selects(spec, &state) || !access.AllowsJob(admintype.RoleViewer, &spec.Job) {
					continue
				}
				status := statusOf(recs[i].Version, spec, &state, now)
				status.setPodNames(names)
				if !yield(status, nil) {
					return
				}
				left--
				if left == 0 {
					return
				}
			}
		}
	}
}

// beginListing returns the result of podNames, or ErrMigrated if the jobs have left the store.
func (s *Scheduler) beginListing(ctx context.Context) (names map[string]string, err error) {
	move, err := s.client.CurrentMove(ctx)
	if move.Gone() {
		return nil, move.MigratedError()
	}
	if err != nil {
		return nil, err
	}
	return s.requests.PodNames(ctx)
}

func (q *JobQuery) selects(spec *jobdef.Spec, state *step.State) bool {
	wantedIfDeleted := q.Deleted && len(state.Runs) > 0
	if state.Mode == step.ModeDeleted && !wantedIfDeleted {
		return false
	}
	if q.SkipTasks && spec.IsTask() {
		return false
	}
	if q.Queue != "" && q.Queue != spec.QueueName() {
		return false
	}
	for k, v := range q.Labels {
		if spec.Labels[k] != v {
			return false
		}
	}
	return true
}
