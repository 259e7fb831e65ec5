package migrate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// start records a move in both stores, and returns the source's record. The target comes first, so
// that it already expects jobs when the source stops accepting them.
//
// A new move makes the seals of all earlier moves obsolete. It must therefore never replace a move
// that has undelivered seals or can still seal records, even if this migrator stalls between two
// steps.
func (m *migrator) start(ctx context.Context) (*meta.Move, error) {
	source, target := m.sourceMove, m.targetMove
	// If the ID is unchanged, the source had this move when the target's move was read.
	again, err := m.from.readMove(ctx)
	if err != nil {
		return nil, err
	}
	if again.IDOrZero() != source.IDOrZero() {
		return nil, errSuperseded
	}
	if target.Gone() && !source.Active() {
		// A full source would reject its half of the start, after the target's half had made the
		// target's sealed copies obsolete.
		if err := m.from.probe(ctx); err != nil {
			return nil, err
		}
	}

	// A half-recorded start is not replaced, because another migrator may complete it.
	in := target
	if !target.AwaitsSource(source, m.from.Epoch) {
		if err := m.windUpUnfinished(ctx); err != nil {
			return nil, err
		}
		in = m.newMove()
		if err := m.to.startMove(ctx, target.IDOrZero(), in); err != nil {
			if standby := m.to.standbySince(ctx, target); standby != nil {
				m.targetMove = standby
				return m.start(ctx)
			}
			return nil, err
		}
	}

	out := *in
	out.Role = meta.RoleSource
	out.Peer = m.options.TargetName
	out.Replaced = source.IDOrZero()
	out.PeerFull = 0 // in a source's record, it would mean that the target is full
	return &out, m.from.startMove(ctx, source.IDOrZero(), &out)
}

// newMove returns the target's record of a new move.
func (m *migrator) newMove() *meta.Move {
	source, target := m.sourceMove, m.targetMove
	now := max(m.from.now(), m.to.now())
	id := max(now, source.IDOrZero()+1, target.IDOrZero()+1)
	move := &meta.Move{
		ID:       id,
		Role:     meta.RoleTarget,
		Peer:     m.options.SourceName,
		Previous: source.IDOrZero(),
		Replaced: target.IDOrZero(),
		Origin:   cmp.Or(source.OriginOrZero(), target.OriginOrZero(), id),
		Epoch:    m.from.Epoch,
		Follows:  source.Active(),
		Reverses: target.Active() && (target.Outgoing() || target.Reverses),
		Updated:  now,
		Total:    m.plan.Jobs,
		OldSeals: target.HasSeals(),
	}
	if target.Evacuating() {
		move.PeerFull = target.PeerFull
	}
	return move
}

// windUpUnfinished winds up the unfinished move between the two stores, if there is one.
func (m *migrator) windUpUnfinished(ctx context.Context) error {
	switch {
	case needsWindUp(m.sourceMove, m.targetMove):
		return deliverOrRecall(ctx, m.from, m.to, m.sourceMove, m.targetMove)
	case needsWindUp(m.targetMove, m.sourceMove):
		return deliverOrRecall(ctx, m.to, m.from, m.targetMove, m.sourceMove)
	}
	return nil
}

// needsWindUp reports whether outgoing and incoming are the source's and the target's record of one
// unfinished move.
func needsWindUp(outgoing, incoming *meta.Move) bool {
	return outgoing.Sending() && outgoing.ID == incoming.IDOrZero() && !incoming.Evacuated(outgoing)
}

// deliverOrRecall winds up the move that source has recorded as outgoing and target as incoming. It
// delivers the sealed records, or recalls them if the target is full.
func deliverOrRecall(ctx context.Context, source, target *endpoint, outgoing, incoming *meta.Move) error {
	m := &migrator{from: source, to: target, stopping: true}
	err := m.windUp(ctx, outgoing, func(ctx context.Context, sealed []storetype.Record) error {
		_, err := m.handOver(ctx, sealed)
		return err
	})
	if err == nil && outgoing.Shared == 0 { // the target's own record has won over the sealed one
		err = m.moveMaintenance(ctx)
	}
	if target.IsFull(err) && !incoming.Evacuating() {
		return recall(ctx, source, target, outgoing)
	}
	return err
}

// windUp permanently stops an unfinished move, so that a new move can replace it. It passes the
// sealed records to resolve, which must deliver or unseal those that have not arrived. windUp first
// rewrites each record of the source, so that a stalled migrator can neither seal nor unseal it later.
func (m *migrator) windUp(ctx context.Context, move *meta.Move, resolve func(context.Context, []storetype.Record) error) error {
	err := m.editBoth(ctx, move.ID, func(move *meta.Move) {
		move.Stopping = true
		switch {
		case m.recalling():
			move.PeerFull = move.ID
		case move.Outgoing():
			move.PeerFull = 0
		}
	})
	if err != nil {
		return err
	}
	if err := m.attach(ctx, move); err != nil {
		return err
	}

	ctxtime.Sleep(ctx, storeio.MoveSettle)
	err = inParallel(ctx, transferWorkers, m.from.allPages(ctx), func(ctx context.Context, page []storetype.Record) error {
		sealed := map[int]storetype.Record{}
		err := m.from.updateRecords(ctx, page, func(i int, rec *storetype.Record) (*storetype.Op, error) {
			delete(sealed, i) // after a conflict, the record may no longer be sealed
			if meta.IsSealed(rec.State) {
				sealed[i] = *rec
			}
			if rec.Version == 0 || isLockOrGroup(rec.Key) {
				return storeio.NoWrite()
			}
			return storeio.Rewrite(rec, rec.State), nil
		})
		if err != nil {
			return err
		}
		return resolve(ctx, slices.Collect(maps.Values(sealed)))
	})
	return errors.Join(err, m.collisionError())
}
