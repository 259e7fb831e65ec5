package raft

import (
	"context"
	"errors"
	"log/slog"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A leadership is this member's view of who the leader is. It is immutable, and is replaced as a
// whole.
type leadership struct {
	id, addr string        // ID and address of the leader; empty if unknown
	self     bool          // this member is the leader
	term     uint64        // term in which this member is the leader; 0 unless self is set
	ready    bool          // this member is the leader and has applied all entries of earlier terms
	changed  chan struct{} // closed when this value is replaced
}

// untilChanged returns a copy of ctx that is canceled when l is replaced.
func (l *leadership) untilChanged(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-l.changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// watchLeadership starts a goroutine that keeps n.leadership current and runs the leader loop while
// this member is the leader.
func (n *node) watchLeadership() {
	events := make(chan hraft.Observation, 64)
	observer := hraft.NewObserver(events, false, func(o *hraft.Observation) bool {
		switch o.Data.(type) {
		case hraft.LeaderObservation, hraft.RaftState:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	n.tasks.Go(func() {
		defer n.raft.DeregisterObserver(observer)
		n.observe(events)
	})
}

// leadershipPollInterval is how often Raft's state is polled, in case an observer event was
// dropped.
const leadershipPollInterval = 500 * time.Millisecond

// observe refreshes the leadership on every event, and starts or stops the leader loop.
func (n *node) observe(events <-chan hraft.Observation) {
	tick := time.NewTicker(leadershipPollInterval)
	defer tick.Stop()
	var term *leaderLoop
	defer func() { term.stop() }()
	for {
		if n.refreshLeadership() {
			term.stop()
			if term = nil; n.leadership.Load().self {
				term = n.startLeaderLoop()
			}
		}
		select {
		case <-n.ctx.Done():
			return
		case <-events:
		case <-tick.C:
		}
	}
}

// refreshLeadership updates n.leadership from Raft's state and reports whether it changed.
func (n *node) refreshLeadership() bool {
	addr, id := n.raft.LeaderWithID()
	_, hostport := membership.SplitAddr(addr)
	now := leadership{id: string(id), addr: hostport, self: n.raft.State() == hraft.Leader}
	if now.self {
		now.id, now.addr, now.term = string(n.id()), n.addr, n.raft.CurrentTerm() // the term reveals a re-election between two polls
	} else if now.id == string(n.id()) { // this member has just stepped down, or is about to become the leader
		now.id, now.addr = "", ""
	}
	for {
		old := n.leadership.Load()
		if old.id == now.id && old.addr == now.addr && old.self == now.self && old.term == now.term {
			return false
		}
		if n.setLeading(old, now) {
			break
		}
	}
	if now.id != "" {
		n.log.Info("leader", slog.String("leader", now.id), slog.String("at", now.addr), slog.Uint64("term", n.raft.CurrentTerm()))
	} else {
		n.log.Info("no leader")
	}
	return true
}

// setLeading replaces old with now and wakes the goroutines that wait for a change. It returns
// false if old was already replaced.
func (n *node) setLeading(old *leadership, now leadership) bool {
	now.changed = make(chan struct{})
	if !n.leadership.CompareAndSwap(old, &now) {
		return false
	}
	close(old.changed)
	return true
}

// A leaderLoop is the goroutine that does the leader's work during one term.
type leaderLoop struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// stop cancels the loop and waits for it to exit. It does nothing if l is nil.
func (l *leaderLoop) stop() {
	if l == nil {
		return
	}
	l.cancel()
	<-l.done
}

// startLeaderLoop starts a goroutine that establishes leadership, and then pushes commits and
// manages the membership.
func (n *node) startLeaderLoop() *leaderLoop {
	ctx, cancel := context.WithCancel(n.ctx)
	l := &leaderLoop{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(l.done)
		if n.establishLeadership(ctx) {
			n.tasks.Go(func() { n.pushCommits(ctx) })
			n.reconcile(ctx)
		}
	}()
	return l
}

// pushCommits reports each commit to the followers until ctx ends. Raft announces commits only by
// passing entries to the FSM. It omits the no-op and the barrier that begin a term, so the first push
// covers those.
func (n *node) pushCommits(ctx context.Context) {
	for ctx.Err() == nil {
		applied := n.fsm.AppliedIndex()
		n.transport.PushCommit()
		if n.fsm.WaitApplied(ctx, applied+1) != nil {
			return
		}
	}
}

// establishLeadership marks the leader as ready for writes, and reports whether it succeeded. It
// first waits until all entries of earlier terms are applied, because the store clock is unknown
// until then.
func (n *node) establishLeadership(ctx context.Context) bool {
	startTerm := n.leadership.Load().term
	for ctx.Err() == nil {
		err := n.callRaft(ctx, func() error { return n.raft.Barrier(n.settings.Timeout).Error() })
		if err == nil {
			err = n.beginTerm(ctx)
		}
		if err == nil {
			old := n.leadership.Load()
			now := *old
			now.ready = true
			return old.self && old.term == startTerm && n.setLeading(old, now) // false if the term has changed in the meantime
		}
		if ctx.Err() == nil && !errors.Is(err, hraft.ErrNotLeader) && !errors.Is(err, hraft.ErrLeadershipLost) {
			n.log.Warn("the new leader is not ready", slog.Any("error", err))
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			return false
		}
	}
	return false
}

// beginTerm starts the leader's clock. In a new or recovered cluster, it also writes the cluster ID
// and the epoch to the log.
func (n *node) beginTerm(ctx context.Context) error {
	n.measureClockOffset(ctx)
	n.beginClock()
	if !ctxtime.Sleep(ctx, clockLeadWait) {
		return context.Cause(ctx)
	}
	cluster, _ := n.fsm.Identity()
	epoch := n.disk.RecoveredEpoch()
	switch {
	case epoch != "":
	case cluster == "":
		epoch = table.NewEpoch()
	default:
		return nil
	}
	if _, err := n.propose(ctx, codec.KindBootstrap, codec.AppendBootstrap(nil, n.disk.Identity().Cluster, epoch)); err != nil {
		return err
	}
	return n.disk.ClearRecoveredEpoch()
}
