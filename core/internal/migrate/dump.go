package migrate

import (
	"context"
	"fmt"
	"iter"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// Items returns an iterator over everything durable in the store, which stops after the first error.
func (host Host) Items(ctx context.Context) iter.Seq2[admintype.Item, error] {
	return func(yield func(admintype.Item, error) bool) {
		if err := host.dump(ctx, func(it admintype.Item) bool { return yield(it, nil) }); err != nil {
			yield(admintype.Item{}, err)
		}
	}
}

// dump passes everything durable in the store to yield, until yield returns false. Tasks are
// converted to JSON, which is the format of backups.
func (host Host) dump(ctx context.Context, yield func(admintype.Item) bool) error {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return err
	}
	before, err := e.requireAllJobs(ctx)
	if err != nil {
		return err
	}

	for page, err := range storeio.LogPages(ctx, e.readLog, storetype.LogQuery{Limit: storeio.PageSize}) {
		if err != nil || !yield(admintype.Item{History: page}) {
			return err
		}
	}
	for page, err := range e.allPages(ctx) {
		if err != nil {
			return err
		}
		if more, err := e.dumpPage(ctx, page, yield); !more {
			return err
		}
	}

	after, err := e.requireAllJobs(ctx)
	if err != nil {
		return err
	}
	stamp, err := e.ping(ctx)
	if err != nil {
		return err
	}
	if after.IDOrZero() != before.IDOrZero() || stamp.Epoch != e.Epoch {
		return fmt.Errorf("the store's data was replaced while it was being read; try again: %w", errs.ErrConflict)
	}
	return nil
}

func (e *endpoint) dumpPage(ctx context.Context, page []storetype.Record, yield func(admintype.Item) bool) (more bool, err error) {
	parcels := make([]*parcel, 0, len(page))
	for i := range page {
		if !meta.IsSealed(page[i].State) {
			parcels = append(parcels, newParcel(&page[i]))
		}
	}
	for batch, err := range e.withHistory(ctx, parcels) {
		if err != nil {
			return false, err
		}
		for _, p := range batch {
			if !yield(admintype.Item{Record: step.Expand(p.rec), History: p.history}) {
				return false, nil
			}
		}
	}
	return true, nil
}

// requireAllJobs returns the store's move, or an error if some jobs may be in another store.
func (e *endpoint) requireAllJobs(ctx context.Context) (*meta.Move, error) {
	move, err := e.readMove(ctx)
	switch {
	case err != nil:
		return nil, err
	case move.Gone():
		return nil, move.MigratedError()
	case move.Active():
		return nil, fmt.Errorf("%w, so it may not have all jobs; belfry doctor shows what to do", errs.ErrMigrating)
	}
	return move, nil
}

// HoldsJob reports whether a record is a job or a task that has not been deleted.
func HoldsJob(rec *storetype.Record) bool { return newParcel(rec).holdsJob() }
