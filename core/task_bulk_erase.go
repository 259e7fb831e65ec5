package core

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// rewriteBatch is the number of entries in one call of an [IncidentRewriter].
const rewriteBatch = 64

func errCannotErase() error {
	return &FieldError{Field: "action", Problem: "this backend cannot change its incident log", Remedy: "delete the tasks without erasing their errors"}
}

// eraseNext deletes the tasks that follow a position. It reads the incident log before the first deletion,
// while the tasks still show their queues and groups, and again for the failures that have happened since.
func (b *bulkChange) eraseNext(ctx context.Context, after string) error {
	if after == "" {
		unattributed, err := b.eraseIncidents(ctx)
		if err != nil {
			return err
		}
		if b.After == "" {
			b.result.Unattributed = unattributed
		}
	}
	if err := b.changeNext(ctx, after); err != nil || b.result.After != "" || b.DryRun {
		return err
	}
	_, err := b.eraseIncidents(ctx)
	return err
}

// A taskIncident is an incident with an error, whose task's ID matches the change.
type taskIncident struct {
	entry   Entry
	outcome step.StoredOutcome
}

// eraseIncidents makes one pass over the incident log. See [TaskChanges] for the result.
func (b *bulkChange) eraseIncidents(ctx context.Context) (unattributed int, err error) {
	for page, err := range storeio.LogPages(ctx, b.scheduler.store.Log, LogQuery{Limit: changeBatch}) {
		if err != nil {
			return 0, err
		}
		incidents, keys := b.taskIncidents(page)
		recs, err := b.scheduler.client.FailFast().Get(ctx, GetQuery{Keys: keys, Spec: true})
		if err != nil {
			return 0, err
		}
		var erased []Entry
		for i := range incidents {
			in := &incidents[i]
			erase, known := b.erases(&in.outcome, &recs[i])
			switch {
			case erase:
				in.entry.Data = step.EncodeErased(&in.outcome)
				erased = append(erased, in.entry)
			case !known:
				unattributed++
			}
		}
		if err := b.rewrite(ctx, erased); err != nil {
			return 0, err
		}
	}
	return unattributed, nil
}

// taskIncidents returns the candidates on a page of the log, and the key of each.
func (b *bulkChange) taskIncidents(page []Entry) (incidents []taskIncident, keys []string) {
	for _, entry := range page {
		if !strings.Contains(entry.Key, keyspace.TaskMark) || !b.matchesKey(entry.Key) {
			continue
		}
		outcome, err := step.DecodeOutcome(entry.Data)
		if err == nil && outcome.HasHandlerText() && b.access.AdmitsID(admintype.RoleEditor, outcome.Job) {
			incidents = append(incidents, taskIncident{entry, outcome})
			keys = append(keys, entry.Key)
		}
	}
	return incidents, keys
}

// erases reports whether the change covers an incident, given the current record of its task's ID. known is
// false if that depends on a queue or group that nothing shows.
func (b *bulkChange) erases(o *step.StoredOutcome, rec *Record) (erase, known bool) {
	state, spec := step.DecodeRecord(rec)
	exists := spec != nil && spec.Problem == nil && state.Mode != step.ModeDeleted
	if exists && !b.selects(taskindex.StateOf(&state, spec.Group, b.now)) {
		return false, true
	}

	job := &jobdef.Job{ID: o.Job, Handler: lane.HandlerOf(rec.Key), Queue: o.Queue, Group: o.Group}
	switch {
	case exists && b.covers(&spec.Job):
		return true, true
	case o.Queue != "":
		return b.covers(job), true
	case exists || !b.access.AllowsAnyJob(admintype.RoleEditor, o.Job):
		return false, true
	}
	idDecides := b.Queue == "" && b.Group == ""
	return idDecides, idDecides
}

func (b *bulkChange) covers(job *jobdef.Job) bool {
	return b.matches(job) && b.access.AllowsJob(admintype.RoleEditor, job)
}

func (b *bulkChange) rewrite(ctx context.Context, entries []Entry) error {
	if b.DryRun {
		b.result.Errors += len(entries)
		return nil
	}
	rewriter, _ := As[IncidentRewriter](b.scheduler.store) // run has checked it
	for batch := range slices.Chunk(entries, rewriteBatch) {
		switch err := rewriter.RewriteIncidents(ctx, batch); {
		case errors.Is(err, errors.ErrUnsupported): // from a wrapper around the store
			return errCannotErase()
		case err != nil:
			return err
		}
		b.result.Errors += len(batch)
	}
	return nil
}
