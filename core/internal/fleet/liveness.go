package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A Peer is this pod's record of one session in the cluster.
type Peer struct {
	storetype.Session

	Status Info          // in a View, only the profile and the load; see load.go
	since  time.Duration // value of SessionManager.reachable when the latest heartbeat was first seen
	seen   time.Duration // monotonic time at which the latest heartbeat was first seen
	absent bool          // the store does not list the session
}

// outdatedBy reports whether the peer's session has been renewed, ended or listed again.
func (p *Peer) outdatedBy(listed *storetype.Session) bool {
	justEnded := listed.Ended && !p.Ended
	return p.Beat != listed.Beat || p.absent || justEnded
}

// A View is an immutable snapshot of all sessions that a pod knows.
type View struct {
	live      map[string]step.Liveness
	name      map[string]string            // pod names by session, including dead sessions
	suspected map[string]bool              // open sessions whose heartbeats are overdue
	listed    ListingRequest               // see ListedAfter
	Pods      map[string][]assign.Assignee // pods that serve each queue
	All       []*Peer                      // open sessions, including this pod's
	Eligible  []*Peer                      // open sessions of pods that are not draining and have a correct clock
	ReadLead  clock.Micros                 // the longest prefetch lead time that any pod needs
}

// Liveness returns the liveness of a session. A nil view knows no sessions.
func (v *View) Liveness(session string) step.Liveness {
	if v == nil {
		return step.Unknown
	}
	return v.live[session]
}

// Large reports whether the fleet has so many pods that each reads only what concerns it (R56 to R58).
func (v *View) Large() bool { return v != nil && len(v.All) > simswitch.SmallFleet }

// Suspected reports whether the heartbeats of an open session are overdue.
func (v *View) Suspected(session string) bool { return v != nil && v.suspected[session] }

// NameOf returns the name of the pod that owns a session, or "" if it is unknown.
func (v *View) NameOf(session string) string {
	if v == nil {
		return ""
	}
	return v.name[session]
}

// SuspectAfter is how long a pod may send no heartbeat before the assignment bypasses it. A quarter
// of the session TTL applies if that is shorter.
const SuspectAfter = 2500 * time.Millisecond

func (m *SessionManager) suspectAfter() time.Duration {
	return min(SuspectAfter, m.ttl/4)
}

// readSessions reads all sessions, ends the expired ones and publishes a new cluster view.
func (m *SessionManager) readSessions(ctx context.Context) {
	call, cancel := context.WithTimeout(ctx, m.callTimeout())
	defer cancel()
	requested := ListingRequest(m.requested.Load())
	if m.readRoster(ctx) && requested == m.listed {
		return
	}
	sent := m.clock.Now().Mono
	all, err := m.store.Sessions(call)
	if err != nil {
		if requested != m.listed && ctx.Err() == nil {
			m.OnStoreError(fmt.Errorf("list the pods for an every_pod run: %w", err))
		}
		return // keep the old view; a session is declared dead only after a successful read
	}

	m.listed = requested
	now := m.clock.Now()
	expired := m.findExpired(all, sessionsRead{clock: m.clock, sent: sent, received: now.Mono})
	m.checkClocks(now)
	if view := m.publishView(ctx, expired, now.Mono); view.Large() {
		m.roster.profiles.replace(m.roster.profiles.table.afterListing(all), now.Mono, m.rosterSlack())
		if m.roster.author {
			m.writeRoster(call, view)
		}
	}
}

// publishView ends the expired sessions, and passes a new view to the pod. asOf is when the pod first
// read the sessions in their current state, so that an unchanged roster makes no peer suspect.
func (m *SessionManager) publishView(ctx context.Context, expired []*Peer, asOf time.Duration) *View {
	for _, p := range expired {
		m.declareDead(ctx, p)
	}
	view := m.buildView(asOf)
	if !view.Large() {
		m.roster = rosterState{sent: m.roster.sent, latency: m.roster.latency}
	}
	m.OnView(view)
	return view
}

// findExpired updates the peers and the samples of their clocks from the store's own listing. It
// returns the peers that have sent no heartbeat for their whole TTL.
func (m *SessionManager) findExpired(all []storetype.Session, at sessionsRead) []*Peer {
	expired := m.updatePeers(all, statusOf, at.received)
	if !m.clock.Synced() {
		m.sampleClocks(all, at)
	}
	return expired
}

// statusOf returns as much of a session's Info as the roster relays, so that a pod decides from the
// same facts in a fleet of any size.
func statusOf(s *storetype.Session) Info {
	info, _ := DecodeInfo(s.Info) // a pod is alive even if its info cannot be decoded
	info.setLoad(new(loadOf(&info)))
	return info
}

// updatePeers updates the peers from a list of sessions. It returns the peers that have sent no
// heartbeat for their whole TTL.
func (m *SessionManager) updatePeers(all []storetype.Session, status func(*storetype.Session) Info, received time.Duration) []*Peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	listed := make(map[string]bool, len(all))
	for i := range all {
		s := &all[i]
		listed[s.ID] = true
		if old := m.peers[s.ID]; old == nil || old.outdatedBy(s) {
			m.peers[s.ID] = &Peer{Session: *s, Status: status(s), since: m.reachableAt(received), seen: received}
		}
	}

	ownOpen := listed[m.session.ID] && !m.peers[m.session.ID].Ended
	m.ownMissing = m.session.ID != "" && !ownOpen

	var expired []*Peer
	for _, id := range slices.Sorted(maps.Keys(m.peers)) {
		p := m.peers[id]
		if !listed[id] && p.Ended {
			delete(m.peers, id)
			continue
		}
		if !listed[id] && !p.absent { // an unlisted session may have been renewed until just now, so restart its TTL
			gone := *p
			gone.absent = true
			gone.since = max(p.since, m.reachableAt(received))
			p = &gone
			m.peers[id] = p
		}
		if id != m.session.ID && !p.Ended && m.reachable-p.since >= p.TTL {
			expired = append(expired, p)
		}
	}
	return expired
}

// reachableAt converts a monotonic time to the scale of the reachable field. The result includes
// the time since this pod's last heartbeat, which is added to the field only when the next
// heartbeat is acknowledged.
func (m *SessionManager) reachableAt(mono time.Duration) time.Duration {
	if m.lastHeartbeat == 0 {
		return m.reachable
	}
	return m.reachable + max(0, mono-m.lastHeartbeat)
}

// declareDead ends an expired session, unless the session was renewed in the meantime.
func (m *SessionManager) declareDead(ctx context.Context, peer *Peer) {
	call, cancel := context.WithTimeout(ctx, m.callTimeout())
	defer cancel()
	err := m.store.EndSession(call, peer.ID, peer.Beat)
	m.mu.Lock()
	defer m.mu.Unlock()
	updated := *peer // copy, because cluster views share the peer
	switch {
	case err == nil:
		updated.Ended = true
		m.peers[peer.ID] = &updated
		m.OnPeerDeath(peer.ID, fmt.Errorf("pod %s (session %s) sent no heartbeat for %v and was declared dead", peer.Pod, peer.ID, peer.TTL))
	case errors.Is(err, errs.ErrConflict):
		updated.since = m.reachable + 3*m.Interval() // the session was renewed after the read
		m.peers[peer.ID] = &updated
	}
}

// buildView returns a snapshot of the known sessions.
func (m *SessionManager) buildView(asOf time.Duration) *View {
	m.mu.Lock()
	defer m.mu.Unlock()
	view := &View{
		live:   make(map[string]step.Liveness, len(m.peers)+1),
		name:   make(map[string]string, len(m.peers)),
		listed: m.listed,
		Pods:   map[string][]assign.Assignee{},
	}
	for _, peer := range m.peers {
		view.name[peer.ID] = peer.Pod
		switch {
		case peer.Ended:
			view.live[peer.ID] = step.Dead
			continue
		case peer.absent:
			continue
		}

		view.live[peer.ID] = step.Alive
		view.All = append(view.All, peer)
		view.ReadLead = max(view.ReadLead, peer.Status.ReadLead)
		wrongClock := m.hasWrongClock(peer)
		if !wrongClock && !peer.Status.Draining && !peer.Status.Cordoned {
			view.Eligible = append(view.Eligible, peer)
		}

		leavesAtOnce := peer.Status.Draining && peer.Status.ClaimsUntil == 0
		notClaiming := wrongClock || peer.Status.Full || leavesAtOnce
		suspected := peer.ID != m.session.ID && asOf-peer.seen > m.suspectAfter()
		if suspected {
			view.suspected = lazymap.Set(view.suspected, peer.ID, true)
		}
		pod := assign.NewAssignee(peer.ID, peer.Status.Sticky)
		pod.Bypassed = notClaiming || suspected
		pod.ClaimsUntil = peer.Status.ClaimsUntil
		for _, q := range peer.Status.Queues {
			view.Pods[q] = append(view.Pods[q], pod)
		}
	}

	if m.session.ID != "" {
		view.live[m.session.ID] = step.Alive
	}
	slices.SortFunc(view.All, byName)
	slices.SortFunc(view.Eligible, byName)
	return view
}

// LivenessIn returns the liveness of a session in view. If view does not know the session,
// LivenessIn starts to track it.
func (m *SessionManager) LivenessIn(view *View, session string) step.Liveness {
	l := view.Liveness(session)
	if l == step.Unknown {
		m.track(session)
	}
	return l
}

// track starts the TTL countdown for a session that the store does not list, and requests a read of
// the sessions.
func (m *SessionManager) track(id string) {
	m.mu.Lock()
	if m.peers[id] == nil && id != m.session.ID {
		m.peers[id] = &Peer{ID: id, TTL: m.ttl, since: m.reachable + 3*m.Interval(), absent: true}
	}
	m.mu.Unlock()
	m.Refresh()
}

// Refresh requests a read of the sessions without waiting for it.
func (m *SessionManager) Refresh() { clock.Signal(m.refreshSignal) }

// A ListingRequest identifies a call of [SessionManager.RequestListing].
type ListingRequest uint64

// RequestListing is like Refresh, but asks for the store's own listing, because the roster may be
// older than the request. A failed listing is repeated after the next heartbeat.
func (m *SessionManager) RequestListing() ListingRequest {
	request := ListingRequest(m.requested.Add(1))
	clock.Signal(m.listingSignal)
	return request
}

// ListedAfter reports whether the view includes a listing that began after the request.
func (v *View) ListedAfter(request ListingRequest) bool { return v != nil && v.listed >= request }
