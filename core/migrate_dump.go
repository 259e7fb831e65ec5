package core

import (
	"context"
	"fmt"
)

// dumpStore passes everything durable in the store to yield, until yield returns false.
func dumpStore(ctx context.Context, host transferHost, yield func(Item) bool) error {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return err
	}
	before, err := e.requireAllJobs(ctx)
	if err != nil {
		return err
	}
	for page, err := range e.logPages(ctx, LogQuery{Limit: listPage}) {
		if err != nil || !yield(Item{History: page}) {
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
	stamp, err := query(ctx, e.conn, func(ctx context.Context, c *storeCalls) (*storeStamp, error) { return c.ping(ctx) }, e.calls)
	if err == nil && (after.id() != before.id() || stamp.epoch != e.epoch) {
		return fmt.Errorf("the store's data was replaced while it was being read; try again: %w", ErrConflict)
	}
	return err
}

func (e *endpoint) dumpPage(ctx context.Context, page []Record, yield func(Item) bool) (more bool, err error) {
	parcels := make([]*parcel, 0, len(page))
	for i := range page {
		if !isSealed(page[i].State) {
			parcels = append(parcels, newParcel(&page[i]))
		}
	}
	for batch, err := range e.withHistory(ctx, parcels) {
		if err != nil {
			return false, err
		}
		for _, p := range batch {
			if !yield(Item{Record: p.rec, History: p.history}) {
				return false, nil
			}
		}
	}
	return true, nil
}

// requireAllJobs returns the store's move, or an error if some jobs may be in another store.
func (e *endpoint) requireAllJobs(ctx context.Context) (*move, error) {
	mv, err := e.readMove(ctx)
	switch {
	case err != nil:
		return nil, err
	case mv.gone():
		return nil, mv.errMigrated()
	case mv.active():
		return nil, fmt.Errorf("%w, so it may not have all jobs; belfry doctor shows what to do", ErrMigrating)
	}
	return mv, nil
}

// holdsJob reports whether a record is a job or a task that has not been deleted.
func holdsJob(rec *Record) bool {
	p := newParcel(rec)
	return p.isJob() && !p.deleted()
}
