package transport

import (
	"errors"
	"io"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// loopbackTransport returns a transport of hashicorp/raft that is closed when the test ends.
func loopbackTransport(t *testing.T) *hraft.NetworkTransport {
	t.Helper()
	trans, err := hraft.NewTCPTransport("127.0.0.1:0", nil, 1, waitfor.Limit, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = trans.Close() })
	return trans
}

// TestFollowerCommitsOnlyMatchedEntries sends a request that ends before the leader's commit index.
// The follower's next entry is from an earlier leader, so the follower must not commit it.
func TestFollowerCommitsOnlyMatchedEntries(t *testing.T) {
	store, inbound := hraft.NewInmemStore(), loopbackTransport(t)
	conf := hraft.DefaultConfig()
	conf.LocalID, conf.LogOutput = "follower", io.Discard
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
	if err := store.StoreLogs([]*hraft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	follower, err := hraft.NewRaft(conf, &hraft.MockFSM{}, store, store, hraft.NewInmemSnapshotStore(), inbound)
	if err != nil {
		t.Fatal(err)
	}
	leader := New(loopbackTransport(t), hraft.NewInmemStore(), Member{IsLeaderOf: func(hraft.ServerID) bool { return false }})

	request := hraft.AppendEntriesRequest{
		RPCHeader: hraft.RPCHeader{ProtocolVersion: hraft.ProtocolVersionMax},
		Term:      2, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 2,
	}
	err = leader.AppendEntries("follower", inbound.LocalAddr(), &request, &hraft.AppendEntriesResponse{})
	if got := follower.CommitIndex(); got != 1 {
		t.Errorf("the follower's commit index is %d, want 1", got)
	}
	leader.CloseStreams()
	if err := errors.Join(err, leader.Close(), follower.Shutdown().Error()); err != nil {
		t.Error(err)
	}
}
