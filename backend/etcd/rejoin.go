package etcd

import "github.com/belfry-io/belfry/core"

var _ core.Rejoiner = (*Store)(nil)

// Rejoin implements [core.Rejoiner].
func (s *Store) Rejoin() {
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	s.tracker.reset(epoch{}, "", nil)
}
