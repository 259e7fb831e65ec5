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
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// leaveTimeout is how long a stopping member tries to leave the cluster. If it fails, the leader
// later treats the member as dead.
const leaveTimeout = 5 * time.Second

// leave removes the absent voters and then this member from the cluster, so that they no longer
// count towards the quorum, and reports whether this member was removed. A leader transfers
// leadership first. The last member stays. Each step reads the configuration again, because other
// members may leave at the same time.
func (n *node) leave(absent []string) bool {
	n.leaving.Store(true)
	ctx, cancel := context.WithTimeout(n.ctx, leaveTimeout)
	defer cancel()
	for {
		left, err := n.leaveStep(ctx, absent)
		if left {
			others, _ := n.otherServers(n.servers())
			return len(others) > 0
		}
		if !ctxtime.Sleep(ctx, 20*time.Millisecond) {
			n.log.Warn("stopped without leaving the cluster; the other members will treat this member as dead", slog.Any("error", err))
			return false
		}
	}
}

// leaveStep performs the next step of leaving the cluster and reports whether leaving is complete.
func (n *node) leaveStep(ctx context.Context, absent []string) (left bool, err error) {
	others, member := n.otherServers(n.servers())
	if !member {
		return true, nil
	}
	if len(others) == 0 {
		return true, nil // the last member stays, and restores the cluster from its directory at the next start
	}
	ctx, cancel := context.WithTimeout(ctx, n.settings.Timeout)
	defer cancel()
	absent = slices.DeleteFunc(slices.Clone(absent), func(id string) bool { return !n.hasMember(id) })
	l := n.leadership.Load()
	switch {
	case l.self && len(absent) > 0:
		_, err = n.handleRemove(ctx, removeRequest{ID: absent[0]})
	case l.self && !slices.ContainsFunc(n.peerStates(), canSucceed):
		n.reconcileOnce(ctx) // removes a voter that is leaving too, or promotes another member
		err = errors.New("no other member can become the leader yet")
	case l.self:
		_, err = n.transferLeadership(ctx, transferRequest{})
	case l.addr == "":
		err = errors.New("no leader is known")
	case len(absent) > 0:
		err = n.client.PostJSON(ctx, l.addr, pathRemove, removeRequest{ID: absent[0]}, &emptyResponse{})
	default:
		err = n.client.PostJSON(ctx, l.addr, pathLeave, removeRequest{ID: string(n.id())}, &emptyResponse{})
		return err == nil, err
	}
	return false, err
}

// canSucceed reports whether a leaving leader may transfer leadership to p. A voter that is leaving
// too would transfer it back.
func canSucceed(p membership.Peer) bool { return !p.Self && p.Voter && !p.Leaving }

// otherServers returns servers without this member, and reports whether this member was among them.
func (n *node) otherServers(servers []hraft.Server) (others []hraft.Server, member bool) {
	others = slices.DeleteFunc(slices.Clone(servers), func(s hraft.Server) bool { return s.ID == n.id() })
	return others, len(others) < len(servers)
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
		if !ctxtime.Sleep(ctx, 50*time.Millisecond) {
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
		n.log.Info("member removed", slog.String("removed", q.ID), slog.String("at", addrOf(s)))
		return emptyResponse{}, n.removeServer(ctx, s.ID)
	}
	return emptyResponse{}, nil // already removed; this is a repeated request
}
