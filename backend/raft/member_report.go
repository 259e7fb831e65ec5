package raft

import (
	"context"

	"github.com/belfry-io/belfry/core"
)

var _ core.MemberReporter = (*Store)(nil)

// RaftMembers implements [core.MemberReporter].
func (s *Store) RaftMembers(ctx context.Context) ([]core.RaftMember, error) {
	st, err := s.Status(ctx)
	members := make([]core.RaftMember, len(st.Members))
	for i := range st.Members {
		m := &st.Members[i]
		members[i] = core.RaftMember{ID: m.ID, Voter: m.Voter, Leader: m.Leader}
		if !m.Unknown {
			members[i].Healthy = m.acceptsEntries()
			members[i].Lag = st.Commit - min(st.Commit, m.Applied)
		}
	}
	return members, err
}

// acceptsEntries reports whether the leader has noticed nothing wrong with the member.
func (m *Member) acceptsEntries() bool { return m.Silent == 0 && m.Stalled == 0 }
