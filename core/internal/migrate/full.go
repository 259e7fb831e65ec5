package migrate

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// runDespiteFullStores runs the migration, and handles a store that runs out of space. A move back
// from a full store alternates between an evacuation and the ordinary steps, depending on that
// store's space.
func (m *migrator) runDespiteFullStores(ctx context.Context) error {
	action := m.plan.Action
	for {
		full := m.run(ctx, action)
		if !m.to.IsFull(full) && !m.from.IsFull(full) {
			return full
		}
		if err := m.readMoves(ctx); err != nil {
			return errors.Join(full, err)
		}
		if m.to.IsFull(full) {
			return m.stopAtFullTarget(ctx, full)
		}

		if !m.canEvacuate() {
			return fmt.Errorf("%w\nthe source is full, and this migration must write to it; free space in the source, then run the command again", full)
		}
		evacuator := &migrator{options: m.options, plan: m.plan, from: m.from, to: m.to, full: m.from}
		if finished, err := evacuator.evacuate(ctx, m.targetMove.ID); finished || err != nil {
			return err
		}
		if err := m.readMoves(ctx); err != nil {
			return err
		}
		action = m.chooseAction()
		if len(m.plan.Problems) > 0 {
			return errSuperseded
		}
	}
}

// readMoves updates the moves that the checks have read.
func (m *migrator) readMoves(ctx context.Context) (err error) {
	m.sourceMove, err = m.from.readMove(ctx)
	if err != nil {
		return err
	}
	m.targetMove, err = m.to.readMove(ctx)
	return err
}

// stopAtFullTarget takes back the records that the target has rejected, and adds the remedy to
// full.
func (m *migrator) stopAtFullTarget(ctx context.Context, full error) error {
	const again = "free space in the target and run the command again"
	source, target := m.sourceMove, m.targetMove
	paired := source.Outgoing() && source.ID == target.IDOrZero()
	switch {
	case !paired:
		return fmt.Errorf("%w\nthe target is full; %s", full, again)
	case !target.Active():
		return fmt.Errorf("%w\nall jobs have moved, but the target is now full; %s", full, again)
	case source.Active():
		if err := recall(ctx, m.from, m.to, source); err != nil {
			full = errors.Join(full, fmt.Errorf("take back the jobs that did not arrive: %w", err))
		}
	}
	return fmt.Errorf("%w\nthe target is full, so the jobs that have moved may not run; "+
		"%s, or move back by swapping the source and the target, which needs no free space", full, again)
}

// recall winds up a move whose target is full. It unseals the records that have not arrived instead
// of delivering them, and writes nothing to the target.
func recall(ctx context.Context, source, target *endpoint, move *meta.Move) error {
	m := &migrator{from: source, to: target, full: target, stopping: true}
	return m.windUp(ctx, move, m.unsealUndelivered)
}

// unsealUndelivered puts the sealed records that have not arrived in the target back into effect.
//
// A record is unsealed only in the version that it had before the target was read, because a wind-up
// in another process rewrites a seal before it delivers the record. This process's wind-up has also
// rewritten the records, so unsealUndelivered reads them again.
func (m *migrator) unsealUndelivered(ctx context.Context, sealed []storetype.Record) error {
	for keys := storeio.KeysOf(sealed); len(keys) > 0; {
		recs, err := m.from.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
		if err != nil {
			return err
		}
		missing, err := m.recallable(ctx, recs)
		if err != nil {
			return err
		}
		keys, err = m.unseal(ctx, missing)
		if err != nil {
			return err
		}
	}
	return nil
}

// recallable returns the records that the move has sealed, and that are not in effect in the target.
func (m *migrator) recallable(ctx context.Context, recs []storetype.Record) ([]*parcel, error) {
	target, err := m.to.readMove(ctx)
	if err != nil {
		return nil, err
	}

	var sealed, missing []*parcel
	for i := range recs {
		p := newParcel(&recs[i])
		switch {
		case !m.owes(p): // this move has nothing to take back
		case isControl(p.rec.Key) && target.Starting(): // the target's own record may lack the source's holds
			missing = append(missing, p)
		default:
			sealed = append(sealed, p)
		}
	}
	sealed, err = m.undelivered(ctx, sealed)
	return append(missing, sealed...), err
}

// unseal removes the seals of the parcels, and returns the keys of those that have changed since they
// were read.
func (m *migrator) unseal(ctx context.Context, parcels []*parcel) (changed []string, err error) {
	home := &migrator{from: m.from, to: m.from}
	home.receiver = &receiver{endpoint: m.from, move: m.move, prepare: home.prepare}
	ops := make([]storetype.Op, len(parcels))
	for i, p := range parcels {
		op := &storetype.Op{New: p.rec}
		if !p.state.Transit.Waits() { // a waiting job keeps waiting, because its counterpart may be in the target
			op, err = home.arrive(p, p.stored)
			if err != nil {
				return nil, err
			}
		}
		op.Old = *p.stored
		ops[i] = *op
	}

	results, err := m.from.Apply(ctx, ops)
	for i := range results {
		if results[i].Err != nil {
			changed = append(changed, parcels[i].rec.Key)
		}
	}
	return changed, err
}
