package migrate

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// isControl reports whether a record must be in effect wherever a job is.
func isControl(key string) bool {
	return key == keyspace.MaintenanceKey || key == keyspace.OverridesKey
}

// moveMaintenance puts the source's holds, cordons and overrides into effect in the target.
func (m *migrator) moveMaintenance(ctx context.Context) error {
	rec, err := m.currentControl(ctx, keyspace.MaintenanceKey)
	if err != nil {
		return err
	}
	arrived, err := decodeUnsealed[records.Maintenance](rec)
	if err != nil {
		return err
	}
	if err := m.to.receiveMaintenance(ctx, arrived); err != nil {
		return err
	}

	rec, err = m.currentControl(ctx, keyspace.OverridesKey)
	if err != nil {
		return err
	}
	return m.to.receiveOverrides(ctx, rec)
}

// currentControl returns the source's record, which may not exist. If an earlier move has delivered it,
// the target's record is the current one, and the source's copy may list ended entries.
func (m *migrator) currentControl(ctx context.Context, key string) (*storetype.Record, error) {
	recs, err := m.from.Get(ctx, storetype.GetQuery{Keys: []string{key}})
	if err != nil {
		return nil, err
	}
	if seal, _ := meta.Unseal(&recs[0]); seal != nil && seal.Move != m.move.ID {
		recs, err = m.to.Get(ctx, storetype.GetQuery{Keys: []string{key}})
		if err != nil || meta.IsSealed(recs[0].State) {
			return &storetype.Record{}, err
		}
	}
	return &recs[0], nil
}

func (e *endpoint) readMaintenance(ctx context.Context) (records.Maintenance, error) {
	return storeio.Read(ctx, e.Conn, func(ctx context.Context, client *storeio.Client) (records.Maintenance, error) {
		m, _, err := records.ReadMaintenance(ctx, client)
		return m, err
	}, e.Client)
}

// restoreMaintenance puts the holds and cordons of a backup into effect. The holds become strict,
// because the original cluster may still be running, and its copy must neither resolve its incidents
// nor ping its dead man's switch.
func (e *endpoint) restoreMaintenance(ctx context.Context, rec *storetype.Record) error {
	arrived, err := decodeUnsealed[records.Maintenance](rec)
	if err != nil {
		return err
	}
	for i := range arrived.Holds {
		arrived.Holds[i].Strict = true
	}
	return e.receiveMaintenance(ctx, arrived)
}

func decodeUnsealed[T any](rec *storetype.Record) (T, error) {
	_, original := meta.Unseal(rec)
	return records.DecodeShared[T](&original, nil)
}

// updateControl adds arrived entries to the value of a record. A sealed record counts as empty.
//
// In a migration, it changes nothing once another migrator has delivered the shared records, because
// a user may have ended a hold, a cordon or an override since.
func updateControl[T any](ctx context.Context, e *endpoint, key string, change func(*T) error) error {
	return e.updateKeys(ctx, []string{key}, func(_ int, current *storetype.Record) (*storetype.Op, error) {
		if move, err := e.readMove(ctx); err != nil || move != nil && move.Shared != 0 {
			return nil, err
		}
		if meta.IsSealed(current.State) {
			current = &storetype.Record{}
		}
		value, err := records.DecodeShared[T](current, nil)
		if err != nil {
			return nil, err
		}
		if err := change(&value); err != nil {
			return nil, err
		}
		return &storetype.Op{New: storetype.Record{State: records.EncodeShared(value)}, Announce: true}, nil
	})
}

// receiveMaintenance adds the arrived holds and cordons to those of the store, and waits until the
// live pods obey them. It must return before any job arrives (R36).
func (e *endpoint) receiveMaintenance(ctx context.Context, arrived records.Maintenance) error {
	arrived.DropEnded(e.now())
	if len(arrived.Holds)+len(arrived.Cordons) == 0 {
		return nil
	}

	err := updateControl(ctx, e, keyspace.MaintenanceKey, func(m *records.Maintenance) error {
		m.DropEnded(e.now())
		for _, h := range arrived.Holds {
			m.Holds = append(slices.DeleteFunc(m.Holds, func(own records.Hold) bool { return own.Queue == h.Queue }), h)
		}
		for _, c := range arrived.Cordons {
			m.Cordons = append(slices.DeleteFunc(m.Cordons, func(own admintype.Cordon) bool { return own.Pod == c.Pod }), c)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return e.awaitObeyed(ctx, func(p *fleet.Peer) bool {
		scope := arrived.Scope(e.now())
		_, confirmed := scope.Check(admintype.PodHolds{
			Name:     p.Pod,
			Queues:   p.Status.Queues,
			Held:     p.Status.Held,
			Cordoned: p.Status.Cordoned,
		})
		return !confirmed
	})
}

// awaitObeyed waits until the live pods have confirmed a change. It gives up after two polls, because a
// pod that has not confirmed by then is not reading the store, and so claims nothing either.
func (e *endpoint) awaitObeyed(ctx context.Context, unconfirmed func(*fleet.Peer) bool) (err error) {
	end := e.now() + 2*clock.FromDuration(records.MaintenancePoll)
	for err == nil && e.now() < end {
		var pods []*fleet.Peer
		pods, err = storeio.Read(ctx, e.Conn, fleet.ListPeers, e.store)
		if !slices.ContainsFunc(pods, unconfirmed) {
			break
		}
		ctxtime.Sleep(ctx, migrationRound)
	}
	return err
}
