// Package quota provides a store that a test can make full.
package quota

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// A Store accepts only reads and deletions while it is full, as etcd does.
type Store struct {
	core.Store

	// Full may be shared by several connections to the same store.
	Full *atomic.Bool

	// SmallWrites makes a full store reject only new definitions, as Redis 7 does.
	SmallWrites bool
}

// New wraps a store. The result is not full yet.
func New(store core.Store) *Store { return &Store{Store: store, Full: new(atomic.Bool)} }

func (s *Store) needsSpace(op core.Op) bool {
	if s.SmallWrites {
		return !op.Delete && op.Old.Version == 0 && len(op.New.Spec) > 0
	}
	return !op.Delete
}

func (s *Store) rejectsSessions() bool { return s.Full.Load() && !s.SmallWrites }

// Apply implements [core.Store].
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.Full.Load() && slices.ContainsFunc(ops, s.needsSpace) {
		return core.Applied{}, core.ErrFull
	}
	return s.Store.Apply(ctx, ops)
}

// OpenSession implements [core.Locker].
func (s *Store) OpenSession(ctx context.Context, session core.Session) (core.Session, error) {
	if s.rejectsSessions() {
		return core.Session{}, core.ErrFull
	}
	return s.Store.OpenSession(ctx, session)
}

// RenewSession implements [core.Locker].
func (s *Store) RenewSession(ctx context.Context, session core.Session) (core.Session, error) {
	if s.rejectsSessions() {
		return core.Session{}, core.ErrFull
	}
	return s.Store.RenewSession(ctx, session)
}

// EndSession implements [core.Locker].
func (s *Store) EndSession(ctx context.Context, id string, beat uint64) error {
	if s.rejectsSessions() {
		return core.ErrFull
	}
	return s.Store.EndSession(ctx, id, beat)
}
