package core

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/internal/holdscope"
)

// moveMaintenance puts the source's holds and cordons into effect in the target. If an earlier move has
// delivered them, the target's record is the current one, and the source's copy may list ended holds.
func (m *migrator) moveMaintenance(ctx context.Context) error {
	recs, err := m.from.get(ctx, GetQuery{Keys: []string{maintenanceKey}})
	if err != nil {
		return err
	}
	if sl, _ := unseal(&recs[0]); sl != nil && sl.Move != m.move.ID {
		if recs, err = m.to.get(ctx, GetQuery{Keys: []string{maintenanceKey}}); err != nil || isSealed(recs[0].State) {
			return err
		}
	}
	return m.to.receiveMaintenance(ctx, &recs[0])
}

// receiveMaintenance adds the holds and cordons in rec to those of the store, and waits until the live pods
// obey them. It must return before any job arrives (R36).
func (e *endpoint) receiveMaintenance(ctx context.Context, rec *Record) error {
	_, original := unseal(rec)
	arrived, err := decodeShared[Maintenance](&original, nil)
	if arrived.dropEnded(e.now()); err != nil || len(arrived.Holds)+len(arrived.Cordons) == 0 {
		return err
	}
	err = e.updateKeys(ctx, []string{maintenanceKey}, func(_ int, cur *Record) (*Op, error) {
		var m Maintenance
		if !isSealed(cur.State) {
			if m, err = decodeShared[Maintenance](cur, nil); err != nil {
				return nil, err
			}
		}
		m.dropEnded(e.now())
		for _, h := range arrived.Holds {
			m.Holds = append(slices.DeleteFunc(m.Holds, func(own Hold) bool { return own.Queue == h.Queue }), h)
		}
		for _, c := range arrived.Cordons {
			m.Cordons = append(slices.DeleteFunc(m.Cordons, func(own Cordon) bool { return own.Pod == c.Pod }), c)
		}
		return &Op{New: Record{State: encodeShared(m)}, Announce: true}, nil
	})
	// A pod that has not confirmed within two polls is not reading the store, so it claims nothing either.
	for end := e.now() + 2*toMicros(controlPoll); err == nil && e.now() < end; sleep(ctx, migrationRound) {
		var pods []*peer
		pods, err = query(ctx, e.conn, listPeers, e.store)
		scope := arrived.scope(e.now())
		unconfirmed := func(p *peer) bool {
			_, confirmed := scope.Check(holdscope.Pod{Name: p.Pod, Queues: p.info.Queues, Held: p.info.Held, Cordoned: p.info.Cordoned})
			return p.info.Migrates && !confirmed // an older pod never confirms
		}
		if !slices.ContainsFunc(pods, unconfirmed) {
			break
		}
	}
	return err
}
