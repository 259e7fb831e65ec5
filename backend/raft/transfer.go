package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// This file transfers leadership as section 3.10 of the Raft dissertation describes: the leader
// pauses writes, waits until the target has the whole log, and tells it to start an election. The
// transfer of hashicorp/raft is not used, because it can wait for an unreachable target for ever,
// and refuses all writes while it waits (hashicorp/raft issue 696).

// A transferRequest identifies the next leader. An empty ID lets the current leader choose.
type transferRequest struct {
	ID string `json:"id"`
}

// transferPollInterval is how often a transfer checks its progress. Writes wait during a transfer.
const transferPollInterval = time.Millisecond

var (
	errTransferring = fmt.Errorf("%w: a leadership transfer is in progress", transport.ErrNotSent)
	errDeposed      = fmt.Errorf("%w: this member is no longer the leader", transport.ErrNotSent)
)

// transferLeadership makes another voter the leader.
func (n *node) transferLeadership(ctx context.Context, q transferRequest) (emptyResponse, error) {
	if q.ID == string(n.id()) {
		return emptyResponse{}, nil
	}
	done, err := n.lockConfig(ctx) // excludes membership changes and other transfers
	if err != nil {
		return emptyResponse{}, err
	}
	defer done()
	targets, err := n.transferTargets(q.ID)
	if err != nil {
		return emptyResponse{}, err
	}
	var errs []error
	for _, target := range targets {
		err := n.prepareTransfer(ctx, target)
		if err == nil {
			return emptyResponse{}, n.handOver(ctx, target)
		}
		errs = append(errs, err)
	}
	return emptyResponse{}, errors.Join(errs...)
}

// transferTargets returns the voter with the given ID. If id is empty, it returns all other voters,
// with the best successor first.
func (n *node) transferTargets(id string) ([]membership.Peer, error) {
	peers := n.peerStates()
	if id == "" {
		peers = slices.DeleteFunc(peers, func(p membership.Peer) bool { return p.Self || !p.Voter })
		if len(peers) == 0 {
			return nil, errors.New("no other voter can become the leader; add members to the cluster first")
		}
		slices.SortStableFunc(peers, n.compareSuccessors)
		return peers, nil
	}
	i := slices.IndexFunc(peers, func(p membership.Peer) bool { return p.ID == id })
	switch {
	case i < 0:
		return nil, &core.FieldError{Field: "member", Problem: "no member has the ID " + id, Remedy: "to list the members, run \"belfry raft members\""}
	case !peers[i].Voter:
		return nil, &core.FieldError{Field: "member", Problem: id + " is not a voter", Remedy: "choose one of the voters listed by \"belfry raft members\""}
	}
	return peers[i : i+1], nil
}

// compareSuccessors prefers voters that are reachable, then voters that are not leaving, and then
// the voter with the longest log.
func (n *node) compareSuccessors(a, b membership.Peer) int {
	rank := func(p membership.Peer) int {
		switch {
		case p.Silent > 0:
			return 2
		case p.Leaving:
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(n.replicatedTo(b), n.replicatedTo(a)))
}

// replicatedTo returns the index up to which p has acknowledged the log in the current term.
func (n *node) replicatedTo(p membership.Peer) uint64 {
	return n.transport.MatchIndex(hraft.ServerID(p.ID), n.raft.CurrentTerm())
}

// prepareTransfer checks that the target is running and keeps up with the log. Writes continue in
// the meantime, so a transfer to a dead voter does not delay them.
func (n *node) prepareTransfer(ctx context.Context, target membership.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, n.transferTimeout())
	defer cancel()
	if _, err := n.pingAddr(ctx, target.Addr); err != nil {
		// %v, because ErrNotSent would make the client repeat the transfer.
		return fmt.Errorf("member %s is unreachable (%v); start it, or choose another voter", target.ID, err) //nolint:errorlint // see above
	}
	return n.awaitReplication(ctx, target)
}

// transferTimeout limits the preparation of a transfer, and the time for which it pauses writes.
func (n *node) transferTimeout() time.Duration { return 2 * n.settings.Election }

// awaitReplication waits until the target has all entries that are in the log now.
func (n *node) awaitReplication(ctx context.Context, target membership.Peer) error {
	last := n.raft.LastIndex()
	for n.raft.State() == hraft.Leader {
		if n.replicatedTo(target) >= last {
			return nil
		}
		if !ctxtime.Sleep(ctx, transferPollInterval) {
			return fmt.Errorf("member %s has not caught up with the log; try again later, or choose another voter", target.ID)
		}
	}
	return errDeposed
}

// handOver pauses writes, and makes the target start an election once it has the whole log. It
// returns nil when this member has stepped down.
func (n *node) handOver(ctx context.Context, target membership.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, n.transferTimeout())
	defer cancel()
	term := n.raft.CurrentTerm()
	drained := n.proposals.close()
	defer n.proposals.reopen()
	select {
	case <-drained:
	case <-ctx.Done():
		return errors.New("the leader could not finish its pending writes; try again later")
	}
	if err := n.awaitReplication(ctx, target); err != nil {
		return err
	}
	err := n.callRaft(ctx, func() error { return n.sendTimeoutNow(target.ID, target.Addr) })
	for n.raft.State() == hraft.Leader && n.raft.CurrentTerm() == term {
		if err != nil {
			return fmt.Errorf("could not ask member %s to start an election: %w", target.ID, err)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("member %s did not start an election in time; try again, or choose another voter", target.ID)
		}
		ctxtime.Sleep(ctx, transferPollInterval)
	}
	return nil
}

// sendTimeoutNow makes a voter start an election immediately. The other voters take part even if
// they have a leader.
func (n *node) sendTimeoutNow(id, addr string) error {
	req := hraft.TimeoutNowRequest{ProtocolVersion: hraft.ProtocolVersionMax, ID: []byte(n.id()), Addr: []byte(n.raftAddr())}
	return n.transport.TimeoutNow(hraft.ServerID(id), membership.JoinAddr(id, addr), &req, &hraft.TimeoutNowResponse{})
}
