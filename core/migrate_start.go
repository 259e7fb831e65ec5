package core

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
)

// start records a move in both stores, and returns the source's record. The target comes first, so that
// it already expects jobs when the source stops accepting them.
//
// A new move makes the seals of all earlier moves obsolete. It must therefore never replace a move that
// has undelivered seals or can still seal records, even if this migrator stalls between two steps.
func (m *migrator) start(ctx context.Context) (*move, error) {
	source, target := m.old[0], m.old[1]
	again, err := m.from.readMove(ctx) // if the ID is unchanged, the source had this move when the target's move was read
	if err != nil {
		return nil, err
	}
	if again.id() != source.id() {
		return nil, errSuperseded
	}
	if target.gone() && !source.active() {
		// A full source would reject its half of the start, after the target's half had made the
		// target's sealed copies obsolete.
		if err := m.from.probe(ctx); err != nil {
			return nil, err
		}
	}
	in := target
	if !target.awaitsSource(source, m.from.epoch) { // a half-recorded start is not replaced, because another migrator may complete it
		if err := m.windUpUnfinished(ctx); err != nil {
			return nil, err
		}
		in = m.newMove()
		if err := m.to.startMove(ctx, target.id(), in); err != nil {
			return nil, err
		}
	}
	out := *in
	out.Role = MigrationSource
	out.Peer = m.opts.TargetName
	out.Replaced = source.id()
	out.PeerFull = 0 // in a source's record, it would mean that the target is full
	return &out, m.from.startMove(ctx, source.id(), &out)
}

// newMove returns the target's record of a new move.
func (m *migrator) newMove() *move {
	source, target := m.old[0], m.old[1]
	now := max(m.from.now(), m.to.now())
	id := max(now, source.id()+1, target.id()+1)
	mv := &move{
		ID: id, Role: MigrationTarget, Peer: m.opts.SourceName, Previous: source.id(), Replaced: target.id(),
		Origin: cmp.Or(source.origin(), target.origin(), id), Epoch: m.from.epoch, Follows: source.active(),
		Reverses: target.active() && (target.outgoing() || target.Reverses),
		Updated:  now, Total: m.plan.Jobs, OldSeals: target.hasSeals(),
	}
	if target.evacuating() {
		mv.PeerFull = target.PeerFull
	}
	return mv
}

// starting reports whether m is a target's record that may not have reached the source.
func (m *move) starting() bool {
	return m.active() && m.Role == MigrationTarget && (m.Shared == 0 || m.PeerFull != 0)
}

// awaitsSource reports whether m is recorded only in its target, and can still be recorded in the store
// that has the given move and epoch.
func (m *move) awaitsSource(source *move, epoch string) bool {
	return m.starting() && m.Previous == source.id() && (source != nil || m.Epoch == epoch)
}

// crossed reports whether m and other are the first halves of two starts in opposite directions.
// Neither start can be completed.
func (m *move) crossed(other *move) bool {
	return m.starting() && other.starting() && m.Previous == other.Replaced && m.Replaced == other.Previous
}

// windUpUnfinished winds up the unfinished move between the two stores, if there is one.
func (m *migrator) windUpUnfinished(ctx context.Context) error {
	ends := [2]*endpoint{m.from, m.to}
	for i, mv := range m.old {
		if other := m.old[1-i]; !mv.outgoing() || !mv.active() || mv.ID != other.id() || other.evacuated(mv) {
			continue
		}
		w := &migrator{from: ends[i], to: ends[1-i], stopping: true}
		err := w.windUp(ctx, mv, func(ctx context.Context, sealed []Record) error {
			_, err := w.handOver(ctx, sealed)
			return err
		})
		if err == nil && mv.Shared == 0 { // the target's own record has won over the sealed one
			err = w.moveMaintenance(ctx)
		}
		if w.to.isFull(err) && !m.old[1-i].evacuating() {
			return recall(ctx, w.from, w.to, mv)
		}
		return err
	}
	return nil
}

// windUp permanently stops an unfinished move, so that a new move can replace it. It passes the sealed
// records to resolve, which must deliver or unseal those that have not arrived. windUp rewrites every other
// record of the source, so that a stalled migrator cannot seal it later.
func (m *migrator) windUp(ctx context.Context, mv *move, resolve func(context.Context, []Record) error) error {
	err := m.editBoth(ctx, mv.ID, func(mv *move) {
		mv.Stopping = true
		switch {
		case m.full != nil:
			mv.PeerFull = mv.ID
		case mv.outgoing():
			mv.PeerFull = 0
		}
	})
	if err != nil {
		return err
	}
	if err := m.attach(ctx, mv); err != nil {
		return err
	}
	sleep(ctx, moveSettle)
	err = inParallel(ctx, transferWorkers, m.from.allPages(ctx), func(ctx context.Context, page []Record) error {
		sealed := map[int]Record{}
		err := m.from.updateRecords(ctx, page, func(i int, rec *Record) (*Op, error) {
			if isSealed(rec.State) {
				sealed[i] = *rec
			}
			if rec.Version == 0 || isSealed(rec.State) || isLockOrGroup(rec.Key) {
				return noWrite()
			}
			return rewrite(rec, rec.State), nil
		})
		if err != nil {
			return err
		}
		return resolve(ctx, slices.Collect(maps.Values(sealed)))
	})
	return errors.Join(err, m.collisionError())
}
