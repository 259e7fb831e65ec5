package raft

import (
	"context"
	"errors"
	"fmt"
	"net/http"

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

	a, err := s.impl.rewrite(ctx, body)
	if err == nil {
		err = a.Err
	}
	if err == nil {
		_, err = s.send(ctx, nil) // checks the epoch, and makes this client's reads reflect the rewrite
	}
	if response, ok := errors.AsType[*transport.ResponseError](err); ok && response.Status == http.StatusNotFound {
		err = errOlderMember("the leader")
	}
	if err != nil {
		return fmt.Errorf("rewrite incidents: %w", unwrapResponseError(err))
	}
	return nil
}

func (n *node) rewrite(ctx context.Context, body []byte) (*codec.ApplyResult, error) {
	return n.write(ctx, codec.KindRewrite, pathRewrite, body)
}

func (r *remoteClient) rewrite(ctx context.Context, body []byte) (*codec.ApplyResult, error) {
	return r.write(ctx, pathRewrite, body)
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
			return nil, errOlderMember("the member at " + addr)
		}
	}
	return n.propose(ctx, k, body)
}

func errOlderMember(member string) error {
	return fmt.Errorf("%w: %s has an older version; upgrade all members first", core.ErrRefused, member)
}
