package storeio

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
)

// An upgrader is a core.Upgrader.
type upgrader interface {
	SetLevel(ctx context.Context, level int) (done bool, err error)
	HasLevel(ctx context.Context, level int) (bool, error)
}

// Upgraded reports whether the store was above the first level when the client last read its move.
func (c *Client) Upgraded() bool { return c.upgraded.Load() }

// noteMeta remembers the level and the number of stripes in a metadata record, which may be missing,
// and decodes it.
func (c *Client) noteMeta(rec *storetype.Record) (meta.Settings, error) {
	if rec.Version == 0 {
		return meta.Settings{}, nil
	}
	m, err := meta.Decode(rec.State)
	c.upgraded.Store(m.Level > meta.FirstLevel)
	if err == nil {
		c.stripes.Store(int64(m.Stripes))
	}
	return m, err
}

// ReadLevel returns the recorded level, and whether its last change has finished. For a store
// without metadata, it returns the level that the store will get.
func (c *Client) ReadLevel(ctx context.Context) (level int, complete bool, err error) {
	rec, err := c.Get(ctx, keyspace.MetaKey)
	if err != nil {
		return 0, false, err
	}
	m, _, err := c.initialMeta(ctx, &rec)
	store, ok := c.Store.(upgrader)
	if err != nil || !ok || rec.Version == 0 || m.Undo != "" {
		return m.Level, m.Undo == "", err
	}
	complete, err = store.HasLevel(ctx, m.Level)
	return m.Level, complete, err
}

// EditSettings changes the metadata record with compare-and-set, so edit may be called repeatedly.
func (c *Client) EditSettings(ctx context.Context, edit func(*meta.Settings) error) error {
	defer c.ForgetMove()
	return c.Update(ctx, Update{
		Keys:  []string{keyspace.MetaKey},
		Guard: Unguarded,
		Change: func(_ int, rec *storetype.Record, _ *meta.Move) (*storetype.Op, error) {
			old, _, err := c.initialMeta(ctx, rec)
			if err != nil {
				return nil, err
			}
			m := old
			if err := edit(&m); err != nil || m == old && rec.Version != 0 {
				return nil, err
			}
			return &storetype.Op{New: storetype.Record{State: meta.Encode(m)}, Announce: true}, nil
		},
	})
}

// SetLayout changes the store's own layout to that of the level, if the store has several.
func (c *Client) SetLayout(ctx context.Context, level int) error {
	store, ok := c.Store.(upgrader)
	if !ok {
		return nil
	}
	for {
		if done, err := store.SetLevel(ctx, level); done || err != nil {
			return err
		}
	}
}

// initialLevel returns the level of a store without metadata. Such a store has sessions only if it was
// emptied under running pods, which may be older.
func (c *Client) initialLevel(ctx context.Context) (int, error) {
	sessions, err := c.Store.Sessions(ctx)
	if len(sessions) > 0 {
		return meta.FirstLevel, err
	}
	return meta.LatestLevel, err
}
