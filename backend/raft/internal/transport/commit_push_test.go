package transport

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A pipeStream is a [hraft.StreamLayer] on an in-memory network.
type pipeStream struct {
	net.Listener

	t       *testing.T
	network *testutil.PipeNetwork
}

func (s pipeStream) Dial(addr hraft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.network.Dial(s.t.Context(), string(addr))
}

func pipeTransport(t *testing.T, network *testutil.PipeNetwork, addr string) *hraft.NetworkTransport {
	t.Helper()
	l, err := network.Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	return hraft.NewNetworkTransport(pipeStream{l, t, network}, 4, time.Minute, io.Discard)
}

// A pushRig connects a scripted leader of term 2 to a follower that runs unmodified hashicorp/raft,
// as the oldest releases do. The follower starts with entries 1 to 3 from term 1.
type pushRig struct {
	t        *testing.T
	leader   *Transport
	follower *hraft.Raft

	term, commit atomic.Uint64
	beforeRead   atomic.Pointer[func()] // runs before the leader's commit index is read
	beforeSend   atomic.Pointer[func()] // runs before a push is sent
	pushes       atomic.Int64
}

const followerAddr = "follower:1"

func runHook(hook *atomic.Pointer[func()]) {
	if f := hook.Swap(nil); f != nil {
		(*f)()
	}
}

func newPushRig(t *testing.T) *pushRig {
	t.Helper()
	network, store := testutil.NewPipeNetwork(), hraft.NewInmemStore()
	conf := hraft.DefaultConfig()
	conf.LocalID, conf.LogOutput = "follower", io.Discard
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
	if err := store.StoreLogs([]*hraft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}, {Index: 3, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	follower, err := hraft.NewRaft(conf, &hraft.MockFSM{}, store, store, hraft.NewInmemSnapshotStore(), pipeTransport(t, network, followerAddr))
	if err != nil {
		t.Fatal(err)
	}

	r := &pushRig{t: t, follower: follower}
	r.term.Store(2)
	r.leader = New(pipeTransport(t, network, "leader:1"), hraft.NewInmemStore(), Member{
		CurrentTerm: r.term.Load,
		CommitIndex: func() uint64 {
			runHook(&r.beforeRead)
			return r.commit.Load()
		},
	})
	r.leader.pusher.send = func(id hraft.ServerID, p push) {
		r.pushes.Add(1)
		runHook(&r.beforeSend)
		r.leader.sendPush(id, p)
	}
	t.Cleanup(func() {
		r.leader.CloseStreams()
		if err := errors.Join(r.leader.Close(), follower.Shutdown().Error()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// appendRequest returns a request of the given term with count entries after the entry previous.
func appendRequest(term, previous, previousTerm, count uint64) *hraft.AppendEntriesRequest {
	request := &hraft.AppendEntriesRequest{
		ProtocolVersion: hraft.ProtocolVersionMax, Addr: []byte("leader:1"),
		Term: term, PrevLogEntry: previous, PrevLogTerm: previousTerm,
	}
	for i := range count {
		request.Entries = append(request.Entries, &hraft.Log{Index: previous + 1 + i, Term: term})
	}
	return request
}

func (r *pushRig) replicate(request *hraft.AppendEntriesRequest) {
	if err := r.leader.AppendEntries("follower", followerAddr, request, &hraft.AppendEntriesResponse{}); err != nil {
		r.t.Error(err)
	}
}

func (r *pushRig) commitTo(index uint64) {
	r.commit.Store(index)
	r.leader.PushCommit()
}

func TestCommitPush(t *testing.T) {
	for _, c := range []struct {
		name   string
		commit uint64 // of the follower, at the end
		pushes int64
		script func(*pushRig)
	}{
		{"the commit follows the acknowledgement", 4, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 2))
			r.commitTo(4)
		}},
		{"the acknowledgement follows the commit", 5, 1, func(r *pushRig) {
			r.commitTo(5)
			r.replicate(appendRequest(2, 3, 1, 2))
		}},
		{"a heartbeat does not cancel the push", 5, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 2))
			r.replicate(appendRequest(2, 0, 0, 0))
			r.commitTo(5)
		}},
		{"another commit happens during the push", 5, 2, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 2))
			r.beforeSend.Store(new(func() { r.commitTo(5) }))
			r.commitTo(4)
		}},
		{"the next entry replaces the push", 4, 0, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 1))
			r.commitTo(4)
			next := appendRequest(2, 4, 2, 1)
			next.LeaderCommitIndex = 4
			r.replicate(next)
		}},
		{"an immediate push replaces the delayed one", 4, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 1))
			r.commitTo(4)
			r.leader.PushCommitNow()
			synctest.Wait()
			if commit := r.follower.CommitIndex(); commit != 4 {
				r.t.Errorf("the follower's commit index is %d before the delay has passed, want 4", commit)
			}
		}},
		{"a stale suffix is not committed", 1, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 1, 1, 0))
			r.commitTo(3)
		}},
		{"Raft's own request does not commit a stale suffix either", 1, 0, func(r *pushRig) {
			request := appendRequest(2, 1, 1, 0)
			request.LeaderCommitIndex = 3
			r.replicate(request)
		}},
		{"a rejection and a heartbeat acknowledge nothing", 0, 0, func(r *pushRig) {
			r.replicate(appendRequest(2, 2, 2, 1))
			r.replicate(appendRequest(2, 0, 0, 0))
			r.commitTo(3)
		}},
		{"the leader is deposed just before it reads the index", 0, 0, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 2))
			r.commitTo(4)
			r.beforeRead.Store(new(func() { // the next leader has committed another entry 5
				r.term.Store(3)
				r.commit.Store(5)
			}))
		}},
		{"the push arrives after the next leader's entries", 0, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 2))
			r.beforeSend.Store(new(func() { r.replicate(appendRequest(3, 4, 2, 2)) }))
			r.commitTo(4)
		}},
		{"the push arrives after a later commit index", 5, 1, func(r *pushRig) {
			r.replicate(appendRequest(2, 3, 1, 1))
			next := appendRequest(2, 4, 2, 2)
			next.LeaderCommitIndex = 5
			r.beforeSend.Store(new(func() { r.replicate(next) }))
			r.commitTo(4)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newPushRig(t)
				c.script(r)
				time.Sleep(time.Second)
				if commit, pushes := r.follower.CommitIndex(), r.pushes.Load(); commit != c.commit || pushes != c.pushes {
					t.Errorf("the follower's commit index is %d after %d pushes, want %d after %d", commit, pushes, c.commit, c.pushes)
				}
			})
		})
	}
}
