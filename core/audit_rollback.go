package core

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// Rollback restores an earlier definition of a job from the audit log, and returns that definition.
// It also restores a deleted job with its pause and its [JobStatus.Source], but without the job's
// counts and history.
//
// If entry is empty, Rollback undoes the job's latest edit or its deletion. Otherwise entry is the
// ID of an edit in the job's audit log, and Rollback undoes that edit and all later ones. A
// rollback is itself an edit. Rollback returns [ErrNotFound] if the log has no such edit.
func (s *Scheduler) Rollback(ctx context.Context, id, entry string) (Job, error) {
	wrap := func(err error) error { return fmt.Errorf("roll back job %q: %w", id, err) }
	if !accessOf(ctx).admitsID(RoleEditor, id) {
		return Job{}, wrap(forbidden(ctx, RoleEditor, "this job"))
	}

	var latest AuditEntry // names the source of a deleted job
	for e, err := range s.Audit(ctx, AuditQuery{Job: id, Edits: true}) {
		if latest.ID == "" {
			latest = e
		}
		switch {
		case err != nil:
			return Job{}, wrap(err)
		case entry != "" && e.ID != entry:
			continue
		case e.Before == nil:
			return Job{}, wrap(&FieldError{
				Field:   "entry",
				Problem: "this edit created the job, so there is no earlier definition",
				Remedy:  "choose another edit from the job's history, or delete the job",
			})
		}

		var job Job
		if err := json.Unmarshal(e.Before, &job); err != nil {
			return Job{}, wrap(err)
		}
		job.Revision = 0 // a lower revision would be ignored
		if earlier := job.internal(); earlier.UpgradePayload() {
			job.Payload = Payload{earlier.Payload}
		}
		if err := job.internal().ValidateStored(); err != nil {
			return Job{}, wrap(err)
		}

		req := s.newRollback(id, &job, &e, latest.Source)
		if err := s.request(ctx, req); err != nil || latest.Source == "" {
			return job, err
		}
		set := storeio.Update{Keys: []string{records.SyncKey(jobsource.File(latest.Source))}, Guard: storeio.Unguarded, Change: records.MarkPartial}
		if err := s.client.Persistent().Update(ctx, set); err != nil {
			return job, fmt.Errorf("job %q was rolled back, but its set could not be updated: %v", id, err) //nolint:errorlint // the caller must not retry the rollback
		}
		return job, nil
	}
	return Job{}, wrap(fmt.Errorf("edit %w in the audit log; belfry job history lists the edits that the store keeps", ErrNotFound))
}

// newRollback returns the request that puts job, which is the definition from before the undone
// edit. A job that still exists keeps its source, and a deleted job gets lastSource.
func (s *Scheduler) newRollback(id string, job *Job, undone *AuditEntry, lastSource string) *request {
	req := newRequest("roll back", id, step.Event{})
	req.makes = step.EventPut
	req.creates = true
	req.makeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		put := step.Event{Type: step.EventPut, Job: job.internal(), Reason: "rollback of " + undone.ID, Source: step.PutSource{Name: lastSource}}
		if spec != nil {
			put.Source = step.SourceOf(spec)
		}
		put.Source.Past = true
		if pause := undone.Paused; pause != nil {
			inEffect := pause.Until.IsZero() || clock.FromTime(pause.Until) > s.clock.StoreTime()
			if inEffect {
				put.Source.Paused = (*step.Paused)(pause)
			}
		}
		return put, nil
	}
	return req
}
