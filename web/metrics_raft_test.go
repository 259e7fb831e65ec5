package web

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// A storeWithMembers imitates a Raft store.
type storeWithMembers struct{ *memory.Store }

func (storeWithMembers) RaftMembers(context.Context) ([]core.RaftMember, error) {
	return []core.RaftMember{{ID: "a", Voter: true, Leader: true, Healthy: true}, {ID: "b", Voter: true, Lag: 7}, {ID: "c", Healthy: true}}, nil
}

func TestRaftMetricsOutlastTheStore(t *testing.T) {
	t.Parallel()
	store := storeWithMembers{memory.New()}
	s, err := core.New(store, nil)
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	b := &fixture{t: t, s: s, handler: Handler(s, &Options{User: func(*http.Request) (string, bool) { return "scraper", false }})}
	b.wantMetrics("belfry_store_up 0", "belfry_raft_voters 2", "belfry_raft_healthy_voters 1",
		`belfry_raft_leader{member="a"} 1`, `belfry_raft_leader{member="b"} 0`, `belfry_raft_lag_entries{member="b"} 7`)
}
