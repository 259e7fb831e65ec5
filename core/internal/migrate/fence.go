package migrate

import (
	"context"
	"errors"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
)

// errSuperseded stops a process whose move is no longer the store's current move.
var errSuperseded = errors.New("another command has reversed, abandoned or replaced this migration; check the state of both backends with belfry doctor")

// errEnded stops a process whose move another process has brought to an end.
var errEnded = errors.New("another command has finished or abandoned this migration or restore; check the result with belfry doctor")

// fence makes each later write to the store depend on check, which returns an error if the process
// may no longer act for its move. The check thus follows every read on which a write is based. See
// "Stalled processes" in DESIGN.md.
//
// fence replaces the previous check, and must not be called while a write is in progress.
func (e *endpoint) fence(check func(context.Context) error) {
	e.Fence = func(ctx context.Context, batch []storetype.Op) error {
		if batch[0].Old.Key == keyspace.MetaKey { // editMove and startMove compare the move themselves
			return nil
		}
		return check(ctx)
	}
}

// fenceUntilEnded is the fence of a restore or an abandonment, which involves only this store. began is
// the move as the process found it. That move has already finished if the process repeats a restore
// that was interrupted during its cleanup.
func (e *endpoint) fenceUntilEnded(began *meta.Move) {
	e.fence(func(ctx context.Context) error {
		move, err := e.confirmLatest(ctx, began.ID)
		if err == nil && (move.Finished != began.Finished || move.Tidied) {
			return errEnded
		}
		return err
	})
}

// fenceUntilReplaced is the fence of the work that follows a finished move.
func (e *endpoint) fenceUntilReplaced(id clock.Micros) {
	e.fence(func(ctx context.Context) error {
		_, err := e.confirmLatest(ctx, id)
		return err
	})
}

// confirmLatest returns the store's move, provided that it has the given ID.
func (e *endpoint) confirmLatest(ctx context.Context, id clock.Micros) (*meta.Move, error) {
	move, err := e.recentMove(ctx)
	if err == nil && move.IDOrZero() != id {
		return nil, errSuperseded
	}
	return move, err
}

// confirm returns an error unless the migrator's move is still current in both stores.
func (m *migrator) confirm(ctx context.Context) error {
	for _, e := range []*endpoint{m.from, m.to} {
		move, err := e.recentMove(ctx)
		switch {
		case err != nil:
			return err
		case e == m.full: // its record is out of date
			if !move.Active() || !m.move.Continues(move) {
				return errSuperseded
			}
		case !m.worksOn(move, e):
			return errSuperseded
		case move.Outgoing() && move.Recalling() != m.recalling(): // a recall must not overlap with deliveries
			return errSuperseded
		case !move.Active(), move.EvacuationAbandoned():
			return errEnded
		}
	}
	return nil
}

// worksOn reports whether the move recorded in a store is the migrator's move, in the same phase
// and direction.
func (m *migrator) worksOn(recorded *meta.Move, store *endpoint) bool {
	isSource := store == m.from
	return recorded.IDOrZero() == m.move.ID && recorded.Stopping == m.stopping && recorded.Outgoing() == isSource
}
