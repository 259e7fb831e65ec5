package transport

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
)

const (
	rigAddr     = "member:1"
	peerAddr    = "peer:1"
	rigElection = time.Second
)

// emptyState is the snapshot of a [hraft.MockFSM] without entries.
var emptyState = []byte{0x90}

// A memberRig runs hashicorp/raft on a Transport. The test plays the other members: it sends their
// requests through remote, and the voter at peerAddr accepts every request once servePeer is called.
type memberRig struct {
	t         *testing.T
	network   *testutil.PipeNetwork
	logs      *stallingLog
	snapshots *hraft.InmemSnapshotStore
	fsm       *hraft.MockFSM
	remote    *hraft.NetworkTransport
	transport *Transport
	raft      *hraft.Raft
	started   atomic.Bool
}

// A stallingLog calls beforeRead, if it is set, before it reads an entry.
type stallingLog struct {
	*hraft.InmemStore

	beforeRead atomic.Pointer[func(index uint64)]
}

func (l *stallingLog) GetLog(index uint64, log *hraft.Log) error {
	if f := l.beforeRead.Load(); f != nil {
		(*f)(index)
	}
	return l.InmemStore.GetLog(index, log)
}

// newMemberRig returns a member with an empty log, which listens but has not started.
func newMemberRig(t *testing.T) *memberRig {
	t.Helper()
	r := &memberRig{
		t: t, network: testutil.NewPipeNetwork(), logs: &stallingLog{InmemStore: hraft.NewInmemStore()},
		snapshots: hraft.NewInmemSnapshotStore(), fsm: &hraft.MockFSM{},
	}
	onceStarted := func(read func(*hraft.Raft) uint64) func() uint64 {
		return func() uint64 {
			if !r.started.Load() {
				return 0
			}
			return read(r.raft)
		}
	}
	r.remote = pipeTransport(t, r.network, "leader:1")
	r.transport = New(pipeTransport(t, r.network, rigAddr), r.logs, Member{
		IsLeaderOf:   func(hraft.ServerID) bool { return false },
		IsCandidate:  func() bool { return r.raft.State() == hraft.Candidate },
		CurrentTerm:  onceStarted((*hraft.Raft).CurrentTerm),
		CommitIndex:  onceStarted((*hraft.Raft).CommitIndex),
		AppliedIndex: onceStarted((*hraft.Raft).AppliedIndex),
	})
	return r
}

// start stores the entries and starts Raft.
func (r *memberRig) start(entries ...*hraft.Log) *memberRig {
	r.t.Helper()
	conf := hraft.DefaultConfig()
	conf.LocalID, conf.LogOutput = rigAddr, io.Discard
	conf.HeartbeatTimeout, conf.ElectionTimeout = rigElection, rigElection
	conf.TrailingLogs = 0
	if err := errors.Join(r.logs.StoreLogs(entries), r.logs.SetUint64([]byte("CurrentTerm"), 1)); err != nil {
		r.t.Fatal(err)
	}
	var err error
	if r.raft, err = hraft.NewRaft(conf, r.fsm, r.transport.LogStore(), r.logs, r.snapshots, r.transport); err != nil {
		r.t.Fatal(err)
	}
	r.started.Store(true)
	r.transport.Start()
	r.t.Cleanup(func() {
		r.remote.CloseStreams()
		r.transport.CloseStreams()
		if err := errors.Join(r.raft.Shutdown().Error(), r.remote.Close()); err != nil {
			r.t.Error(err)
		}
	})
	return r
}

// servePeer starts the voter at peerAddr, which passes each AppendEntries request to observe.
func (r *memberRig) servePeer(observe func(*hraft.AppendEntriesRequest)) {
	peer := pipeTransport(r.t, r.network, peerAddr)
	var serving sync.WaitGroup
	r.t.Cleanup(func() {
		serving.Wait()
		_ = peer.Close()
	})
	serving.Go(func() {
		for {
			select {
			case rpc := <-peer.Consumer():
				switch request := rpc.Command.(type) {
				case *hraft.RequestPreVoteRequest:
					rpc.Respond(&hraft.RequestPreVoteResponse{Term: request.Term, Granted: true}, nil)
				case *hraft.RequestVoteRequest:
					rpc.Respond(&hraft.RequestVoteResponse{Term: request.Term, Granted: true}, nil)
				case *hraft.AppendEntriesRequest:
					observe(request)
					rpc.Respond(&hraft.AppendEntriesResponse{Term: request.Term, Success: true}, nil)
				}
			case <-r.t.Context().Done():
				return
			}
		}
	})
}

// replicate sends the member a request, which it must accept.
func (r *memberRig) replicate(request *hraft.AppendEntriesRequest) {
	r.t.Helper()
	var response hraft.AppendEntriesResponse
	if err := r.remote.AppendEntries(rigAddr, rigAddr, request, &response); err != nil || !response.Success {
		r.t.Errorf("the member responded with %+v and the error %v", response, err)
	}
}

// sendSnapshot sends an empty state with a configuration of two voters, as the leader of the given
// term. It reports whether the member acknowledges the snapshot.
func (r *memberRig) sendSnapshot(term, lastIndex, lastTerm uint64) bool {
	r.t.Helper()
	request := &hraft.InstallSnapshotRequest{
		ProtocolVersion: hraft.ProtocolVersionMax, ID: []byte("leader:1"), Addr: []byte("leader:1"), Leader: []byte("leader:1"),
		SnapshotVersion: hraft.SnapshotVersionMax, Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm,
		Configuration: hraft.EncodeConfiguration(voters(2)), ConfigurationIndex: 1, Size: int64(len(emptyState)),
	}
	var response hraft.InstallSnapshotResponse
	if err := r.remote.InstallSnapshot(rigAddr, rigAddr, request, &response, bytes.NewReader(emptyState)); err != nil {
		r.t.Fatal(err)
	}
	return response.Success
}

// voterCount returns the size of the member's latest configuration.
func (r *memberRig) voterCount() int { return len(r.raft.GetConfiguration().Configuration().Servers) }

// voters returns a configuration of two or three voters.
func voters(count int) (c hraft.Configuration) {
	for _, addr := range []string{rigAddr, peerAddr, "leader:1"}[:count] {
		c.Servers = append(c.Servers, hraft.Server{ID: hraft.ServerID(addr), Address: hraft.ServerAddress(addr)})
	}
	return c
}

// votersEntry returns a configuration entry of term 1.
func votersEntry(index uint64, count int) *hraft.Log {
	return &hraft.Log{Index: index, Term: 1, Type: hraft.LogConfiguration, Data: hraft.EncodeConfiguration(voters(count))}
}
