package raft

import (
	"context"
	"errors"
	"log/slog"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
)

// leadership is who leads, as this member knows it. A value never changes; another takes its place.
type leadership struct {
	id, addr string        // of the leader; empty: none is known
	self     bool          // this member is it,
	term     uint64        // in which it is,
	ready    bool          // and it has applied all that was committed before
	changed  chan struct{} // closed when another value takes this one's place
}

// followRaft keeps n.leading, and does a leader's work while this member is it.
func (n *node) followRaft() {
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

// lookEvery is how often leadership is looked at without an event: events may be dropped.
const lookEvery = 500 * time.Millisecond

// observe looks at Raft whenever it says that something has changed.
func (n *node) observe(events <-chan hraft.Observation) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	var term *leading
	defer func() { term.stop() }()
	for {
		if n.look() {
			term.stop()
			if term = nil; n.leading.Load().self {
				term = n.lead()
			}
		}
		select {
		case <-n.life.Done():
			return
		case <-events:
		case <-tick.C:
		}
	}
}

// look replaces n.leading if it is not so any more, and says whether it did.
func (n *node) look() bool {
	addr, id := n.raft.LeaderWithID()
	_, hostport := splitAddr(addr)
	now := leadership{id: string(id), addr: hostport, self: n.raft.State() == hraft.Leader}
	if now.self {
		now.id, now.addr, now.term = string(n.id()), n.addr, n.raft.CurrentTerm() // it may have lost one between two looks
	} else if now.id == string(n.id()) { // it has just stepped down, or is about to step up
		now.id, now.addr = "", ""
	}
	for {
		old := n.leading.Load()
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

// setLeading puts another value in the place of old and wakes those that wait for it.
func (n *node) setLeading(old *leadership, now leadership) bool {
	now.changed = make(chan struct{})
	if !n.leading.CompareAndSwap(old, &now) {
		return false
	}
	close(old.changed)
	return true
}

// leading is this member's work as the leader in one term.
type leading struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// stop ends it; nil does nothing.
func (l *leading) stop() {
	if l == nil {
		return
	}
	l.cancel()
	<-l.done
}

// lead begins a leader's work.
func (n *node) lead() *leading {
	ctx, cancel := context.WithCancel(n.life)
	l := &leading{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(l.done)
		if n.takeOver(ctx) {
			n.reconcile(ctx)
		}
	}()
	return l
}

// takeOver lets changes in once all of earlier terms is applied: only then is the table's clock known.
func (n *node) takeOver(ctx context.Context) bool {
	of := n.leading.Load().term
	for ctx.Err() == nil {
		err := n.ask(ctx, func() error { return n.raft.Barrier(n.settings.Timeout).Error() })
		if err == nil {
			err = n.begin(ctx)
		}
		if err == nil {
			old := n.leading.Load()
			now := *old
			now.ready = true
			return old.self && old.term == of && n.setLeading(old, now) // else it is another term's turn
		}
		if ctx.Err() == nil && !errors.Is(err, hraft.ErrNotLeader) && !errors.Is(err, hraft.ErrLeadershipLost) {
			n.log.Warn("the new leader is not ready", slog.Any("error", err))
		}
		if !pause(ctx, 20*time.Millisecond) {
			return false
		}
	}
	return false
}

// begin starts the leader's clock, and names the cluster and its epoch where that is not done yet.
func (n *node) begin(ctx context.Context) error {
	n.judgeWall(ctx)
	n.beginClock()
	if !pause(ctx, passUnlogged) {
		return context.Cause(ctx)
	}
	cluster, _ := n.machine.identity()
	epoch := n.disk.recovered()
	switch {
	case epoch != "":
	case cluster == "":
		epoch = table.NewEpoch()
	default:
		return nil
	}
	if _, err := n.propose(ctx, kindFound, appendFound(nil, n.disk.identity().Cluster, epoch)); err != nil {
		return err
	}
	return n.disk.clearRecovered()
}

// pause waits for d, or returns false when ctx ends.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
