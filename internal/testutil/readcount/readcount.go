// Package readcount counts the reads from a store, so that tests can check that a cost is bounded.
package readcount

import (
	"context"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// A Store counts one for each read call, and one for each record or entry that the call returns.
type Store struct {
	core.Store

	reads atomic.Int64
}

// Reset returns the count and sets it to zero.
func (s *Store) Reset() int64 { return s.reads.Swap(0) }

func count[T any](s *Store, read []T, err error) ([]T, error) {
	s.reads.Add(1 + int64(len(read)))
	return read, err
}

// Get implements [core.Store].
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	recs, err := s.Store.Get(ctx, q)
	return count(s, recs, err)
}

// Due implements [core.Store].
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	recs, err := s.Store.Due(ctx, q)
	return count(s, recs, err)
}

// List implements [core.Store].
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	recs, err := s.Store.List(ctx, q)
	return count(s, recs, err)
}

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	entries, err := s.Store.Log(ctx, q)
	return count(s, entries, err)
}
