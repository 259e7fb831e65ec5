package storeio

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// StripeCount returns the store's number of stripes, or the number that a new store will get.
func (c *Client) StripeCount(ctx context.Context) (int, error) {
	if n := c.stripes.Load(); n > 0 {
		return int(n), nil
	}
	settings, err := c.SettingsWithin(ctx, MoveRecheck)
	if err != nil {
		return 0, fmt.Errorf("cannot read the store's metadata record: %w", err)
	}
	return cmp.Or(settings.Stripes, keyspace.DefaultStripes), nil
}

// Initialize precedes a client's writes, and returns the number of stripes. In a new store, it creates
// the metadata record, which fixes that number and the format. A read must not do so, because the store
// may be meant for pods of the previous release.
func (c *Client) Initialize(ctx context.Context) (stripes int, err error) {
	if c.initialized.Load() || storetype.IsReadOnly(ctx) {
		return c.StripeCount(ctx)
	}
	sent := c.Clock.Now()
	var stored meta.Settings
	err = c.Update(ctx, Update{
		Keys:  []string{keyspace.MetaKey},
		Guard: Unguarded,
		Change: func(_ int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
			m, standby, err := c.initialMeta(ctx, rec)
			if err != nil {
				return nil, err
			}
			stored = m
			if rec.Version != 0 && !standby {
				return NoWrite()
			}
			return &storetype.Op{New: storetype.Record{State: meta.Encode(m)}}, nil
		},
	})
	if err != nil {
		return 0, fmt.Errorf("cannot read or create the store's metadata record: %w", err)
	}
	c.move.Store(&knownSettings{stored, sent})
	c.stripes.Store(int64(stored.Stripes))
	c.initialized.Store(true)
	return stored.Stripes, nil
}

// initialMeta returns the metadata that the record holds or must get. It reports whether it has
// added the standby role.
func (c *Client) initialMeta(ctx context.Context, rec *storetype.Record) (m meta.Settings, standby bool, err error) {
	if rec.Version != 0 {
		m, err = meta.Decode(rec.State)
	} else {
		m.Stripes = keyspace.DefaultStripes
		m.Upgrade()
	}
	if err != nil || !c.standby || m.Move != nil {
		return m, false, err
	}
	jobs, err := c.Store.List(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Limit: 1})
	if err != nil || len(jobs) > 0 {
		return m, false, err
	}
	m.Move = &meta.Move{ID: c.Clock.StoreTime(), Role: meta.RoleStandby}
	return m, true, nil
}

// Upgrade gives the store the latest format, and reports whether that has changed its metadata.
func (c *Client) Upgrade(ctx context.Context) (changed bool, err error) {
	defer c.ForgetMove()
	err = c.Update(ctx, Update{
		Keys:  []string{keyspace.MetaKey},
		Guard: Unguarded,
		Change: func(_ int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
			m, _, err := c.initialMeta(ctx, rec)
			m.Upgrade()
			state := meta.Encode(m)
			if err != nil || bytes.Equal(state, rec.State) {
				return nil, err
			}
			changed = true
			return &storetype.Op{New: storetype.Record{State: state}, Announce: true}, nil
		},
	})
	return changed, err
}

// noteMeta decodes a metadata record, which may be missing, and remembers its number of stripes.
func (c *Client) noteMeta(rec *storetype.Record) (meta.Settings, error) {
	if rec.Version == 0 {
		return meta.Settings{}, nil
	}
	m, err := meta.Decode(rec.State)
	if err == nil {
		c.stripes.Store(int64(m.Stripes))
	}
	return m, err
}

// A knownSettings is the result of the latest read of the metadata record.
type knownSettings struct {
	meta.Settings
	sent clock.Reading // time of the request
}

// These times bound how long a client can act on an outdated move.
const (
	MoveRecheck = 500 * time.Millisecond // how long a client uses a knownSettings
	moveTrust   = time.Second            // how long a knownSettings proves that a finished write will be migrated

	// MoveSettle is the time after which every client acts on a change of the move. It covers
	// moveTrust and a stale read.
	MoveSettle = moveTrust + 1500*time.Millisecond
)

// CurrentMove returns the store's move as it was a moment ago.
func (c *Client) CurrentMove(ctx context.Context) (*meta.Move, error) {
	return c.MoveWithin(ctx, MoveRecheck)
}

// MoveWithin returns the store's move as it was at most age ago.
func (c *Client) MoveWithin(ctx context.Context, age time.Duration) (*meta.Move, error) {
	settings, err := c.SettingsWithin(ctx, age)
	return settings.Move, err
}

// SettingsWithin returns the store's metadata as it was at most age ago.
func (c *Client) SettingsWithin(ctx context.Context, age time.Duration) (meta.Settings, error) {
	sent := c.Clock.Now()
	if k := c.move.Load(); k != nil && sent.Since(k.sent) < age {
		return k.Settings, nil
	}
	rec, err := c.Get(ctx, keyspace.MetaKey)
	if err != nil {
		return meta.Settings{}, err
	}
	settings, err := c.noteMeta(&rec)
	if err == nil {
		c.move.Store(&knownSettings{settings, sent})
	}
	return settings, err
}

// SettingsAfterWrite returns metadata that is recent enough to judge a finished write: a scan that
// begins MoveSettle after any later change of the metadata will find that write. An error matches
// ErrUncertain.
func (c *Client) SettingsAfterWrite(ctx context.Context) (settings meta.Settings, err error) {
	for range ctxtime.Backoff(ctx, 10*time.Millisecond, time.Second) {
		settings, err = c.SettingsWithin(ctx, moveTrust)
		if err == nil || errors.Is(err, errs.ErrClosed) || errors.Is(err, errs.ErrFormat) {
			break
		}
	}
	if err != nil {
		return meta.Settings{}, errors.Join(errs.ErrUncertain, err, ctx.Err())
	}
	return settings, nil
}

// ConfirmCreation is called after a record was created. The client may have stalled after it checked
// the move, so that the record was created too late for the last scan of a migration.
func (c *Client) ConfirmCreation(ctx context.Context) error {
	settings, err := c.SettingsAfterWrite(ctx)
	if move := settings.Move; move.Outgoing() && move.Closing {
		return fmt.Errorf("%w; this write may have been left in the old backend, so run belfry migrate again (%w)", move.MigratedError(), errs.ErrUncertain)
	}
	return err
}

// ForgetMove makes the next call of CurrentMove read the store. Call it after a change of the move.
func (c *Client) ForgetMove() { c.move.Store(nil) }
