package migrate

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxHandedGroups bounds the migrator's memory of the groups that it has handed over.
const maxHandedGroups = 100_000

// newGroups returns the keys of the groups that this migrator has not handed over yet.
func (m *migrator) newGroups(keys []string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return m.groups[key] })
}

// handOverGroups closes groups in the source and opens them in the target. The slots that the
// source's pods still hold count towards the limit in the target. Such a group stays in
// keyspace.IncomingQueue, so that each round updates that count.
func (m *migrator) handOverGroups(ctx context.Context, keys []string) error {
	if len(keys) == 0 || m.stopping {
		return nil
	}
	closed := make([]semaphore.State, len(keys))
	err := m.from.updateKeys(ctx, keys, func(i int, rec *storetype.Record) (*storetype.Op, error) {
		group, err := m.decodeGroup(rec)
		closed[i] = group
		if err != nil || group.Closed == m.move.ID {
			return nil, err
		}
		group.Format = format.Version
		group.Closed = m.move.ID
		group.Opened = 0
		group.Other = nil
		return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(&group)}}, nil
	})
	if err != nil {
		return err
	}

	err = m.to.updateKeys(ctx, keys, func(i int, rec *storetype.Record) (*storetype.Op, error) {
		return m.openGroup(rec, &closed[i])
	})
	if err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.groups) > maxHandedGroups {
		clear(m.groups)
	}
	for _, key := range keys {
		m.groups[key] = true
	}
	return nil
}

func (m *migrator) decodeGroup(rec *storetype.Record) (semaphore.State, error) {
	group, err := semaphore.Decode(rec)
	if err == nil && max(group.Closed, group.Opened) > m.move.ID {
		err = errSuperseded
	}
	return group, err
}

// openGroup returns the operation that brings a group in the target up to date with the closed
// group.
func (m *migrator) openGroup(rec *storetype.Record, closed *semaphore.State) (*storetype.Op, error) {
	group, err := m.decodeGroup(rec)
	if err != nil {
		return nil, err
	}

	var held semaphore.OtherFleet
	starting := 0
	for _, pod := range closed.Pods {
		starting += pod.Pending
		if _, live := m.sessions.pod(pod.Session); live && len(pod.Jobs) > 0 {
			held = semaphore.OtherFleet{
				Slots:   held.Slots + len(pod.Jobs),
				Limit:   semaphore.LowerLimit(pod.Limit, held.Limit),
				Pending: held.Pending + pod.Pending,
			}
		}
	}

	now := m.to.now()
	drained := group.Other == nil && rec.Due.IsZero()
	noneReleased := group.Other != nil && held.Slots >= group.Other.Slots && held.Pending >= group.Other.Pending
	switch {
	case group.Opened != m.move.ID:
		group.Format = format.Version
		group.Closed = 0
		group.Opened = m.move.ID
		group.Merge(&closed.StartLogs)
	case drained, noneReleased:
		return storeio.NoWrite()
	case group.Other == nil:
		held = semaphore.OtherFleet{}
		starting = 0
	default: // the source grants no slots, so a higher count comes from an earlier read
		held.Slots = min(held.Slots, group.Other.Slots)
		held.Pending = min(held.Pending, group.Other.Pending)
		starting = group.Other.Pending
	}

	group.StartLogs = group.Advance(now, semaphore.StartCount{At: now, N: starting - held.Pending}, starting, nil)
	group.Other = nil
	op := &storetype.Op{Announce: true}
	if held.Slots > 0 {
		group.Other = &held
		op.New.Queue = keyspace.IncomingQueue
		op.New.Due = now.Time()
	}
	op.New.State = format.MarshalPlain(&group)
	return op, nil
}
