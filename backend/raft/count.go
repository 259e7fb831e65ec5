package raft

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/fsm"
	"github.com/belfry-io/belfry/core"
)

var _ core.DueCounter = (*Store)(nil)

// CountDue implements [core.DueCounter].
func (s *Store) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	return read(ctx, s, "count", q, s.impl.count)
}

func (n *node) count(ctx context.Context, seen uint64, q core.DueQuery) (int, error) {
	return readLocal(ctx, n, seen, q, (*fsm.FSM).CountDue)
}

// count tries each member once, because a member of version 0.3.0 never responds with a count. The
// caller then reads the entries instead, which also reports an outage.
func (r *remoteClient) count(ctx context.Context, seen uint64, q core.DueQuery) (int, error) {
	var errs []error
	for _, host := range r.candidates("") {
		data, err := readAt(ctx, r, host, pathCount, seen, codec.AppendDueQuery(nil, q))
		if err == nil {
			return codec.DecodeCount(data)
		}
		if ctx.Err() != nil {
			return 0, fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
		errs = append(errs, fmt.Errorf("%s: %w", host, err))
	}
	return 0, fmt.Errorf("%w: %w", errors.ErrUnsupported, errors.Join(errs...))
}
