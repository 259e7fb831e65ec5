package raft

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
)

var _ core.IncidentRewriter = (*Store)(nil)

// RewriteIncidents implements [core.IncidentRewriter].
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

// sendRewrite sends a rewrite to the leader at addr.
func sendRewrite(ctx context.Context, c *transport.Client, addr string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, rewriteTimeout)
	defer cancel()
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
