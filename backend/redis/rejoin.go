package redis

import "github.com/belfry-io/belfry/core"

var _ core.Rejoiner = (*Store)(nil)

// Rejoin implements [core.Rejoiner].
func (s *Store) Rejoin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.known.byPartition)
	s.known.updateName()
	s.epochCheck.failing, s.epochCheck.pending = false, nil
}
