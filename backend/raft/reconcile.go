package raft

import (
	"context"
	"log/slog"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/membership"
)

// A ping is a member's response to a health check. By default, the leader requests one every
// second.
type ping struct {
	ID       string    `json:"id"`
	Addr     string    `json:"addr"`
	Applied  uint64    `json:"applied"`
	Commit   uint64    `json:"commit"`
	Latest   uint64    `json:"latest"` // index of the latest entry applied to the FSM
	Wall     time.Time `json:"wall"`
	Leaving  bool      `json:"leaving"`
	Stopping bool      `json:"stopping,omitempty"`
	NonVoter bool      `json:"nonVoter"`
	Leads    bool      `json:"leads"`

	MemoryQuota int64      `json:"memoryQuota,omitempty"`
	RoomQuota   int64      `json:"roomQuota,omitempty"`
	LastKind    codec.Kind `json:"lastKind,omitempty"` // the newest kind of log entry that the member can apply; version 0.6.0 checks it before a rewrite
}

func (p *ping) limits() memberLimits { return memberLimits{quota: p.MemoryQuota, room: p.RoomQuota} }

// ping returns this member's health and replication progress.
func (n *node) ping() ping {
	p := ping{ID: string(n.id()), Addr: n.addr, Wall: n.wallNow().UTC(), Leaving: n.leaving.Load(), Stopping: n.stopping.Load(), NonVoter: n.settings.NonVoter}
	limits := n.ownLimits()
	p.MemoryQuota, p.RoomQuota = limits.quota, limits.room
	p.LastKind = codec.LastKind
	if n.running() {
		p.Leads = n.isReadyLeader() // read before the indexes: a leader that steps down afterwards commits nothing more
		_, at := n.fsm.Identity()
		p.Applied, p.Commit, p.Latest = n.raft.AppliedIndex(), n.raft.CommitIndex(), at.Index
	}
	return p
}

// A peerTracker holds the leader's health information about the other members.
type peerTracker struct {
	mu   sync.Mutex
	byID map[string]*peer
}

// A peer is the leader's health information about one member.
type peer struct {
	reachable   bool      // the latest ping succeeded
	lastContact time.Time // time of the latest successful ping, or when tracking began
	stableSince time.Time // start of the current streak of successful pings
	ping        ping
	skew        time.Duration
	replication stallDetector
	warned      bool // the member has been logged as unreachable
}

// silentFor returns how long the member has been unreachable, or 0 if it is reachable.
func (p *peer) silentFor(now time.Time) time.Duration {
	if p.reachable {
		return 0
	}
	return max(now.Sub(p.lastContact), 1)
}

// get returns the entry for a member, creating it if necessary. A new entry counts as unreachable
// from this moment, so a new leader neither relies on the member nor considers it dead. The caller
// must hold p.mu.
func (p *peerTracker) get(id string) *peer {
	if p.byID == nil {
		p.byID = make(map[string]*peer)
	}
	if p.byID[id] == nil {
		p.byID[id] = &peer{lastContact: time.Now()}
	}
	return p.byID[id]
}

// reset discards all entries. It is called when this member becomes the leader.
func (p *peerTracker) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byID = nil
}

// recordJoin records a join request and whether the member is a permanent non-voter. It clears the
// leaving flag, because a restarted pod rejoins with the same ID.
func (p *peerTracker) recordJoin(id string, nonVoter bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.get(id)
	entry.ping.NonVoter, entry.ping.Leaving = nonVoter, false
}

// isAvailable reports whether the member answered the latest ping and accepts log entries.
func (p *peerTracker) isAvailable(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.get(id)
	return entry.reachable && entry.replication.stalled == 0
}

// markLeaving records that a member has asked to leave.
func (p *peerTracker) markLeaving(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.get(id).ping.Leaving = true
}

// pingInterval returns how often the leader pings each member. The default is one second.
func (n *node) pingInterval() time.Duration { return 2 * n.settings.Election }

// reconcile manages the membership until ctx ends. It pings all members periodically and applies
// the changes that [membership.NextChange] proposes. It runs only on the leader.
func (n *node) reconcile(ctx context.Context) {
	n.peers.reset()
	tick := time.NewTicker(n.pingInterval() / 2)
	defer tick.Stop()
	for round := 0; ; round++ {
		if round%2 == 0 {
			n.pingAll(ctx)
		}
		n.refreshQuota()
		n.stepDownIfNonVoter(ctx)
		for n.reconcileOnce(ctx) {
			n.pingAll(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// stepDownIfNonVoter transfers leadership if this member is configured as a non-voter. That happens
// when a voter is restarted with voter=false.
func (n *node) stepDownIfNonVoter(ctx context.Context) {
	others, _ := n.otherServers(n.servers())
	if !n.settings.NonVoter || !anyVoter(others) {
		return
	}
	if _, err := n.transferLeadership(ctx, transferRequest{}); err != nil {
		n.log.Warn("could not transfer leadership", slog.Any("error", err))
	}
}

// pingAll pings all other members concurrently.
func (n *node) pingAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, s := range n.servers() {
		if s.ID == n.id() {
			continue
		}
		wg.Go(func() {
			var p ping
			begin := time.Now()
			err := n.client.GetJSON(ctx, addrOf(s), pathPing, &p)
			n.recordPing(s, p, err == nil && p.ID == string(s.ID), begin)
		})
	}
	wg.Wait()
}

// recordPing records the result of a ping, and logs when a member becomes unreachable or reachable
// again.
func (n *node) recordPing(s hraft.Server, p ping, ok bool, begin time.Time) { //nolint:revive // ok is the result of the ping, not a mode
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	entry, now := n.peers.get(string(s.ID)), time.Now()
	addr := addrOf(s)
	if !ok {
		entry.reachable, entry.replication = false, stallDetector{}
		if silent := now.Sub(entry.lastContact); silent > staleAfter && !entry.warned && !n.stopping.Load() {
			entry.warned = true
			n.log.Warn("member is unreachable", slog.String("silent", string(s.ID)), slog.String("at", addr), slog.Duration("for", silent.Round(time.Millisecond)))
		}
		return
	}
	if entry.warned {
		entry.warned = false
		n.log.Info("member is reachable again", slog.String("answers", string(s.ID)), slog.String("at", addr))
	}
	if !entry.reachable {
		entry.stableSince = now
	}
	entry.reachable, entry.lastContact, entry.ping = true, now, p
	entry.skew = skewOf(p.Wall, begin, now)
	entry.replication.observe(n.transport.MatchIndex(s.ID, n.raft.CurrentTerm()), n.raft.LastIndex(), now)
}

// reconcileOnce applies the next membership change, if there is one, and reports whether it did.
func (n *node) reconcileOnce(ctx context.Context) bool {
	if _, ok := membership.NextChange(n.peerStates(), n.limits()); !ok || ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*n.settings.Timeout)
	defer cancel()
	done, err := n.lockConfig(ctx)
	if err != nil {
		return false
	}
	defer done()
	c, ok := membership.NextChange(n.peerStates(), n.limits()) // the configuration may have changed while waiting for the lock
	if !ok {
		return false
	}
	n.log.Info("changing the membership", slog.String("act", c.Action.String()), slog.String("of", c.ID), slog.String("at", c.Addr), slog.String("why", c.Reason))
	if err := n.applyConfigChange(ctx, c); err != nil {
		n.log.Warn("could not change the membership", slog.Any("error", err))
		return false
	}
	return true
}

// applyConfigChange makes one configuration change and waits until it is committed.
func (n *node) applyConfigChange(ctx context.Context, c membership.Change) error {
	id := hraft.ServerID(c.ID)
	switch c.Action {
	case membership.Promote:
		return n.awaitConfigChange(ctx, n.raft.AddVoter(id, membership.JoinAddr(c.ID, c.Addr), 0, enqueueTimeout))
	case membership.Demote:
		return n.awaitConfigChange(ctx, n.raft.DemoteVoter(id, 0, enqueueTimeout))
	case membership.Remove:
		return n.awaitConfigChange(ctx, n.raft.RemoveServer(id, 0, enqueueTimeout))
	}
	return nil
}

// limits returns the limits for [membership.NextChange].
func (n *node) limits() membership.Limits {
	return membership.Limits{MaxVoters: maxVoters, DeadAfter: n.settings.Dead, StableFor: 2 * n.pingInterval(), MaxLag: maxLag}
}

const (
	maxVoters = 5
	maxLag    = 1000 // log entries
)

// peerStates returns the state of all members as input for [membership.NextChange].
func (n *node) peerStates() []membership.Peer {
	servers, commit, now := n.servers(), n.raft.CommitIndex(), time.Now()
	n.peers.mu.Lock()
	defer n.peers.mu.Unlock()
	states := make([]membership.Peer, 0, len(servers))
	for _, s := range servers {
		state := membership.Peer{ID: string(s.ID), Addr: addrOf(s), Voter: s.Suffrage == hraft.Voter, Self: s.ID == n.id()}
		if state.Self {
			state.Leaving, state.NonVoter, state.Stable = n.leaving.Load(), n.settings.NonVoter, time.Hour
		} else {
			p := n.peers.get(state.ID)
			state.Leaving, state.NonVoter = p.ping.Leaving, p.ping.NonVoter
			if state.Silent = p.silentFor(now); state.Silent == 0 {
				state.Stable = now.Sub(p.stableSince)
			}
			if p.replication.stalled > 0 {
				state.Silent = time.Nanosecond // unavailable but never dead, because it may be installing a large snapshot
			}
			state.Lag = commit - min(commit, p.ping.Applied)
		}
		states = append(states, state)
	}
	return states
}
