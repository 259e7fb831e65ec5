package raft

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/core"
)

// leaveTimeout is how long a stopping member tries to leave the cluster. If it fails, the leader
// later treats the member as dead.
const leaveTimeout = 5 * time.Second

// prepareShutdown prepares the cluster for this member's shutdown. A member whose vote is needed first waits
// for the pods that still have outcomes to write.
func (n *node) prepareShutdown() {
	logDeparture(n.log, &n.settings, n.servers())
	switch {
	case n.stays():
		n.holdQuorum()
		n.stepDown()
	case !n.pollVoters(n.voters()).survivesRemoval():
		n.holdQuorum()
		n.leave()
	case !n.leave():
		n.holdQuorum()
	}
}

// stays reports whether this member remains in the cluster when it stops. The host list can promise
// more members than the cluster has, and a sole voter that stayed would stop the others.
func (n *node) stays() bool {
	return n.settings.Stay && (!n.settings.stayIsDefault || len(n.voters()) >= membership.MinFaultTolerantVoters)
}

// logDeparture logs what the shutdown of a member means for a cluster of three voters, which has no
// member to replace it. It logs nothing if the URL has chosen the behaviour.
func logDeparture(log *slog.Logger, s *Settings, servers []hraft.Server) {
	hasNonVoter := slices.ContainsFunc(servers, func(m hraft.Server) bool { return m.Suffrage != hraft.Voter })
	if s.leaveIsSet || hasNonVoter || len(servers) != membership.MinFaultTolerantVoters {
		return
	}
	switch {
	case s.Stay:
		log.Info("this member remains a voter, so the quorum needs both other voters; if it will not return, run belfry raft remove with its address",
			slog.String("address", s.Advertise))
	case !isLoopback(s.Advertise): // members on one machine do not fail independently
		log.Warn("this member is leaving, so the cluster shrinks from three voters to one, whose failure would lose writes; " +
			"if the member restarts at the same address, set leave=false (Settings.Stay in Go)")
	}
}

// leave removes this member from the cluster, so that it no longer counts towards the quorum, and
// reports whether it was removed. A leader transfers leadership first. The last member stays. Each
// step reads the configuration again, because other members may leave at the same time.
func (n *node) leave() bool {
	n.leaving.Store(true)
	ctx, cancel := context.WithTimeout(n.ctx, leaveTimeout)
	defer cancel()
	for {
		left, err := n.leaveStep(ctx)
		if left {
			others, _ := n.otherServers(n.servers())
			return len(others) > 0
		}
		if !sleep(ctx, 20*time.Millisecond) {
			n.log.Warn("stopped without leaving the cluster; the other members will treat this member as dead", slog.Any("error", err))
			return false
		}
	}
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

// leaveStep performs the next step of leaving the cluster and reports whether leaving is complete.
func (n *node) leaveStep(ctx context.Context) (left bool, err error) {
	if _, member := n.otherServers(n.servers()); !member {
		return true, nil
	}
	others, _ := n.otherServers(n.servers())
	if len(others) == 0 {
		return true, nil // the last member stays, and restores the cluster from its directory at the next start
	}
	l := n.leadership.Load()
	switch {
	case l.self && !anyVoter(others):
		n.reconcileOnce(ctx) // promotes another member to replace this voter
		return false, errors.New("no other member can become the leader yet")
	case l.self:
		_, err := n.transferLeadership(ctx, transferRequest{})
		return false, err
	case l.addr == "":
		return false, errors.New("no leader is known")
	}
	call, cancel := context.WithTimeout(ctx, n.settings.Timeout)
	defer cancel()
	err = n.client.PostJSON(call, l.addr, pathLeave, removeRequest{ID: string(n.id())}, &emptyResponse{})
	return err == nil, err
}

// otherServers returns servers without this member, and reports whether this member was among them.
func (n *node) otherServers(servers []hraft.Server) (others []hraft.Server, member bool) {
	for _, s := range servers {
		if s.ID == n.id() {
			member = true
			continue
		}
		others = append(others, s)
	}
	return others, member
}

func anyVoter(servers []hraft.Server) bool {
	return slices.ContainsFunc(servers, func(s hraft.Server) bool { return s.Suffrage == hraft.Voter })
}

// A removeRequest identifies a member that is leaving or should be removed.
type removeRequest struct {
	ID string `json:"id"`
}

// handleLeave removes a member at its own request. It first runs the membership rules for up to
// leaveHandoverTimeout, so that a replacement voter can be promoted.
func (n *node) handleLeave(ctx context.Context, q removeRequest) (emptyResponse, error) {
	if !n.hasMember(q.ID) {
		return emptyResponse{}, nil // already removed; this is a repeated request
	}
	n.peers.markLeaving(q.ID)
	for end := time.Now().Add(leaveHandoverTimeout); time.Now().Before(end) && n.raft.State() == hraft.Leader; {
		if !n.hasMember(q.ID) {
			return emptyResponse{}, nil
		}
		if n.reconcileOnce(ctx) {
			continue
		}
		if !sleep(ctx, 50*time.Millisecond) {
			break
		}
	}
	return n.handleRemove(ctx, q)
}

// leaveHandoverTimeout is how long the removal of a leaving member waits for a replacement voter.
const leaveHandoverTimeout = time.Second

// hasMember reports whether the configuration contains a member with the given ID.
func (n *node) hasMember(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s hraft.Server) bool { return string(s.ID) == id })
}

// handleRemove removes a member from the cluster. The leader cannot remove itself.
func (n *node) handleRemove(ctx context.Context, q removeRequest) (emptyResponse, error) {
	done, err := n.lockConfig(ctx)
	if err != nil {
		return emptyResponse{}, err
	}
	defer done()
	if q.ID == string(n.id()) {
		return emptyResponse{}, &core.FieldError{Field: "member", Problem: q.ID + " is the leader", Remedy: "run \"belfry raft transfer\" to choose another leader, and then try again"}
	}
	for _, s := range n.servers() {
		if string(s.ID) != q.ID {
			continue
		}
		_, addr := membership.SplitAddr(s.Address)
		n.log.Info("member removed", slog.String("removed", q.ID), slog.String("at", addr))
		return emptyResponse{}, n.removeServer(ctx, s.ID)
	}
	return emptyResponse{}, nil // already removed; this is a repeated request
}
