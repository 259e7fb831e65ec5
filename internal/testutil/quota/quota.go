// Package quota provides a store that a test can make full.
package quota

import (
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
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
func New(store core.Store) *Store { return While(store, new(atomic.Bool)) }

// While wraps a store so that it is full while full is set. The result has none of the store's
// optional interfaces.
func While(store core.Store, full *atomic.Bool) *Store {
	s := &Store{Full: full}
	s.Store = faultstore.Wrap(faultstore.Bare(store),
		faultstore.Rule{Methods: faultstore.Apply | faultstore.SessionWrites, While: full, If: s.rejects, Refuse: core.ErrFull})
	return s
}

func (s *Store) rejects(c *faultstore.Call) bool {
	if c.Method == faultstore.Apply {
		return slices.ContainsFunc(c.Ops, s.needsSpace)
	}
	return !s.SmallWrites
}

func (s *Store) needsSpace(op core.Op) bool {
	if s.SmallWrites {
		return !op.Delete && op.Old.Version == 0 && len(op.New.Spec) > 0
	}
	return !op.Delete
}
