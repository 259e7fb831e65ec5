package admin

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// Rollback restores an earlier definition of a job from the audit log, and returns that definition.
// It also restores a deleted job with its pause and its [core.JobStatus.Source], but without the job's
// counts and history.
//
// If entry is empty, Rollback undoes the job's latest edit or its deletion. Otherwise entry is the
// ID of an edit in the job's audit log, and Rollback undoes that edit and all later ones. A
// rollback is itself an edit. Rollback returns [core.ErrNotFound] if the log has no such edit.
func (c *Client) Rollback(ctx context.Context, id, entry string) (core.Job, error) {
	wrap := func(err error) error { return fmt.Errorf("roll back job %q: %w", id, err) }
	if !authz.Of(ctx).AdmitsID(admintype.RoleEditor, id) {
		return core.Job{}, wrap(authz.Forbidden(ctx, admintype.RoleEditor, "this job"))
	}

	var latest admintype.AuditEntry // names the source of a deleted job
	for e, err := range c.Audit(ctx, admintype.AuditQuery{Job: id, Edits: true}) {
		if latest.ID == "" {
			latest = e
		}
		switch {
		case err != nil:
			return core.Job{}, wrap(err)
		case entry != "" && e.ID != entry:
			continue
		case e.Before == nil:
			return core.Job{}, wrap(&core.FieldError{
				Field:   "entry",
				Problem: "this edit created the job, so there is no earlier definition",
				Remedy:  "choose another edit from the job's history, or delete the job",
			})
		}

		var job core.Job
		if err := json.Unmarshal(e.Before, &job); err != nil {
			return core.Job{}, wrap(err)
		}
		job.Revision = 0 // a lower revision would be ignored
		earlier := (*jobdef.Job)(&job)
		earlier.UpgradePayload()
		if err := earlier.ValidateStored(); err != nil {
			return core.Job{}, wrap(err)
		}

		req := c.newRollback(id, &job, &e, latest.Source)
		if err := c.requests.Do(ctx, req); err != nil || latest.Source == "" {
			return job, err
		}
		set := storeio.Update{Keys: []string{records.SyncKey(jobsource.File(latest.Source))}, Guard: storeio.Unguarded, Change: records.MarkPartial}
		if err := c.client.Persistent().Update(ctx, set); err != nil {
			return job, fmt.Errorf("job %q was rolled back, but its set could not be updated: %v", id, err) //nolint:errorlint // the caller must not retry the rollback
		}
		return job, nil
	}
	return core.Job{}, wrap(fmt.Errorf("edit %w in the audit log; belfry job history lists the edits that the store keeps", core.ErrNotFound))
}

// newRollback returns the request that puts job, which is the definition from before the undone
// edit. A job that still exists keeps its source, and a deleted job gets lastSource.
func (c *Client) newRollback(id string, job *core.Job, undone *admintype.AuditEntry, lastSource string) *request.Request {
	req := request.New("roll back", id, step.Event{})
	req.Makes = step.EventPut
	req.Creates = true
	req.MakeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		put := step.Event{Type: step.EventPut, Job: (*jobdef.Job)(job), Reason: "rollback of " + undone.ID, Source: step.PutSource{Name: lastSource}}
		if spec != nil {
			put.Source = step.SourceOf(spec)
		}
		put.Source.Past = true
		if pause := undone.Paused; pause != nil {
			inEffect := pause.Until.IsZero() || clock.FromTime(pause.Until) > c.clock.StoreTime()
			if inEffect {
				put.Source.Paused = pause
			}
		}
		return put, nil
	}
	return req
}
