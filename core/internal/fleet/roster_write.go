package fleet

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// writeRoster shares the listing that the pod has just processed. The version was read before that
// listing, so a roster never replaces a newer one.
func (m *SessionManager) writeRoster(ctx context.Context, view *View) {
	r := m.buildRoster(view)
	op := storetype.Op{
		Old:      storetype.Record{Key: keyspace.RosterKey, Version: m.roster.version},
		New:      storetype.Record{Key: keyspace.RosterKey, State: r.encode()},
		Announce: r.Checksum != m.roster.checksum,
	}
	applied, err := m.store.Apply(ctx, []storetype.Op{op})
	if err != nil || applied.Results[0].Err != nil {
		m.roster.author = false // the next read decides, and the heartbeats report an unreachable store
	}
}

func (m *SessionManager) buildRoster(view *View) *roster {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.roster.profiles.newRoster()
	r.Author = m.nextAuthor(view)

	positions := map[string]int{}
	var open []*Peer
	for _, row := range m.roster.profiles.table.open() {
		peer := m.peers[row.ID]
		l := loadOf(&peer.Status)
		l.ClockOff = m.hasWrongClock(peer)
		text := string(format.MarshalPlain(&l))
		if _, known := positions[text]; !known {
			positions[text] = len(r.Loads)
			r.Loads = append(r.Loads, l)
		}
		r.LoadOf = append(r.LoadOf, positions[text])
		r.Heartbeats = append(r.Heartbeats, peer.Beat)
		open = append(open, peer)
	}
	r.Base = slices.Min(r.Heartbeats)
	for i := range r.Heartbeats {
		r.Heartbeats[i] -= r.Base
	}
	if !m.clock.Synced() {
		m.describeClocks(r, open)
	}
	return r
}

// nextAuthor returns the pod's own session. A draining pod names a successor, so that its exit
// leaves no gap between two rosters.
func (m *SessionManager) nextAuthor(view *View) string {
	if self := m.peers[m.session.ID]; self == nil || !self.Status.Draining {
		return m.session.ID
	}
	for _, peer := range view.Eligible {
		if !view.Suspected(peer.ID) {
			return peer.ID
		}
	}
	return m.session.ID
}
