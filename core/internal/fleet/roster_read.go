package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// rosterState is a pod's knowledge of the roster (R56). Only the manager's goroutine uses it, and
// its times are monotonic.
type rosterState struct {
	profiles profileLog // empty unless the fleet is large
	sent     []sentHeartbeat
	latency  time.Duration // of the slowest recent call

	version  uint64        // of the record
	checksum uint64        // in the record
	seenAt   time.Duration // when the pod first read this version
	author   bool          // the pod writes the next version
	listAt   time.Duration // when to stop waiting for a usable roster; 0 if the latest one was usable
}

// A sentHeartbeat is one of the pod's own heartbeats.
type sentHeartbeat struct {
	number uint64
	at     clock.Reading
}

// rosterInterval returns the longest pause between two rosters.
func (m *SessionManager) rosterInterval() time.Duration { return m.Interval() / 4 }

// noteLatency records the duration of a call that has just returned.
func (m *SessionManager) noteLatency(sent time.Duration) {
	m.roster.latency = max(m.clock.Now().Mono-sent, m.roster.latency*7/8)
}

// rosterSlack returns how much later than usual a roster can arrive. Without it, every pod would list
// the sessions while the store is slow, and would slow it down further.
func (m *SessionManager) rosterSlack() time.Duration {
	const calls = 6 // the author's heartbeat, read, listing and write, and this pod's heartbeat and read
	return min(calls*m.roster.latency, m.ttl/2)
}

// jitter returns a pseudo-random duration below limit.
func (m *SessionManager) jitter(limit time.Duration) time.Duration {
	seed := keyspace.Hash(m.Session().ID) ^ uint64(m.clock.Now().Mono)
	return time.Duration(keyspace.Mix(seed)>>1) % limit
}

// nextRosterRead returns the delay before a read that does not follow a heartbeat, if one is needed.
// The author's delay varies, so that each pod sometimes reads a roster that has just been written.
func (m *SessionManager) nextRosterRead() (time.Duration, bool) {
	if m.roster.author {
		return m.rosterInterval() - m.jitter(m.rosterInterval()/4), true
	}
	wait := m.roster.listAt - m.clock.Now().Mono
	return wait, wait > 0
}

// recentHeartbeats returns the heartbeats that prove a roster to be recent. They include the one
// before the latest, because a pod reads the roster just after a heartbeat.
func (m *SessionManager) recentHeartbeats(now time.Duration) []sentHeartbeat {
	return sentSince(slices.Clone(m.roster.sent), now-3*m.Interval()/2-m.rosterSlack())
}

func sentSince(all []sentHeartbeat, mono time.Duration) []sentHeartbeat {
	return slices.DeleteFunc(all, func(h sentHeartbeat) bool { return h.at.Mono < mono })
}

func (m *SessionManager) noteHeartbeat(number uint64, sent clock.Reading) {
	m.noteLatency(sent.Mono)
	m.roster.sent = append(sentSince(m.roster.sent, sent.Mono-m.ttl), sentHeartbeat{number, sent})
}

// readRoster updates the view from the roster, or waits briefly for a usable one. It returns false if
// the pod must list the sessions itself.
func (m *SessionManager) readRoster(ctx context.Context) bool {
	state := &m.roster
	state.author = false
	if state.profiles.table == nil || !m.clock.Checked() {
		return false
	}
	call, cancel := context.WithTimeout(ctx, m.callTimeout()*3/4) // leaves time for a listing that is quick
	defer cancel()
	sent := m.clock.Now().Mono
	recs, err := m.store.Get(call, storetype.GetQuery{Keys: []string{keyspace.RosterKey}})
	m.noteLatency(sent)
	if err != nil {
		return false
	}

	r, now := decodeRoster(recs[0].State), m.clock.Now()
	if recs[0].Version != state.version {
		state.version = recs[0].Version
		state.checksum = r.Checksum
		state.seenAt = now.Mono
	}
	if r.Author == m.Session().ID {
		state.author = true
		state.listAt = 0
		return false
	}
	if m.followRoster(ctx, r, now) {
		state.listAt = 0
		return true
	}

	// A live author soon writes a better roster. Otherwise, the first pod to stop waiting replaces it.
	abandoned := now.Mono-state.seenAt > 2*m.rosterInterval()+m.rosterSlack()
	if state.listAt == 0 {
		cycle := m.rosterInterval() + m.rosterSlack()/2
		state.listAt = now.Mono + m.jitter(cycle)
		if !abandoned {
			state.listAt += cycle
		}
	}
	waiting := now.Mono < state.listAt
	state.author = abandoned && !waiting
	return waiting
}

// followRoster updates the view if the roster is provably complete and recent.
func (m *SessionManager) followRoster(ctx context.Context, r *roster, now clock.Reading) bool {
	table, complete := m.roster.profiles.table.afterRoster(r)
	own, open := m.Session(), table.open()
	position, listed := open.find(own.ID)
	if !complete || !listed {
		return false
	}
	recent := m.recentHeartbeats(now.Mono)
	shown := slices.IndexFunc(recent, func(h sentHeartbeat) bool { return h.number == r.Base+r.Heartbeats[position] })
	if shown < 0 {
		return false
	}

	m.roster.profiles.replace(table, now.Mono, m.rosterSlack())
	if r.Time != 0 {
		m.followClocks(r, position, recent[shown].at, now.Mono)
	}
	all := table.sessions(r)
	self, _ := table.find(own.ID)
	all[self] = own // the pod knows its own latest heartbeat
	relayed := func(s *storetype.Session) Info {
		i, isOpen := open.find(s.ID)
		if !isOpen || s.ID == own.ID {
			return statusOf(s)
		}
		info := open[i].status
		info.setLoad(&r.Loads[r.LoadOf[i]])
		return info
	}
	m.publishView(ctx, m.updatePeers(all, relayed, now.Mono), m.roster.seenAt)
	return true
}
