package memory

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Get implements [core.Store].
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return read(ctx, s, "get", q, (*table.Table).Get)
}

// Due implements [core.Store].
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return read(ctx, s, "due", q, (*table.Table).Due)
}

// CountDue implements [core.DueCounter].
func (s *Store) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	return read(ctx, s, "count", q, (*table.Table).CountDue)
}

// List implements [core.Store].
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return read(ctx, s, "list", q, (*table.Table).List)
}

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	return read(ctx, s, "log", q, (*table.Table).Log)
}

// Watch implements [core.Store]. It returns [core.ErrClosed] when the store is closed.
func (s *Store) Watch(ctx context.Context, fn func(core.Change)) error {
	if s.data.feed.Watch(ctx, s.closed, fn) {
		return fmt.Errorf("watch: %w", core.ErrClosed)
	}
	return nil
}

// read runs a query on the table under the read lock.
func read[Q, R any](ctx context.Context, s *Store, op string, q Q, query func(*table.Table, Q) (R, error)) (R, error) {
	var none R
	if err := s.ready(ctx, op); err != nil {
		return none, err
	}
	s.data.mu.RLock()
	defer s.data.mu.RUnlock()
	results, err := query(s.data.table, q)
	if err != nil {
		return none, fmt.Errorf("%s: %w", op, err)
	}
	return results, nil
}
