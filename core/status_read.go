package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Job returns a job's definition and current status. It returns [ErrNotFound] if the job does not
// exist.
func (s *Scheduler) Job(ctx context.Context, id string) (JobStatus, error) {
	status, err := s.Inspect(ctx, id)
	if err == nil && status.Deleted {
		return JobStatus{}, fmt.Errorf("get job %q: %w", id, ErrNotFound)
	}
	return status, err
}

// Inspect is like [Scheduler.Job], but it can also return a job that was deleted while it had
// active runs. In that case, [JobStatus.Deleted] is true. The deleted job stays readable until its
// runs have ended and its tombstone (deletion marker) has expired.
func (s *Scheduler) Inspect(ctx context.Context, id string) (JobStatus, error) {
	fail := func(err error) (JobStatus, error) { return JobStatus{}, fmt.Errorf("get job %q: %w", id, err) }
	recs, err := s.store.Get(ctx, GetQuery{Keys: []string{keyspace.JobPrefix + id}, Spec: true})
	if err != nil {
		return fail(err)
	}
	state, spec := step.DecodeRecord(&recs[0])
	gone := state.Mode == step.ModeDeleted && len(state.Runs)+len(state.Recent) == 0

	access := authz.Of(ctx)
	outOfScope := spec != nil && !gone && !access.AllowsJob(admintype.RoleViewer, &spec.Job)
	if !access.AdmitsID(admintype.RoleViewer, id) || outOfScope {
		return fail(authz.Forbidden(ctx, admintype.RoleViewer, "this job"))
	}
	if spec == nil {
		return fail(s.requests.MissingJob(ctx, &recs[0]))
	}
	if gone {
		return fail(ErrNotFound)
	}

	status := statusOf(recs[0].Version, spec, &state, s.clock.Now().Store)
	names, err := s.requests.PodNames(ctx)
	if err != nil {
		return fail(err)
	}
	if err := s.addDetails(ctx, &status, &state, spec); err != nil {
		return fail(err)
	}
	if err := s.addRunsWith(ctx, &status); err != nil {
		return fail(err)
	}
	status.setPodNames(names)
	return status, nil
}

// setPodNames fills in the pod names from a map of session IDs to names.
func (s *JobStatus) setPodNames(names map[string]string) {
	for i := range s.Pending {
		s.Pending[i].Pod = names[s.Pending[i].Session]
		nameAttempts(s.Pending[i].Attempts, names)
	}
	if s.PodFailure != nil {
		nameOutcome(&s.PodFailure.Latest, names)
	}
	for i := range s.IrregularFailures {
		nameOutcome(&s.IrregularFailures[i], names)
	}
	for i := range s.Recent {
		nameOutcome(&s.Recent[i], names)
	}
}

func nameOutcome(o *Outcome, names map[string]string) {
	o.Pod = cmp.Or(o.Pod, names[o.Session])
	list := o.Attempts.All()
	nameAttempts(list, names)
	o.Attempts = jobtype.AttemptsOf(list)
}

func nameAttempts(list []jobtype.Attempt, names map[string]string) {
	for i := range list {
		list[i].Pod = cmp.Or(list[i].Pod, names[list[i].Session])
	}
}

// addDetails adds the details that are stored only in the record's history to the recent outcomes.
func (s *Scheduler) addDetails(ctx context.Context, status *JobStatus, state *step.State, spec *jobdef.Spec) error {
	if !slices.ContainsFunc(state.Recent, func(r step.RecentOutcome) bool { return r.HasDetails }) {
		return nil
	}
	entries, err := storeio.History(ctx, s.store.Log, keyspace.JobPrefix+spec.ID)
	if err != nil {
		return err
	}
	for i := range entries {
		o, err := step.DecodeOutcome(entries[i].Data)
		if err != nil {
			continue // keep the abbreviated outcome
		}
		for j := range status.Recent {
			if r := &status.Recent[j]; r.Fire.Equal(o.Fire) && r.Kind == o.Kind && r.Attempt == o.Attempt {
				// The end of a skipped range may have been undone.
				o.Count = r.Count
				o.Through = r.Through
				*r = o.Outcome
			}
		}
	}
	return nil
}
