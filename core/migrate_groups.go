package core

import (
	"cmp"
	"context"
	"slices"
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

// handOverGroups closes groups in the source and opens them in the target. The slots that the source's
// pods still hold count towards the limit in the target. Such a group stays in the incomingQueue, so
// that each round updates that count.
func (m *migrator) handOverGroups(ctx context.Context, keys []string) error {
	if len(keys) == 0 || m.stopping {
		return nil
	}
	closed := make([]groupState, len(keys))
	err := m.from.updateKeys(ctx, keys, func(i int, rec *Record) (*Op, error) {
		gs, err := m.decodeGroup(rec)
		if closed[i] = gs; err != nil || gs.Closed == m.move.ID {
			return nil, err
		}
		gs.Format, gs.Closed, gs.Opened, gs.Other = formatVersion, m.move.ID, 0, nil
		return &Op{New: Record{State: marshalPlain(&gs)}}, m.confirm(ctx)
	})
	if err != nil {
		return err
	}
	err = m.to.updateKeys(ctx, keys, func(i int, rec *Record) (*Op, error) { return m.openGroup(rec, &closed[i]) })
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

func (m *migrator) decodeGroup(rec *Record) (groupState, error) {
	gs, err := decodeGroup(rec)
	if err == nil && max(gs.Closed, gs.Opened) > m.move.ID {
		err = errSuperseded
	}
	return gs, err
}

// openGroup returns the operation that brings a group in the target up to date with the closed group.
func (m *migrator) openGroup(rec *Record, closed *groupState) (*Op, error) {
	gs, err := m.decodeGroup(rec)
	if err != nil {
		return nil, err
	}
	var held otherFleet
	starting := 0
	for _, pod := range closed.Pods {
		starting += pod.Pending
		if _, live := m.sessions.pod(pod.Session); live && len(pod.Jobs) > 0 {
			held = otherFleet{held.Slots + len(pod.Jobs), lowerLimit(pod.Limit, held.Limit), held.Pending + pod.Pending}
		}
	}
	now := m.to.now()
	switch {
	case gs.Opened != m.move.ID:
		gs.Format, gs.Closed, gs.Opened, gs.Starts = formatVersion, 0, m.move.ID, mergeStarts(gs.Starts, closed.Starts)
	case gs.Other == nil && rec.Due.IsZero(), gs.Other != nil && held.Slots >= gs.Other.Slots && held.Pending >= gs.Other.Pending:
		return noWrite()
	case gs.Other == nil:
		held, starting = otherFleet{}, 0
	default: // the source grants no slots, so a higher count comes from an earlier read
		held.Slots, held.Pending, starting = min(held.Slots, gs.Other.Slots), min(held.Pending, gs.Other.Pending), gs.Other.Pending
	}
	gs.Starts, gs.Other = gs.Starts.advance(now, starting-held.Pending, starting, nil), nil
	op := &Op{Announce: true}
	if held.Slots > 0 {
		gs.Other, op.New.Queue, op.New.Due = &held, incomingQueue, now.time()
	}
	op.New.State = marshalPlain(&gs)
	return op, nil
}

// mergeStarts combines the start logs that a group has in two stores. An entry that is in both logs
// came along with an earlier move and counts once.
func mergeStarts(a, b startLog) startLog {
	all := slices.Concat(a.Entries, b.Entries)
	slices.SortFunc(all, func(x, y startCount) int { return cmp.Or(cmp.Compare(x.At, y.At), cmp.Compare(x.N, y.N)) })
	for all = slices.Compact(all); len(all) > maxStartCounts; {
		all = mergeClosest(all)
	}
	return startLog{Window: max(a.Window, b.Window), Entries: all}
}
