package etcdtest

import (
	"context"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// AddLearner adds a non-voting learner and returns when it has received data from the leader. The
// learner is not added to Members.
func (e *Cluster) AddLearner() *Member {
	e.t.Helper()
	m := e.member("learner", e.Members[0].version, e.Members[0].binary)
	m.assignAddrs()
	ctx, cancel := context.WithTimeout(e.t.Context(), waitfor.Limit)
	defer cancel()
	_, err := e.Client(e.t).MemberAddAsLearner(ctx, []string{m.peer().URL})
	e.must(err)
	m.learner = true
	e.t.Cleanup(m.cleanup)
	m.Launch()
	waitfor.Condition(e.t, "the learner has caught up", func() bool {
		s, err := m.status()
		return err == nil && s.IsLearner && s.Leader != 0 && s.Header.GetRevision() > 0
	})
	return m
}
