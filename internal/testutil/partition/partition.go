// Package partition simulates a network partition between one pod and its store.
package partition

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// A Store fails all writes and heartbeats while Down is set. Reads still succeed.
type Store struct {
	core.Store

	Down atomic.Bool
}

var errPartitioned = errors.New("no route to host")

// Apply implements [core.Store].
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.Down.Load() {
		return core.Applied{}, errPartitioned
	}
	return s.Store.Apply(ctx, ops)
}

// OpenSession implements [core.Store].
func (s *Store) OpenSession(ctx context.Context, session core.Session) (core.Session, error) {
	if s.Down.Load() {
		return core.Session{}, errPartitioned
	}
	return s.Store.OpenSession(ctx, session)
}

// RenewSession implements [core.Store].
func (s *Store) RenewSession(ctx context.Context, session core.Session) (core.Session, error) {
	if s.Down.Load() {
		return core.Session{}, errPartitioned
	}
	return s.Store.RenewSession(ctx, session)
}
