package core

import (
	"context"
	"fmt"
	"iter"
)

// An Item is one unit of a dump: a record with its history, or a part of the incident log.
type Item struct {
	Record  Record  // Version is not used; Key is empty for a part of the incident log
	History []Entry // oldest first
}

// IsJob reports whether the item is a job or a task that has not been deleted.
func (it *Item) IsJob() bool {
	p := newParcel(&it.Record)
	return p.isJob() && !p.deleted()
}

// Dump returns an iterator over everything durable in the store, for [Scheduler.Load]. Package
// transfer writes a dump to a file. The iteration stops after the first error.
//
// Pods may keep running. Each record is consistent in itself, but different records are read at
// different times. Dump returns [ErrMigrating] or [ErrMigrated] if some jobs may be in another
// store.
func (s *Scheduler) Dump(ctx context.Context) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if err := s.dump(ctx, func(it Item) bool { return yield(it, nil) }); err != nil {
			yield(Item{}, err)
		}
	}
}

func (s *Scheduler) dump(ctx context.Context, yield func(Item) bool) error {
	e, err := newEndpoint(ctx, s)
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
	stamp, err := query(ctx, e.conn, func(ctx context.Context, c *storeCalls) (*storeStamp, error) { return c.ping(ctx) }, s.calls)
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
