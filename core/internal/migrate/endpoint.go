package migrate

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// An endpoint is a store that takes part in a backup, a restore or a migration. Its methods work on
// batches of records and retry temporary errors.
type endpoint struct {
	*storeio.Conn
	host  Host
	store storeio.Store
	clock *clock.Clock
	gaps  *gapLog // nil except in a restore
}

// endpointOf returns an endpoint that accepts any epoch.
func endpointOf(host Host) *endpoint {
	client := host.requests.Records()
	return &endpoint{Conn: client.Persistent(), host: host, store: client.Store, clock: client.Clock}
}

// newEndpoint connects to the host's store. The endpoint's writes fail if the epoch changes
// afterwards.
func newEndpoint(ctx context.Context, host Host) (*endpoint, error) {
	if err := authz.RequireAdmin(ctx); err != nil {
		return nil, err
	}
	e := endpointOf(host)
	err := e.Retry(ctx, func(ctx context.Context) (err error) {
		if _, err := e.Client.Initialize(ctx); err != nil {
			return err
		}
		_, env, err := host.requests.Env(ctx) // also makes the clock follow the store's time
		e.Epoch = env.Epoch
		return err
	})
	return e, err
}

func (e *endpoint) now() clock.Micros { return e.clock.StoreTime() }

// pages returns an iterator over the records with a key prefix.
func (e *endpoint) pages(ctx context.Context, query storetype.ListQuery) iter.Seq2[[]storetype.Record, error] {
	query.Limit = storetype.MaxBatch
	return storeio.ListPages(ctx, func(ctx context.Context, q storetype.ListQuery) ([]storetype.Record, error) {
		return storeio.Read(ctx, e.Conn, e.store.List, q)
	}, query)
}

// sharedPages returns an iterator over the durable records that are not jobs. A new kind of record
// is included unless it is added to the exceptions here.
func (e *endpoint) sharedPages(ctx context.Context) iter.Seq2[[]storetype.Record, error] {
	excluded := []string{keyspace.JobPrefix, keyspace.OutputPrefix, keyspace.SessionPrefix, keyspace.EscrowPrefix}
	prefixOf := func(key string) int {
		return slices.IndexFunc(excluded, func(p string) bool { return strings.HasPrefix(key, p) })
	}
	list := func(ctx context.Context, q storetype.ListQuery) ([]storetype.Record, error) {
		if i := prefixOf(q.After); i >= 0 {
			q.After = max(q.After, excluded[i]+"\U0010FFFF") // skips the rest of that range
		}
		return storeio.Read(ctx, e.Conn, e.store.List, q)
	}
	return func(yield func([]storetype.Record, error) bool) {
		local := []string{keyspace.MetaKey, keyspace.CensusKey, keyspace.RosterKey, keyspace.ProblemsKey}
		for recs, err := range storeio.ListPages(ctx, list, storetype.ListQuery{Limit: storeio.PageSize, Spec: true}) {
			recs = slices.DeleteFunc(recs, func(r storetype.Record) bool {
				return slices.Contains(local, r.Key) || prefixOf(r.Key) >= 0
			})
			if err == nil && len(recs) == 0 {
				continue
			}
			if !yield(recs, err) {
				return
			}
		}
	}
}

// allPages returns an iterator over all durable records, with the jobs last.
func (e *endpoint) allPages(ctx context.Context) iter.Seq2[[]storetype.Record, error] {
	return func(yield func([]storetype.Record, error) bool) {
		for page, err := range e.sharedPages(ctx) {
			if !yield(page, err) || err != nil {
				return
			}
		}
		e.pages(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: true})(yield)
	}
}

// indexed returns up to limit entries of an index queue that are due before to, after the entry at
// the cursor. It advances the cursor, and resets it at the end of the range.
func (e *endpoint) indexed(ctx context.Context, cursor *storetype.DueQuery, to clock.Micros, limit int) ([]storetype.Record, error) {
	q := *cursor
	q.To = to.Time()
	q.Limit = limit
	recs, err := storeio.Read(ctx, e.Conn, func(ctx context.Context, q storetype.DueQuery) ([]storetype.Record, error) {
		for page, err := range e.Client.IndexPages(ctx, q) {
			return page, err
		}
		return nil, nil
	}, q)

	cursor.From = time.Time{}
	cursor.AfterKey = ""
	if len(recs) > 0 {
		cursor.From = recs[len(recs)-1].Due
		cursor.AfterKey = recs[len(recs)-1].Key
	}
	return recs, err
}

// A changeFunc is the change function of an update by the migration itself.
type changeFunc func(i int, rec *storetype.Record) (*storetype.Op, error)

func (f changeFunc) ignoringMove(i int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
	return f(i, rec)
}

// updateRecords changes records that the caller has read.
func (e *endpoint) updateRecords(ctx context.Context, recs []storetype.Record, change changeFunc) error {
	return e.Update(ctx, storeio.Update{Known: recs, WithSpec: true, Guard: storeio.Unguarded, Change: change.ignoringMove})
}

// updateKeys is like updateRecords, but reads the records first.
func (e *endpoint) updateKeys(ctx context.Context, keys []string, change changeFunc) error {
	return e.Update(ctx, storeio.Update{Keys: keys, WithSpec: true, Guard: storeio.Unguarded, Change: change.ignoringMove})
}

// updateAll changes the records that match a query, one page at a time.
func (e *endpoint) updateAll(ctx context.Context, query storetype.ListQuery, change changeFunc) error {
	for page, err := range e.pages(ctx, query) {
		if err == nil {
			err = e.updateRecords(ctx, page, change)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *endpoint) ping(ctx context.Context) (stamp *storeio.Stamp, err error) {
	err = e.Retry(ctx, func(ctx context.Context) (err error) {
		stamp, err = e.Client.Ping(ctx)
		return err
	})
	return stamp, err
}

// readMove returns the store's current move.
func (e *endpoint) readMove(ctx context.Context) (*meta.Move, error) {
	return storeio.Read(ctx, e.Conn, e.Client.MoveWithin, 0)
}

// standbySince returns the standby that a starting pod has recorded since the store's move was read
// as old, or nil. Only a store without a move can go on standby.
func (e *endpoint) standbySince(ctx context.Context, old *meta.Move) *meta.Move {
	if old != nil {
		return nil
	}
	if move, err := e.readMove(ctx); err == nil && move.OnStandby() {
		return move
	}
	return nil
}

// recentMove returns the store's move as it was a moment ago.
func (e *endpoint) recentMove(ctx context.Context) (*meta.Move, error) {
	return storeio.Read(ctx, e.Conn, e.Client.MoveWithin, storeio.MoveRecheck)
}

// startMove replaces the move that has the ID old with next. It keeps a move that already has the
// ID of next.
func (e *endpoint) startMove(ctx context.Context, old clock.Micros, next *meta.Move) error {
	return e.writeMove(ctx, func(move *meta.Move) (*meta.Move, error) {
		if move.IDOrZero() == next.ID {
			return move, nil
		}
		if move.IDOrZero() != old {
			return nil, errSuperseded
		}
		if move.Evacuating() && next.PeerFull != move.PeerFull { // the records in escrow would be lost
			return nil, fmt.Errorf("%w: the backend is taking its jobs back from %s, which was full; "+
				"finish that migration first, or use belfry migrate --abandon if that backend is lost", errs.ErrRefused, move.Peer)
		}
		return next, nil
	})
}

// editMove changes the store's move, provided that it has the given ID.
func (e *endpoint) editMove(ctx context.Context, id clock.Micros, edit func(*meta.Move) error) error {
	return e.writeMove(ctx, func(move *meta.Move) (*meta.Move, error) {
		if move.IDOrZero() != id {
			return nil, errSuperseded
		}
		next := *move
		return &next, edit(&next)
	})
}

func (e *endpoint) writeMove(ctx context.Context, change func(*meta.Move) (*meta.Move, error)) error {
	defer e.Client.ForgetMove()
	return e.updateKeys(ctx, []string{keyspace.MetaKey}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		m, err := meta.Decode(rec.State)
		if err != nil {
			return nil, err
		}
		old := m.Move
		m.Move, err = change(old)
		if err != nil {
			return nil, err
		}
		announce := old.IDOrZero() != m.Move.ID || old.Active() != m.Move.Active()
		return &storetype.Op{New: storetype.Record{State: meta.Encode(m)}, Announce: announce}, nil
	})
}
