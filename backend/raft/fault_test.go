package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/fsm"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// startClusterWithFatalChan starts a cluster whose fatal errors go to a channel instead of failing
// the test.
func startClusterWithFatalChan(t *testing.T, n int) (*testCluster, chan error) {
	t.Helper()
	c, fatals := newCluster(t), make(chan error, n)
	c.base.Stay, c.base.Fatal = true, func(err error) { fatals <- err }
	return c.grow(n), fatals
}

// After a fatal error, the leader closes its connections. The others elect a new leader even if its
// process keeps running.
func TestFatalErrorClosesNetwork(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, fatals := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		old := c.leader()
		c.mem[old].node.fatal(io.ErrUnexpectedEOF)
		if err := waitfor.Value(t, "the member reports the error", fatals); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Error(err)
		}
		other := c.mem[(old+1)%3]
		waitfor.Success(t, "another member is the leader", func() error {
			if l := other.node.leadership.Load(); l.addr == "" || l.addr == c.hosts[old] {
				return fmt.Errorf("the leader is still %q, which is the one that ended", l.addr)
			}
			return nil
		})
	})
}

// A write to a leader whose FSM has halted is uncertain, because another member may still apply it.
func TestHaltedLeaderIsUncertain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, fatals := startClusterWithFatalChan(t, 1)
		s := c.mem[0]
		write(t, s, "before")
		if err := s.node.raft.Apply([]byte("of a later version"), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		_ = waitfor.Value(t, "the FSM halts", fatals)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := s.node.propose(ctx, codec.KindBatch, codec.CompressBatch(codec.Position{}, nil)); !errors.Is(err, core.ErrUncertain) {
			t.Errorf("the answer is %v", err)
		}
	})
}

// A directory can be recovered repeatedly without being started in between.
func TestRecoverAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t)
		s := c.start(0)
		write(t, s, "a")
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		dir := c.settings(0).Dir
		for range 3 {
			time.Sleep(time.Second) // the name of a snapshot contains the time
			if _, err := Recover(dir, RecoverOptions{Addr: s.Addr()}); err != nil {
				t.Fatal(err)
			}
		}
		set := c.settings(0)
		set.Hosts, set.Listen, set.Advertise = nil, s.Addr(), s.Addr()
		assertHasKeys(t, c.open(set), "a")
	})
}

// Concurrent writes do not prevent a member from stopping.
func TestCloseDuringWrites(t *testing.T) {
	t.Parallel()
	const writers = 20
	// Simulated time stands still while the writers are busy, so only real time can end a hang.
	hang, stop := context.WithTimeout(t.Context(), waitfor.Limit)
	defer stop()
	for range 10 {
		bubble.Test(t, func(t *testing.T) {
			c, _ := startClusterWithFatalChan(t, 1)
			s := c.mem[0]
			written := make(chan struct{}, 2*writers)
			var wg sync.WaitGroup
			for range writers {
				wg.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
					defer cancel()
					for hang.Err() == nil {
						if _, err := s.node.client.Post(ctx, s.Addr(), pathApply, codec.CompressBatch(codec.Position{}, nil)); err != nil {
							return
						}
						select {
						case written <- struct{}{}:
						default:
						}
					}
				})
			}
			for range 2 * writers {
				waitfor.Value(t, "a write succeeds", written)
			}
			begin := time.Now()
			closed := make(chan error, 1)
			go func() { closed <- s.Close() }()
			if err := waitfor.Value(t, "Close returns", closed); err != nil {
				t.Log(err)
			}
			if took := time.Since(begin); took > 20*time.Second {
				t.Errorf("Close took %v", took)
			}
			wg.Wait()
			if hang.Err() != nil {
				t.Error("Close did not stop the writers")
			}
		})
	}
}

// A cutNetwork can blackhole an address. Connections stay open, but no data reaches the address.
type cutNetwork struct {
	transport.Network

	mu     sync.Mutex
	silent map[string]chan struct{}
}

func (n *cutNetwork) cut(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.silent == nil {
		n.silent = map[string]chan struct{}{}
	}
	n.silent[addr] = make(chan struct{})
}

func (n *cutNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &cutConn{Conn: c, n: n, addr: addr}, nil
}

// cutClient opens a client with a timeout of one second, and returns it with its network.
func (c *testCluster) cutClient() (*Store, *cutNetwork) {
	c.t.Helper()
	network := &cutNetwork{Network: c.network}
	s := c.clientSettings()
	s.network, s.Timeout = network, time.Second
	return c.open(s), network
}

// A cutConn discards writes while its address is blackholed.
type cutConn struct {
	net.Conn
	n    *cutNetwork
	addr string
}

func (c *cutConn) isCut() bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	return c.n.silent[c.addr] != nil
}

func (c *cutConn) Write(b []byte) (int, error) {
	if c.isCut() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A client switches to the new leader when the old one is frozen with its connections open.
func TestClientLeavesFrozenLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		old := c.leader()
		client, network := c.cutClient()
		write(t, client, "a")
		network.cut(c.hosts[old])
		other := c.mem[(old+1)%3]
		if err := other.Transfer(t.Context(), other.node.disk.Identity().ID); err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			a, err := client.Apply(ctx, []core.Op{{Old: core.Record{Key: fmt.Sprint("k", i)}, New: core.Record{Queue: "q"}}})
			cancel()
			if err == nil && a.Results[0].Err == nil {
				t.Logf("after %d", i)
				return
			}
			t.Log(err, a.Results)
		}
		t.Error("the client stays with a leader that answers no more")
	})
}

// A client stops reading from a frozen member, even if its own deadlines are shorter than
// Settings.Timeout.
func TestClientLeavesFrozenReader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		client, network := c.cutClient()
		write(t, client, "a")
		assertHasKeys(t, client, "a")
		network.cut(client.impl.candidates()[0])
		for i := range 10 {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			_, err := client.Get(ctx, core.GetQuery{Keys: []string{"a"}})
			cancel()
			if err == nil {
				t.Logf("after %d", i)
				return
			}
		}
		t.Error("the client stays with a member that answers no more")
	})
}

// A join request with the address of a running member must not evict that member.
func TestJoinWithAddressInUse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		leader := c.mem[c.leader()]
		for _, victim := range c.mem {
			q := joinRequest{ID: "aaaaaaaaaaaaaaaa", Addr: victim.Addr(), Cluster: leader.node.disk.Identity().Cluster}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			err := leader.node.client.PostJSON(ctx, leader.Addr(), pathJoin, q, &emptyResponse{})
			cancel()
			t.Log(err)
			if !leader.node.hasMember(victim.node.disk.Identity().ID) {
				t.Errorf("%s was evicted", victim.Addr())
			}
		}
	})
}

// A copy of a running member's directory is refused with an explanation. Two processes with the
// same identity could vote twice.
func TestCopiedDirectory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		leader := c.mem[c.leader()]
		for _, m := range c.mem {
			if m == leader {
				continue
			}
			l, err := c.network.Listen("127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			own := m.node.disk.Identity()
			copied := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				transport.WriteJSON(w, ping{ID: own.ID, Addr: l.Addr().String()})
			})}
			go func() { _ = copied.Serve(l) }()
			t.Cleanup(func() { _ = copied.Close() })
			q := joinRequest{ID: own.ID, Addr: l.Addr().String(), Cluster: own.Cluster}
			if _, err := leader.node.handleJoin(t.Context(), q); !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "was copied") {
				t.Errorf("the copy: %v", err)
			}
		}
	})
}

// If a member cannot join, the error includes the reason.
func TestJoinReportsFailureReason(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 1)
		s := c.settings(1)
		s.Advertise = "127.0.0.1:1" // nothing listens on this port
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		m, err := New(ctx, s)
		if err == nil {
			t.Fatal(m.Close())
		}
		if !strings.Contains(err.Error(), "advertise=") || !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

// A request that would add tens of megabytes to the log is refused.
func TestHugeBatchRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 1)
		op := core.Op{Old: core.Record{Key: "a"}, New: core.Record{Spec: make([]byte, core.MaxSpec)}}
		ops := make([]core.Op, 20)
		for i := range ops {
			ops[i] = op
			ops[i].Old.Key = fmt.Sprint("k", i)
		}
		rec := httptest.NewRecorder()
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, pathApply, bytes.NewReader(codec.CompressBatch(codec.Position{}, ops)))
		before := c.mem[0].node.raft.LastIndex()
		c.mem[0].node.handler().ServeHTTP(rec, request)
		if rec.Code < 400 || rec.Code >= 500 || c.mem[0].node.raft.LastIndex() != before {
			t.Errorf("answered %d", rec.Code)
		}
	})
}

// A late response from before an adoption does not change the client's position in the adopted
// epoch.
func TestLateResponseAfterAdoption(t *testing.T) {
	adopted := codec.Position{Epoch: "new", Index: 7}
	for _, late := range []*codec.ApplyResult{
		{Err: core.ErrEpoch, Position: codec.Position{Epoch: "old", Index: 5}, Server: "before"},
		{Err: core.ErrEpoch, Position: codec.Position{Epoch: "old", Index: 5}, Server: "before", Follow: true},
		{Position: codec.Position{Epoch: "old", Index: 500}, Server: "before"},
	} {
		s := &Store{known: adopted, seen: 7, cluster: "now"}
		if err := s.recordResult(codec.Position{Epoch: "old", Index: 3}, late); !errors.Is(err, late.Err) {
			t.Error(err)
		}
		if s.known != adopted || s.seen != 7 || s.cluster != "now" {
			t.Errorf("after %+v it knows %+v, has seen %d, of %s", late, s.known, s.seen, s.cluster)
		}
	}
	s := &Store{known: codec.Position{Epoch: "old", Index: 3}, seen: 3, cluster: "before"}
	if err := s.recordResult(s.known, &codec.ApplyResult{Err: core.ErrEpoch, Follow: true, Position: adopted, Server: "now"}); !errors.Is(err, core.ErrEpoch) {
		t.Error(err)
	}
	if s.known != adopted || s.clusterID() != "now" {
		t.Errorf("after switching epochs, the client is at %+v in cluster %s", s.known, s.cluster)
	}
}

func TestGate(t *testing.T) {
	var g gate
	if !g.Enter() {
		t.Fatal("a new gate is closed")
	}
	empty := g.close()
	if g.Enter() {
		t.Error("Enter succeeded on a closed gate")
	}
	select {
	case <-empty:
		t.Error("the gate reports empty while a call is active")
	default:
	}
	g.Leave()
	<-empty
	var other gate
	<-other.close()
}

// A client that did not know the old epoch can adopt a wiped store. All clients that were refused
// before may then switch to the new epoch.
func TestAdoptionByAnotherClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 1)
		client := c.client()
		client.known = codec.Position{Epoch: "of a store that is gone", Index: 1000}
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		for range 2 {
			if _, err := client.Apply(ctx, nil); !errors.Is(err, core.ErrEpoch) {
				t.Errorf("before: %v", err)
			}
		}
		if _, err := c.mem[0].Adopt(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Apply(ctx, nil); !errors.Is(err, core.ErrEpoch) {
			t.Errorf("the first time: %v", err)
		}
		if _, err := client.Apply(ctx, nil); err != nil {
			t.Errorf("the second time: %v", err)
		}
		stranger := &Store{impl: client.impl, known: codec.Position{Epoch: "of a third one", Index: 1}}
		for range 2 {
			if _, err := stranger.write(ctx, nil); !errors.Is(err, core.ErrEpoch) {
				t.Errorf("client that was not refused before the adoption: %v", err)
			}
		}
		var saved bytes.Buffer
		if err := c.mem[0].SaveSnapshot(ctx, &saved); err != nil {
			t.Fatal(err)
		}
		m := fsm.New(func(error) {})
		if err := m.Restore(io.NopCloser(&saved)); err != nil {
			t.Fatal(err)
		}
		past, refused := m.Epochs()
		if !slices.Equal(refused, []string{"of a third one"}) || !slices.Contains(past, "of a store that is gone") {
			t.Errorf("the snapshot has the past epochs %q and the refused epochs %q", past, refused)
		}
	})
}

// A leader does not serve reads until it has applied the entries of earlier terms. A leader that is
// re-elected in a new term establishes its leadership again.
func TestNewLeaderRefusesReadsUntilReady(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 1)
		n := c.mem[0].node
		write(t, c.mem[0], "a")
		old := n.leadership.Load()
		now := *old
		now.ready = false
		if !old.ready || !n.setLeading(old, now) {
			t.Fatalf("it was %+v", old)
		}
		if _, err := c.mem[0].Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); !errors.Is(err, errStale) {
			t.Errorf("read: %v", err)
		}
		if n.ping().Leads {
			t.Error("it tells others that it leads")
		}
		before := n.leadership.Load()
		lost := *before
		lost.ready, lost.term = true, before.term-1
		if !n.setLeading(before, lost) {
			t.Fatal("it has changed meanwhile")
		}
		waitfor.Success(t, "leadership is established again", func() error {
			if l := n.leadership.Load(); l.term != n.raft.CurrentTerm() || !l.ready {
				return fmt.Errorf("it is %+v", l)
			}
			return nil
		})
		assertHasKeys(t, c.mem[0], "a")
	})
}

// A client's reads stay monotonic when it switches to a member that may be lagging.
func TestMonotonicReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := startClusterWithFatalChan(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		client := c.client()
		write(t, c.mem[0], "a")
		assertHasKeys(t, client, "a")
		r, ok := client.impl.(*remoteClient)
		if !ok {
			t.Fatalf("the client is %T", client.impl)
		}
		if _, at := c.mem[0].node.fsm.Identity(); r.readIndex < at.Index {
			t.Fatalf("the answer shows %d, the record is at %d", r.readIndex, at.Index)
		}
		requested := make(chan string, 8)
		l, err := c.network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		next := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			requested <- q.Header.Get(transport.IndexHeader)
			w.Header().Set(transport.IndexHeader, "1")
			transport.WriteBytes(w, codec.AppendRecords(nil, []core.Record{{Key: "a"}}))
		})}
		go func() { _ = next.Serve(l) }()
		defer next.Close()
		r.mu.Lock()
		r.reader, r.readIndex, r.readIndexAt = l.Addr().String(), 77, time.Now().Add(time.Minute)
		r.mu.Unlock()
		if _, err := client.Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err != nil {
			t.Error(err)
		}
		if index := <-requested; index != "77" {
			t.Errorf("the next member was asked for %q", index)
		}
		r.mu.Lock()
		r.readIndexAt = time.Now().Add(-monotonicReadWindow)
		r.mu.Unlock()
		if _, err := client.Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err != nil {
			t.Error(err)
		}
		if index := <-requested; index != "" || r.readIndex != 1 {
			t.Errorf("after a while it was asked for %q, and has shown %d", index, r.readIndex)
		}
	})
}
