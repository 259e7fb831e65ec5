package raft

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"syscall"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// When a leader is killed, its kernel closes its connections immediately, but Raft still waits up
// to a second for heartbeats. Nothing can be claimed during that time. To fail over faster, a voter
// that loses its connection from the leader probes the leader's port, and starts an election if the
// connection is refused. Raft's normal timeouts handle a leader that is partitioned or hung.

// watchLeaderExit starts an early election whenever the leader's process exits. It runs until the
// node stops.
func (n *node) watchLeaderExit() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case id := <-n.stream.Disconnects():
			if l := n.leadership.Load(); id == l.id && !l.self && n.refusesConnections(l.addr) {
				n.startEarlyElection(l)
			}
		}
	}
}

// refusesConnections reports whether nothing is listening at addr. It probes several times, because
// an exiting process may close its connections before its listener.
func (n *node) refusesConnections(addr string) bool {
	for range 5 {
		ctx, cancel := context.WithTimeout(n.ctx, 100*time.Millisecond)
		c, err := n.settings.network.Dial(ctx, addr)
		cancel()
		if err != nil {
			return errors.Is(err, syscall.ECONNREFUSED)
		}
		_ = c.Close()
		if !ctxtime.Sleep(n.ctx, 10*time.Millisecond) {
			return false
		}
	}
	return false
}

// startEarlyElection starts an election if this member is a voter. Voters wait for different
// delays, in order of ID, to avoid a split vote.
func (n *node) startEarlyElection(dead *leadership) {
	var voters []hraft.ServerID
	for _, s := range n.servers() {
		if s.Suffrage == hraft.Voter && string(s.ID) != dead.id {
			voters = append(voters, s.ID)
		}
	}
	slices.SortFunc(voters, cmp.Compare)
	rank := slices.Index(voters, n.id())
	if rank < 0 || !ctxtime.Sleep(n.ctx, time.Duration(rank)*n.settings.Election/4) {
		return
	}
	if now := n.leadership.Load(); now.id != dead.id && now.id != "" || n.raft.State() != hraft.Follower {
		return
	}
	n.log.Info("the leader has exited; starting an election", slog.String("leader", dead.id), slog.String("at", dead.addr))
	if err := n.sendTimeoutNow(string(n.id()), n.addr); err != nil {
		n.log.Debug("could not start an early election; waiting for the election timeout", slog.Any("error", err)) // for example, the host cannot dial its own address
	}
}
