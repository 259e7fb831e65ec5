package core

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// An endpoint is a store that takes part in a backup, a restore or a migration. Its methods work on
// batches of records and retry temporary errors.
type endpoint struct {
	*conn
	host  transferHost
	store Store
	clock *clock
}

// endpointOf returns an endpoint that accepts any epoch.
func endpointOf(host transferHost) *endpoint {
	client := host.Client()
	return &endpoint{conn: client.persistent(), host: host, store: client.store, clock: client.clock}
}

// newEndpoint connects to the host's store. The endpoint's writes fail if the epoch changes afterwards.
func newEndpoint(ctx context.Context, host transferHost) (*endpoint, error) {
	if err := host.Authorize(ctx); err != nil {
		return nil, err
	}
	e := endpointOf(host)
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		if _, err := e.calls.stripeCount(ctx); err != nil {
			return err
		}
		e.epoch, err = host.Connect(ctx)
		return err
	})
	return e, err
}

func (e *endpoint) now() micros { return e.clock.storeTime() }

// pages returns an iterator over the records with a key prefix.
func (e *endpoint) pages(ctx context.Context, q ListQuery) iter.Seq2[[]Record, error] {
	q.Limit = MaxBatch
	return listPages(ctx, func(ctx context.Context, q ListQuery) ([]Record, error) { return query(ctx, e.conn, e.store.List, q) }, q)
}

// sharedPages returns an iterator over the durable records that are not jobs. A new kind of record
// is included unless it is added to the exceptions here.
func (e *endpoint) sharedPages(ctx context.Context) iter.Seq2[[]Record, error] {
	excluded := []string{jobPrefix, outputPrefix, SessionPrefix, escrowPrefix}
	prefixOf := func(key string) int {
		return slices.IndexFunc(excluded, func(p string) bool { return strings.HasPrefix(key, p) })
	}
	list := func(ctx context.Context, q ListQuery) ([]Record, error) {
		if i := prefixOf(q.After); i >= 0 {
			q.After = max(q.After, excluded[i]+"\U0010FFFF") // skips the rest of that range
		}
		return query(ctx, e.conn, e.store.List, q)
	}
	return func(yield func([]Record, error) bool) {
		for recs, err := range listPages(ctx, list, ListQuery{Limit: listPage, Spec: true}) {
			recs = slices.DeleteFunc(recs, func(r Record) bool { return r.Key == metaKey || r.Key == censusKey || prefixOf(r.Key) >= 0 })
			if err == nil && len(recs) == 0 {
				continue
			}
			if !yield(recs, err) {
				return
			}
		}
	}
}

// indexed returns up to limit entries of an index queue that are due before to, after the entry at
// the cursor. It advances the cursor, and resets it at the end of the range.
func (e *endpoint) indexed(ctx context.Context, cursor *DueQuery, to micros, limit int) ([]Record, error) {
	q := *cursor
	q.To, q.Limit = to.time(), limit
	recs, err := query(ctx, e.conn, func(ctx context.Context, q DueQuery) ([]Record, error) {
		for page, err := range e.calls.indexPages(ctx, q) {
			return page, err
		}
		return nil, nil
	}, q)
	if cursor.From, cursor.AfterKey = (time.Time{}), ""; len(recs) > 0 {
		cursor.From, cursor.AfterKey = recs[len(recs)-1].Due, recs[len(recs)-1].Key
	}
	return recs, err
}

// A changeFunc is the change function of an update by the migration itself.
type changeFunc func(i int, rec *Record) (*Op, error)

func (f changeFunc) ignoringMove(i int, rec *Record, _ *move) (*Op, error) { return f(i, rec) }

// updateRecords changes records that the caller has read.
func (e *endpoint) updateRecords(ctx context.Context, recs []Record, change changeFunc) error {
	return e.update(ctx, update{known: recs, withSpec: true, guard: unguarded, change: change.ignoringMove})
}

// updateKeys is like updateRecords, but reads the records first.
func (e *endpoint) updateKeys(ctx context.Context, keys []string, change changeFunc) error {
	return e.update(ctx, update{keys: keys, withSpec: true, guard: unguarded, change: change.ignoringMove})
}

// readMove returns the store's current move.
func (e *endpoint) readMove(ctx context.Context) (*move, error) {
	return query(ctx, e.conn, e.calls.moveWithin, 0)
}

// errSuperseded stops a process whose move is no longer the store's current move.
var errSuperseded = errors.New("another command has reversed, abandoned or replaced this migration; check the state of both backends with belfry doctor")

// startMove replaces the move that has the ID old with next. It keeps a move that already has the ID of next.
func (e *endpoint) startMove(ctx context.Context, old micros, next *move) error {
	return e.writeMove(ctx, func(mv *move) (*move, error) {
		if mv.id() == next.ID {
			return mv, nil
		}
		if mv.id() != old {
			return nil, errSuperseded
		}
		if mv.evacuating() && next.PeerFull != mv.PeerFull { // the records in escrow would be lost
			return nil, fmt.Errorf("%w: the backend is taking its jobs back from %s, which was full; "+
				"finish that migration first, or use belfry migrate --abandon if that backend is lost", ErrRefused, mv.Peer)
		}
		return next, nil
	})
}

// editMove changes the store's move, provided that it has the given ID.
func (e *endpoint) editMove(ctx context.Context, id micros, edit func(*move) error) error {
	return e.writeMove(ctx, func(mv *move) (*move, error) {
		if mv.id() != id {
			return nil, errSuperseded
		}
		next := *mv
		return &next, edit(&next)
	})
}

func (e *endpoint) writeMove(ctx context.Context, change func(*move) (*move, error)) error {
	defer e.calls.forgetMove()
	return e.updateKeys(ctx, []string{metaKey}, func(_ int, rec *Record) (*Op, error) {
		m, err := decodeMeta(rec.State)
		if err != nil {
			return nil, err
		}
		old := m.Move
		if m.Move, err = change(old); err != nil {
			return nil, err
		}
		announce := old.id() != m.Move.ID || old.active() != m.Move.active()
		return &Op{New: Record{State: encodeMeta(m)}, Announce: announce}, nil
	})
}

// allPages returns an iterator over all durable records, with the jobs last.
func (e *endpoint) allPages(ctx context.Context) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		for page, err := range e.sharedPages(ctx) {
			if !yield(page, err) || err != nil {
				return
			}
		}
		e.pages(ctx, ListQuery{Prefix: jobPrefix, Spec: true})(yield)
	}
}
