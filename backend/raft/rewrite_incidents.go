package raft

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
)

var _ core.IncidentRewriter = (*Store)(nil)

// RewriteIncidents implements [core.IncidentRewriter]. It returns [core.ErrRefused] unless every member
// is reachable and newer than version 0.4.0.
func (s *Store) RewriteIncidents(ctx context.Context, entries []core.Entry) error {
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return fmt.Errorf("rewrite incidents: %w", err)
	}
	defer done()
	body := codec.AppendHistoryPage(nil, entries)
	if err := validRewrite(body); err != nil {
		return fmt.Errorf("rewrite incidents: %w: %w", core.ErrInvalid, err)
	}

	err = s.impl.callLeader(ctx, func(ctx context.Context, addr string) error { return sendRewrite(ctx, s.impl.httpClient(), addr, body) })
	if err == nil {
		_, err = s.send(ctx, nil) // checks the epoch, and makes this client's reads reflect the rewrite
	}
	if err != nil {
		return fmt.Errorf("rewrite incidents: %w", unwrapResponseError(err))
	}
	return nil
}

// rewriteTimeout detects a frozen leader.
const rewriteTimeout = 30 * time.Second

// sendRewrite sends a rewrite to the leader at addr, unless that leader is too old to have the route.
func sendRewrite(ctx context.Context, c *transport.Client, addr string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, rewriteTimeout)
	defer cancel()
	var leader ping
	if err := c.GetJSON(ctx, addr, pathPing, &leader); err != nil {
		return fmt.Errorf("%w: %w", transport.ErrNotSent, err)
	}
	if leader.LastKind < codec.KindRewrite {
		return errOlderMember(addr)
	}
	a, err := forward(ctx, c, addr, pathRewrite, body)
	if err != nil {
		return err
	}
	return a.Err
}

// validRewrite is like validAdopt for a KindRewrite body.
func validRewrite(body []byte) error {
	_, err := codec.DecodeHistoryPage(body)
	return err
}

// proposeIfSupported is like propose, but first asks every member whether it can apply the entry, because
// a member halts at an unknown kind. No member can join in between.
func (n *node) proposeIfSupported(ctx context.Context, k codec.Kind, body []byte) (*codec.ApplyResult, error) {
	unlock, err := n.lockConfig(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	for _, server := range n.servers() {
		if server.ID == n.id() {
			continue
		}
		_, addr := membership.SplitAddr(server.Address)
		p, err := n.pingAddr(ctx, addr)
		switch {
		case err != nil || p.ID != string(server.ID):
			return nil, fmt.Errorf("%w: the member at %s does not respond, so its version is unknown; start it, or use belfry raft remove", core.ErrRefused, addr)
		case p.LastKind < k:
			return nil, errOlderMember(addr)
		}
	}
	return n.propose(ctx, k, body)
}

func errOlderMember(addr string) error {
	return fmt.Errorf("%w: the member at %s has an older version; upgrade all members first", core.ErrRefused, addr)
}
