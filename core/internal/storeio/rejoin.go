package storeio

import (
	"context"
	"errors"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// A knownEpoch is the epoch in which the store last accepted a Scheduler.
type knownEpoch struct {
	name  string
	since clock.Micros // when the Scheduler first saw the epoch
}

// NoteEpoch records the epoch of a response.
func (c *Client) NoteEpoch(name string) {
	if known := c.epoch.Load(); known == nil || known.name != name {
		c.epoch.Store(&knownEpoch{name, c.Clock.StoreTime()})
	}
}

// SendEmpty applies an empty batch. It returns [errs.ErrEpoch] only if the store has to be adopted, because
// nothing in an empty batch depends on the data of an earlier epoch.
func (c *Client) SendEmpty(ctx context.Context) (*Stamp, error) {
	_, stamp, err := c.send(ctx, nil)
	if errors.Is(err, errs.ErrEpoch) { // after an adoption, the store rejects the old epoch once
		_, stamp, err = c.send(ctx, nil)
	}
	if store, ok := storetype.As[rejoiner](c.Store); ok && errors.Is(err, errs.ErrEpoch) && c.restoredSinceEpoch(ctx) {
		store.Rejoin()
		_, stamp, err = c.send(ctx, nil)
	}
	return stamp, err
}

// restoredSinceEpoch reports whether a restore has replaced all jobs of the known epoch. The operator has
// then chosen the store's data, and the restore skips the fire times that may have run. An older restore
// proves nothing, because a rollback can bring back its record.
func (c *Client) restoredSinceEpoch(ctx context.Context) bool {
	known := c.epoch.Load()
	rec, err := c.Get(ctx, keyspace.MetaKey)
	if known == nil || err != nil {
		return false
	}
	settings, err := c.noteMeta(&rec)
	move := settings.Move
	if err != nil || move == nil {
		return false
	}
	intoOtherEpoch := move.Into != "" && move.Into != known.name
	return intoOtherEpoch && move.ID > known.since
}
