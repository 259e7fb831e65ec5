package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// mergeCaveat follows every recommendation of a merge.
const mergeCaveat = "a merge leaves out the backup's tokens, holds and cordons"

// begin checks the store and records the restore in it.
func (r *restorer) begin(ctx context.Context, e *endpoint) (*meta.Move, error) {
	old, err := e.readMove(ctx)
	if err != nil {
		return nil, err
	}
	move, err := r.replaceMove(ctx, e, old)
	if err != nil {
		if standby := e.standbySince(ctx, old); standby != nil {
			return r.replaceMove(ctx, e, standby)
		}
	}
	return move, err
}

// replaceMove is like begin for a store whose move is old.
func (r *restorer) replaceMove(ctx context.Context, e *endpoint, old *meta.Move) (*meta.Move, error) {
	switch {
	case r.sameBackup(old) && !old.Tidied: // the restore was interrupted
		return old, nil
	case old.Active() && old.KeepsCopies():
		return nil, fmt.Errorf("%w: it is %s; finish that, or run belfry migrate --abandon", errs.ErrMigrating, old.Describe())
	case old.Active() && old.Role != meta.RoleStandby && !r.options.Merge:
		return nil, fmt.Errorf("%w: it is %s; finish that, or use --merge to add the missing jobs from this backup instead (%s)",
			errs.ErrMigrating, old.Describe(), mergeCaveat)
	case old.Gone() && !r.options.Merge:
		return nil, fmt.Errorf("%w, and this backend holds their sealed copies; empty it first, or use --merge to replace the copies (%s)",
			old.MigratedError(), mergeCaveat)
	}

	own, err := r.firstEstablishedJob(ctx, e, old)
	if err != nil {
		return nil, err
	}
	switch {
	case own == "", r.options.Merge:
	case r.sameBackup(old):
		return nil, fmt.Errorf("the job %q %w in the backend, because this backup has already been restored there", own, errs.ErrExists)
	default:
		return nil, fmt.Errorf("the job %q %w in the backend; restore into an empty backend, or use --merge to add only the missing jobs (%s); "+
			"to keep everything, stop the pods, back up this backend, restore the first backup into an empty backend "+
			"whose pods have --standby, and merge the second", own, errs.ErrExists, mergeCaveat)
	}

	move := &meta.Move{
		ID:       max(e.now(), old.IDOrZero()+1),
		Role:     meta.RoleRestore,
		Peer:     r.options.Name,
		Merge:    r.options.Merge,
		Total:    r.options.Total,
		Updated:  e.now(),
		OldSeals: old.HasSeals(),
	}
	if own == "" {
		move.Into = e.Epoch
	}
	if !old.Outgoing() {
		move.Origin = old.OriginOrZero()
	}
	if err := e.startMove(ctx, old.IDOrZero(), move); err != nil {
		return nil, err
	}
	ctxtime.Sleep(ctx, storeio.MoveSettle) // pods must know that a missing downstream job may still arrive
	return move, ctx.Err()
}

// sameBackup reports whether move is a restore of the same backup.
func (r *restorer) sameBackup(move *meta.Move) bool {
	return move != nil && move.Role == meta.RoleRestore && move.Peer == r.options.Name
}

// firstEstablishedJob returns the ID of a job which shows that the store is in use, or "" if there
// is none. The jobs that pods store by themselves after a loss do not show that.
func (r *restorer) firstEstablishedJob(ctx context.Context, e *endpoint, old *meta.Move) (string, error) {
	if old.OnStandby() {
		return "", nil // its jobs wait, except for tasks whose IDs no backup can have
	}
	newSets, err := r.setsSinceDump(ctx, e, old)
	if err != nil {
		return "", err
	}
	for page, err := range e.pages(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: len(newSets) > 0}) {
		if err != nil {
			return "", err
		}
		for i := range page {
			id := strings.TrimPrefix(page[i].Key, keyspace.JobPrefix)
			if isOwnJob(&page[i]) && !jobdef.OfNotifier(id) && !r.declaredSinceDump(&page[i], newSets) {
				return id, nil
			}
		}
	}
	return "", nil
}

// setsSinceDump returns the names of the job sets that the store first saw after the dump was taken.
// It returns none for a merge, which replaces no job, or if jobs have moved into the store before.
func (r *restorer) setsSinceDump(ctx context.Context, e *endpoint, old *meta.Move) (map[string]bool, error) {
	names := map[string]bool{}
	movedBefore := old != nil && old.Role != meta.RoleStandby
	if r.options.Merge || r.options.Taken.IsZero() || movedBefore {
		return names, nil
	}
	for page, err := range e.pages(ctx, storetype.ListQuery{Prefix: keyspace.SyncPrefix}) {
		if err != nil {
			return nil, err
		}
		for i := range page {
			set, err := records.DecodeSync(&page[i])
			if err != nil || len(set.Ranks) == 0 {
				continue
			}
			if first := slices.Min(slices.Collect(maps.Values(set.Ranks))); first > clock.FromTime(r.options.Taken) {
				names[set.Name] = true
			}
		}
	}
	return names, nil
}

// declaredSinceDump reports whether one of the sets has defined a job after the dump was taken.
func (r *restorer) declaredSinceDump(rec *storetype.Record, sets map[string]bool) bool {
	spec, err := jobdef.DecodeRecord(rec)
	return err == nil && sets[jobsource.File(spec.Source)] && newParcel(rec).definedAt() > clock.FromTime(r.options.Taken)
}

// isOwnJob reports whether a record is a job that exists in its store regardless of any move.
func isOwnJob(rec *storetype.Record) bool {
	p := newParcel(rec)
	return p.seal == nil && !p.deleted() && !p.state.Transit.Waits()
}
