package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// A peer is this pod's record of one session in the cluster.
type peer struct {
	Session

	info   podInfo
	since  time.Duration // value of sessionManager.reachable when the latest heartbeat was first seen
	seen   time.Duration // monotonic time at which the latest heartbeat was first seen
	absent bool          // the store does not list the session
}

// A clusterView is an immutable snapshot of all sessions that a pod knows.
type clusterView struct {
	live     map[string]liveness
	name     map[string]string     // pod names by session, including dead sessions
	pods     map[string][]assignee // pods that serve each queue
	all      []*peer               // open sessions, including this pod's
	eligible []*peer               // open sessions of pods that are not draining and have a correct clock
	readLead micros                // the longest prefetch lead time that any pod needs
}

func (v *clusterView) liveness(session string) liveness {
	if v == nil {
		return unknown
	}
	return v.live[session]
}

func (v *clusterView) nameOf(session string) string {
	if v == nil {
		return ""
	}
	return v.name[session]
}

const (
	suspectAfter  = 2500 * time.Millisecond
	openBackoff   = 200 * time.Millisecond
	sessionMargin = 5 // a pod stops trusting its session TTL/sessionMargin before it expires
)

func (m *sessionManager) suspectAfter() time.Duration {
	return min(suspectAfter, m.ttl/4)
}

// readSessions reads all sessions, ends the expired ones and publishes a new cluster view.
func (m *sessionManager) readSessions(ctx context.Context) {
	call, cancel := context.WithTimeout(ctx, max(m.ttl/4, 100*time.Millisecond))
	defer cancel()
	sent := m.clock.now().mono
	all, err := m.store.Sessions(call)
	if err != nil {
		return // keep the old view; a session is declared dead only after a successful read
	}
	now := m.clock.now()
	expired := m.findExpired(all, sessionsRead{clock: m.clock, sent: sent, received: now.mono})
	m.checkClocks(now)
	for _, p := range expired {
		m.declareDead(ctx, p)
	}
	m.onView(m.buildView(now))
}

// findExpired updates the peers from a list of sessions. It returns the peers that have sent no
// heartbeat for their whole TTL.
func (m *sessionManager) findExpired(all []Session, at sessionsRead) []*peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	listed := make(map[string]bool, len(all))
	for _, s := range all {
		listed[s.ID] = true
		old := m.peers[s.ID]
		if old == nil || old.Beat != s.Beat || old.absent || s.Ended && !old.Ended {
			info, _ := decodePodInfo(s.Info) // a pod is alive even if its info cannot be decoded
			m.peers[s.ID] = &peer{Session: s, info: info, since: m.reachableAt(at.received), seen: at.received}
			if s.ID != m.sess.ID {
				m.clocks.observe(&s, &info, at)
			}
		}
	}
	m.ownMissing = m.sess.ID != "" && (!listed[m.sess.ID] || m.peers[m.sess.ID].Ended)
	m.clocks.finishRead(at, func(id string) bool { return m.peers[id] != nil }, m.processes())
	var expired []*peer
	for _, id := range slices.Sorted(maps.Keys(m.peers)) {
		p := m.peers[id]
		if !listed[id] && p.Ended {
			delete(m.peers, id)
			continue
		}
		if !listed[id] && !p.absent { // an unlisted session may have been renewed until just now, so restart its TTL
			gone := *p
			gone.absent, gone.since = true, max(p.since, m.reachableAt(at.received))
			p, m.peers[id] = &gone, &gone
		}
		if id != m.sess.ID && !p.Ended && m.reachable-p.since >= p.TTL {
			expired = append(expired, p)
		}
	}
	return expired
}

// reachableAt converts a monotonic time to the scale of the reachable field. The result includes
// the time since this pod's last heartbeat, which is added to the field only when the next
// heartbeat is acknowledged.
func (m *sessionManager) reachableAt(mono time.Duration) time.Duration {
	if m.lastHeartbeat == 0 {
		return m.reachable
	}
	return m.reachable + max(0, mono-m.lastHeartbeat)
}

// declareDead ends an expired session, unless the session was renewed in the meantime.
func (m *sessionManager) declareDead(ctx context.Context, p *peer) {
	call, cancel := context.WithTimeout(ctx, max(m.ttl/4, 100*time.Millisecond))
	defer cancel()
	err := m.store.EndSession(call, p.ID, p.Beat)
	m.mu.Lock()
	defer m.mu.Unlock()
	updated := *p // copy, because cluster views share the peer
	switch {
	case err == nil:
		updated.Ended = true
		m.peers[p.ID] = &updated
		m.onPeerDeath(p.ID, fmt.Errorf("pod %s (session %s) sent no heartbeat for %v and was declared dead", p.Pod, p.ID, p.TTL))
	case errors.Is(err, ErrConflict):
		updated.since = m.reachable + 3*m.interval() // the session was renewed after the read
		m.peers[p.ID] = &updated
	}
}

// buildView returns a snapshot of the known sessions.
func (m *sessionManager) buildView(now clockReading) *clusterView {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := &clusterView{live: make(map[string]liveness, len(m.peers)+1), name: make(map[string]string, len(m.peers)), pods: map[string][]assignee{}}
	for _, p := range m.peers {
		v.name[p.ID] = p.Pod
		switch {
		case p.Ended:
			v.live[p.ID] = dead
			continue
		case p.absent:
			continue
		}
		v.live[p.ID] = alive
		v.all = append(v.all, p)
		v.readLead = max(v.readLead, p.info.ReadLead)
		wrong := p.info.ClockOff || m.wrongClocks[process{p.Pod, p.info.Started}]
		if !wrong && !p.info.Draining && !p.info.Cordoned {
			v.eligible = append(v.eligible, p)
		}
		bypassed := wrong || p.info.Full || p.info.Draining && p.info.ClaimsUntil == 0 || p.ID != m.sess.ID && now.mono-p.seen > m.suspectAfter()
		pod := newAssignee(p.ID, &p.info)
		pod.bypassed, pod.claimsUntil = bypassed, p.info.ClaimsUntil
		for _, q := range p.info.Queues {
			v.pods[q] = append(v.pods[q], pod)
		}
	}
	if m.sess.ID != "" {
		v.live[m.sess.ID] = alive
	}
	slices.SortFunc(v.all, byName)
	slices.SortFunc(v.eligible, byName)
	return v
}

// livenessIn returns the liveness of a session in v. If v does not know the session, livenessIn
// starts to track it.
func (m *sessionManager) livenessIn(v *clusterView, session string) liveness {
	l := v.liveness(session)
	if l == unknown {
		m.track(session)
	}
	return l
}

// track starts the TTL countdown for a session that the store does not list, and requests a read of
// the sessions.
func (m *sessionManager) track(id string) {
	m.mu.Lock()
	if m.peers[id] == nil && id != m.sess.ID {
		m.peers[id] = &peer{Session: Session{ID: id, TTL: m.ttl}, since: m.reachable + 3*m.interval(), absent: true}
	}
	m.mu.Unlock()
	m.refresh()
}

// refresh requests a read of the sessions without waiting for it.
func (m *sessionManager) refresh() { trySignal(m.refreshSignal) }
