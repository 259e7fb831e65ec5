package core

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// stripeCount returns the store's number of stripes. In a new store, it first creates the metadata
// record that fixes this number.
func (c *storeCalls) stripeCount(ctx context.Context) (int, error) {
	if n := c.stripes.Load(); n > 0 {
		return int(n), nil
	}
	sent := c.clock.now().mono
	var stored meta
	err := c.update(ctx, update{
		keys:  []string{metaKey},
		guard: unguarded,
		change: func(_ int, rec *Record, _ *move) (*Op, error) {
			m, standby, err := c.initialMeta(ctx, rec)
			if err != nil {
				return nil, err
			}
			stored = m
			if rec.Version != 0 && !standby {
				return noWrite()
			}
			return &Op{New: Record{State: encodeMeta(m)}}, nil
		},
	})
	if err != nil {
		return 0, fmt.Errorf("cannot read or create the store's metadata record: %w", err)
	}
	c.move.Store(&knownMove{stored.Move, sent})
	c.stripes.Store(int64(stored.Stripes))
	return stored.Stripes, nil
}

// initialMeta returns the metadata that the record holds or must get. It reports whether it has
// added the standby role.
func (c *storeCalls) initialMeta(ctx context.Context, rec *Record) (m meta, standby bool, err error) {
	if m = (meta{Stripes: DefaultStripes}); rec.Version != 0 {
		m, err = decodeMeta(rec.State)
	}
	if err != nil || !c.standby || m.Move != nil {
		return m, false, err
	}
	jobs, err := c.store.List(ctx, ListQuery{Prefix: jobPrefix, Limit: 1})
	if err != nil || len(jobs) > 0 {
		return m, false, err
	}
	m.Move = &move{ID: c.clock.storeTime(), Role: MigrationStandby}
	return m, true, nil
}

// A knownMove is the result of the latest read of the metadata record.
type knownMove struct {
	move *move
	sent time.Duration // monotonic time of the request
}

const (
	moveRecheck = 500 * time.Millisecond // how long a client uses a knownMove
	moveTrust   = time.Second            // how long a knownMove proves that a finished write will be migrated

	// moveSettle is the time after which every client acts on a change of the move. It covers
	// moveTrust and a stale read.
	moveSettle = moveTrust + 1500*time.Millisecond
)

// currentMove returns the store's move as it was a moment ago.
func (c *storeCalls) currentMove(ctx context.Context) (*move, error) {
	return c.moveWithin(ctx, moveRecheck)
}

func (c *storeCalls) moveWithin(ctx context.Context, age time.Duration) (*move, error) {
	sent := c.clock.now().mono
	if k := c.move.Load(); k != nil && sent-k.sent < age {
		return k.move, nil
	}
	rec, err := c.get(ctx, metaKey)
	if err != nil {
		return nil, err
	}
	mv, err := moveIn(&rec)
	if err == nil {
		c.move.Store(&knownMove{mv, sent})
	}
	return mv, err
}

// confirmCreation is called after a record was created. The client may have stalled after it checked
// the move, so that the record was created too late for the last scan of a migration.
func (c *storeCalls) confirmCreation(ctx context.Context) error {
	var mv *move
	var err error
	for range backoff(ctx, 10*time.Millisecond, time.Second) {
		mv, err = c.moveWithin(ctx, moveTrust)
		if err == nil || errors.Is(err, ErrClosed) {
			break
		}
	}
	switch {
	case err != nil:
		return errors.Join(ErrUncertain, err, ctx.Err())
	case mv.outgoing() && mv.Closing:
		return fmt.Errorf("%w; this write may have been left in the old backend, so run belfry migrate again (%w)", mv.errMigrated(), ErrUncertain)
	}
	return nil
}

// forgetMove makes the next call of currentMove read the store. Call it after a change of the move.
func (c *storeCalls) forgetMove() { c.move.Store(nil) }
