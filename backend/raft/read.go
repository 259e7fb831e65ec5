package raft

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Get implements [core.Store].
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return read(ctx, s, "get", q, s.impl.get)
}

// Due implements [core.Store].
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(ctx, s, "due", q, s.impl.due)
}

// List implements [core.Store].
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return read(ctx, s, "list", q, s.impl.list)
}

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	return read(ctx, s, "log", q, s.impl.history)
}

// read runs a query. The result reflects at least the writes that this Store has made.
func read[Q, R any](ctx context.Context, s *Store, op string, q Q, query func(context.Context, uint64, Q) (R, error)) (R, error) {
	var none R
	ctx, done, err := s.beginCall(ctx)
	if err != nil {
		return none, fmt.Errorf("%s: %w", op, err)
	}
	defer done()
	s.mu.Lock()
	seen := s.seen
	s.mu.Unlock()
	results, err := query(ctx, seen, q)
	if err != nil {
		return none, fmt.Errorf("%s: %w", op, preferClosedError(ctx, err))
	}
	return results, nil
}

// Watch implements [core.Store].
func (s *Store) Watch(ctx context.Context, fn func(core.Change)) error {
	inner, done, err := s.beginCall(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("watch: %w", err)
	}
	defer done()
	err = s.impl.watch(inner, fn)
	if errors.Is(context.Cause(inner), core.ErrClosed) {
		return fmt.Errorf("watch: %w", core.ErrClosed)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// errStale is returned for a read on a member whose state may be too old.
var errStale = errors.New("this member's data may be stale because it is lagging behind the leader or cannot reach it")

// waitReadable waits until the local state is fresh and includes the entry at index seen.
func (n *node) waitReadable(ctx context.Context, seen uint64) error {
	if !n.running() {
		return errors.New("this member has not joined a cluster yet")
	}
	err := n.ensureFresh(ctx)
	if errors.Is(err, errStale) && n.leadership.Load().addr == "" {
		return &noQuorumError{waited: n.settings.Timeout, cause: err}
	}
	if err != nil {
		return err
	}
	if breakSeen || n.fsm.AppliedIndex() >= seen {
		return nil
	}
	return n.fsm.WaitApplied(ctx, seen)
}

// readLocal runs a query on this member's local state.
func readLocal[Q, R any](ctx context.Context, n *node, seen uint64, q Q, query func(*table.Table, Q) (R, error)) (R, error) {
	if err := n.waitReadable(ctx, seen); err != nil {
		var none R
		return none, err
	}
	return n.fsm.Query(q, query)
}

// get reads one page at a time, so that a large result does not block writes while it is copied.
func (n *node) get(ctx context.Context, seen uint64, q core.GetQuery) ([]core.Record, error) {
	return remote.GetInPages(q, func(q core.GetQuery) ([]core.Record, error) { return n.getPage(ctx, seen, q) })
}

func (n *node) getPage(ctx context.Context, seen uint64, q core.GetQuery) ([]core.Record, error) {
	return readLocal(ctx, n, seen, q, (*table.Table).GetPage)
}

func (n *node) due(ctx context.Context, seen uint64, q core.DueQuery) ([]core.Record, error) {
	return readLocal(ctx, n, seen, q, (*table.Table).Due)
}

func (n *node) list(ctx context.Context, seen uint64, q core.ListQuery) ([]core.Record, error) {
	return readLocal(ctx, n, seen, q, (*table.Table).List)
}

func (n *node) history(ctx context.Context, seen uint64, q core.LogQuery) ([]core.Entry, error) {
	return readLocal(ctx, n, seen, q, (*table.Table).Log)
}

func (n *node) watch(ctx context.Context, fn func(core.Change)) error {
	return n.fsm.Watch(ctx, fn)
}

func (n *node) clusterID() string {
	cluster, _ := n.fsm.Identity()
	return cluster
}
