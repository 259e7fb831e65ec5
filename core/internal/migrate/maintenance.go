package migrate

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/holdscope"
)

// moveMaintenance puts the source's holds and cordons into effect in the target. If an earlier move
// has delivered them, the target's record is the current one, and the source's copy may list ended
// holds.
func (m *migrator) moveMaintenance(ctx context.Context) error {
	recs, err := m.from.Get(ctx, storetype.GetQuery{Keys: []string{keyspace.MaintenanceKey}})
	if err != nil {
		return err
	}
	if seal, _ := meta.Unseal(&recs[0]); seal != nil && seal.Move != m.move.ID {
		recs, err = m.to.Get(ctx, storetype.GetQuery{Keys: []string{keyspace.MaintenanceKey}})
		if err != nil || meta.IsSealed(recs[0].State) {
			return err
		}
	}
	arrived, err := decodeMaintenance(&recs[0])
	if err != nil {
		return err
	}
	return m.to.receiveMaintenance(ctx, arrived)
}

// restoreMaintenance puts the holds and cordons of a backup into effect. The holds become strict,
// because the original cluster may still be running, and its copy must neither resolve its incidents
// nor ping its dead man's switch.
func (e *endpoint) restoreMaintenance(ctx context.Context, rec *storetype.Record) error {
	arrived, err := decodeMaintenance(rec)
	if err != nil {
		return err
	}
	for i := range arrived.Holds {
		arrived.Holds[i].Strict = true
	}
	return e.receiveMaintenance(ctx, arrived)
}

func decodeMaintenance(rec *storetype.Record) (records.Maintenance, error) {
	_, original := meta.Unseal(rec)
	return records.DecodeShared[records.Maintenance](&original, nil)
}

// receiveMaintenance adds the arrived holds and cordons to those of the store, and waits until the
// live pods obey them. It must return before any job arrives (R36).
func (e *endpoint) receiveMaintenance(ctx context.Context, arrived records.Maintenance) error {
	arrived.DropEnded(e.now())
	if len(arrived.Holds)+len(arrived.Cordons) == 0 {
		return nil
	}

	err := e.updateKeys(ctx, []string{keyspace.MaintenanceKey}, func(_ int, current *storetype.Record) (*storetype.Op, error) {
		var m records.Maintenance
		if !meta.IsSealed(current.State) {
			var err error
			m, err = records.DecodeShared[records.Maintenance](current, nil)
			if err != nil {
				return nil, err
			}
		}
		m.DropEnded(e.now())
		for _, h := range arrived.Holds {
			m.Holds = append(slices.DeleteFunc(m.Holds, func(own records.Hold) bool { return own.Queue == h.Queue }), h)
		}
		for _, c := range arrived.Cordons {
			m.Cordons = append(slices.DeleteFunc(m.Cordons, func(own records.Cordon) bool { return own.Pod == c.Pod }), c)
		}
		return &storetype.Op{New: storetype.Record{State: records.EncodeShared(m)}, Announce: true}, nil
	})
	if err != nil {
		return err
	}
	return e.awaitObeyed(ctx, &arrived)
}

// awaitObeyed waits until the live pods have confirmed the holds and cordons. It gives up after two
// polls, because a pod that has not confirmed by then is not reading the store, and so claims
// nothing either.
func (e *endpoint) awaitObeyed(ctx context.Context, arrived *records.Maintenance) (err error) {
	end := e.now() + 2*clock.FromDuration(records.MaintenancePoll)
	for err == nil && e.now() < end {
		var pods []*fleet.Peer
		pods, err = storeio.Read(ctx, e.Conn, fleet.ListPeers, e.store)
		scope := arrived.Scope(e.now())
		unconfirmed := func(p *fleet.Peer) bool {
			_, confirmed := scope.Check(holdscope.Pod{
				Name:     p.Pod,
				Queues:   p.Status.Queues,
				Held:     p.Status.Held,
				Cordoned: p.Status.Cordoned,
			})
			return p.Status.Migrates && !confirmed // an older pod never confirms
		}
		if !slices.ContainsFunc(pods, unconfirmed) {
			break
		}
		clock.Sleep(ctx, migrationRound)
	}
	return err
}
