package raft

import (
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

var _ core.Rejoiner = (*Store)(nil)

// Rejoin implements [core.Rejoiner].
func (s *Store) Rejoin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known, s.seen = codec.Position{}, 0
}
