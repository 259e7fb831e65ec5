package raft

import (
	"context"
	"log/slog"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
)

// A departure is what a member without [Settings.Stay] does when it stops. See "Stopping a member"
// in DESIGN.md.
type departure int

const (
	leaveByDefault departure = iota // the member may return under another address
	leaveOnRequest                  // the URL has a "leave" parameter
	stayIfPossible                  // the URL lists the member, so it is expected to return
)

// isListed reports whether a host list describes a fault-tolerant cluster that includes the given address.
func isListed(hosts []string, addr string) bool {
	return len(hosts) >= membership.MinFaultTolerantVoters && slices.Contains(hosts, addr)
}

// prepareShutdown prepares the cluster for this member's shutdown. A member whose vote is needed
// first waits for the pods that still have outcomes to write. The node's context ends after limit.
func (n *node) prepareShutdown(limit time.Duration) {
	// The flag is set before the other voters are polled. Of two voters that stop at the same time,
	// at least one therefore sees that it cannot count on the other.
	n.stopping.Store(true)
	defer n.warnIfLast()
	pods := newPodWatch(limit)
	if !n.stays() && n.pollMembers(n.voters()).survivesRemoval() {
		warnOfShrinking(n.log, &n.settings, n.servers())
		n.leaveOrHold(pods, nil)
		return
	}

	// If awaitPods finds no dependent pod, this voter must not call holdQuorum. That call could wait
	// for a voter that stops later, and then return while that voter needs this one's vote to leave.
	if serving := n.awaitPods(pods, holdRule{forBusy: pods.forSignal}); len(serving) > 0 {
		poll := n.pollMembers(n.servers())
		if hasSuccessor := poll.staying > 0; hasSuccessor && !n.settings.Stay {
			n.log.Warn("the other pods would lose the quorum, so this member removes any unreachable voters and leaves; " +
				"the cluster may have a single voter until the removed members restart")
			n.leaveOrHold(pods, poll.unreachable)
			return
		}
		n.holdQuorum(pods)
	}

	if !n.stays() { // other voters may have left during the wait
		n.leave(nil)
		return
	}
	n.log.Info("this member remains in the cluster; if it will not return, run belfry raft remove with its address")
	n.stepDown()
}

// leaveOrHold leaves the cluster, or otherwise waits for the pods that depend on this member.
func (n *node) leaveOrHold(pods *podWatch, absent []string) {
	if !n.leave(absent) {
		n.holdQuorum(pods)
	}
}

// warnIfLast warns that the cluster cannot restart without this member, if it is the last voter. Only
// a listed member warns, because its operator expects that any majority of the list is enough.
func (n *node) warnIfLast() {
	if others, isVoter := n.otherServers(n.voters()); isVoter && len(others) == 0 && n.settings.departure == stayIfPossible {
		n.log.Warn("this member is the last voter, so only its directory has the current data, and the cluster cannot restart without it")
	}
}

// stays reports whether this member prefers to remain in the cluster when it stops. The host list
// can promise more members than the cluster has, and a sole voter that stayed would stop the others.
func (n *node) stays() bool {
	others, isVoter := n.otherServers(n.voters())
	return n.settings.Stay || n.settings.departure == stayIfPossible && isVoter && len(others)+1 >= membership.MinFaultTolerantVoters
}

// warnOfShrinking warns if the default makes a member leave a cluster of three voters, which has no
// member to replace it. Members on one machine do not fail independently, so they need no warning.
func warnOfShrinking(log *slog.Logger, s *Settings, servers []hraft.Server) {
	hasNonVoter := slices.ContainsFunc(servers, func(m hraft.Server) bool { return m.Suffrage != hraft.Voter })
	if s.departure != leaveByDefault || hasNonVoter || len(servers) != membership.MinFaultTolerantVoters || isLoopback(s.Advertise) {
		return
	}
	log.Warn("this member is leaving, so the cluster shrinks from three voters to one, whose failure would lose writes; " +
		"if the member restarts at the same address, set leave=false (Settings.Stay in Go)")
}

// stepDown transfers leadership, so that the other members do not have to wait for an election
// timeout.
func (n *node) stepDown() {
	ctx, cancel := context.WithTimeout(n.ctx, n.settings.Election)
	defer cancel()
	if others, _ := n.otherServers(n.servers()); n.leadership.Load().self && anyVoter(others) {
		_, _ = n.transferLeadership(ctx, transferRequest{}) // if the transfer fails, the others hold an election
	}
}
