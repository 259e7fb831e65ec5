package raft

import (
	"context"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

var _ core.DueCounter = (*Store)(nil)

// CountDue implements [core.DueCounter].
func (s *Store) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	return read(ctx, s, "count", q, s.impl.count)
}

func (n *node) count(ctx context.Context, seen uint64, q core.DueQuery) (int, error) {
	return readLocal(ctx, n, seen, q, (*table.Table).CountDue)
}

func (r *remoteClient) count(ctx context.Context, seen uint64, q core.DueQuery) (int, error) {
	return readRemote(ctx, r, pathCount, seen, q, codec.AppendDueQuery, codec.DecodeCount)
}
