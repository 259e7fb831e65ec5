package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A testNode is one member's network stack, including the transport of hashicorp/raft.
type testNode struct {
	id        string
	cluster   atomic.Value // string
	mux       *Mux
	stream    *StreamLayer
	transport *hraft.NetworkTransport
	server    sync.WaitGroup
	stop      chan struct{}
}

func startTestNode(t *testing.T, n Network, s Security, id, cluster, addr string) *testNode {
	t.Helper()
	l, err := n.Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	d := &testNode{id: id, stop: make(chan struct{})}
	d.cluster.Store(cluster)
	d.mux = NewMux(l, s, discardLogger())
	d.stream = NewStreamLayer(d.mux, n, s, d.self, l.Addr().String(), discardLogger())
	d.transport = hraft.NewNetworkTransportWithConfig(&hraft.NetworkTransportConfig{
		Stream: d.stream, MaxPool: 3, MaxRPCsInFlight: 1, Timeout: waitfor.Limit,
	})
	d.server.Go(d.serveRPCs)
	return d
}

func (d *testNode) self() membership.Identity {
	return membership.Identity{ID: d.id, Cluster: d.cluster.Load().(string)}
}

// serveRPCs responds to RPCs in place of Raft.
func (d *testNode) serveRPCs() {
	for {
		select {
		case rpc := <-d.transport.Consumer():
			switch q := rpc.Command.(type) {
			case *hraft.AppendEntriesRequest:
				rpc.Respond(&hraft.AppendEntriesResponse{Term: q.Term, LastLog: uint64(len(q.Entries)), Success: true}, nil)
			case *hraft.InstallSnapshotRequest:
				b, err := io.ReadAll(rpc.Reader)
				rpc.Respond(&hraft.InstallSnapshotResponse{Term: uint64(len(b)), Success: err == nil}, err)
			default:
				rpc.Respond(nil, fmt.Errorf("unexpected %T", q))
			}
		case <-d.stop:
			return
		}
	}
}

func (d *testNode) close(t *testing.T) {
	t.Helper()
	close(d.stop)
	if err := errors.Join(d.transport.Close(), d.mux.Close()); err != nil {
		t.Error(err)
	}
	d.server.Wait()
}

func (d *testNode) addr() hraft.ServerAddress { return hraft.ServerAddress(d.stream.Addr().String()) }

// exchange sends entries and a snapshot from a to b.
func exchange(t *testing.T, a, b *testNode) {
	t.Helper()
	entries := []*hraft.Log{{Index: 1, Data: bytes.Repeat([]byte("x"), 100_000)}, {Index: 2}}
	for term := range uint64(5) {
		var res hraft.AppendEntriesResponse
		q := hraft.AppendEntriesRequest{ProtocolVersion: 3, Addr: []byte(a.addr()), Term: term, Entries: entries}
		if err := a.transport.AppendEntries(hraft.ServerID(b.id), b.addr(), &q, &res); err != nil || res.Term != term || res.LastLog != 2 {
			t.Fatalf("append from %s to %s: %+v, %v", a.id, b.id, res, err)
		}
	}
	if open := len(b.streamConns()); open != 1 {
		t.Errorf("%d connections for five requests, want the one", open)
	}
	var res hraft.InstallSnapshotResponse
	q := hraft.InstallSnapshotRequest{ProtocolVersion: 3, SnapshotVersion: 1, Size: 1 << 20}
	data := bytes.NewReader(make([]byte, q.Size))
	if err := a.transport.InstallSnapshot(hraft.ServerID(b.id), b.addr(), &q, &res, data); err != nil || res.Term != 1<<20 {
		t.Fatalf("snapshot from %s to %s: %+v, %v", a.id, b.id, res, err)
	}
}

func (d *testNode) streamConns() []*streamConn {
	d.stream.mu.Lock()
	defer d.stream.mu.Unlock()
	var all []*streamConn
	for c := range d.stream.conns {
		all = append(all, c)
	}
	return all
}

func TestTransport(t *testing.T) {
	ca, now := proctest.NewAuthority(t), time.Now()
	for name, s := range map[string]Security{
		"plain":        {},
		"secret":       securityOf(t, SecurityConfig{Secret: testSecret}),
		"certificates": securityOf(t, withFiles(ca, ca.Sign("127.0.0.1", tomorrow()), "")),
	} {
		t.Run(name+" over TCP", func(t *testing.T) {
			a, b := startTestNode(t, TCP{}, s, "a", "c", "127.0.0.1:0"), startTestNode(t, TCP{}, s, "b", "c", "127.0.0.1:0")
			defer a.close(t)
			defer b.close(t)
			exchange(t, a, b)
		})
		t.Run(name+" in a bubble", func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := testutil.NewPipeNetwork()
				in := s
				if s.files != nil { // the certificates use real time, but the bubble has a fake clock
					in.server, in.client = s.server.Clone(), s.client.Clone()
					in.server.Time, in.client.Time = func() time.Time { return now }, func() time.Time { return now }
					in.server.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
						c, err := s.server.GetConfigForClient(h)
						if err == nil {
							c.Time = in.server.Time
						}
						return c, err
					}
				}
				a, b := startTestNode(t, n, in, "a", "c", "127.0.0.1:0"), startTestNode(t, n, in, "b", "c", "127.0.0.1:0")
				exchange(t, a, b)
				exchange(t, b, a)
				a.close(t)
				b.close(t)
			})
		})
	}
}

func TestStreamRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		a, b := startTestNode(t, n, Security{}, "a", "c", "a:1"), startTestNode(t, n, Security{}, "b", "c", "b:1")
		defer a.close(t)
		defer b.close(t)
		dial := func(addr hraft.ServerAddress) error {
			c, err := a.stream.Dial(addr, 5*time.Second)
			if err == nil {
				c.Close()
			}
			return err
		}
		if err := dial("b@b:1"); err != nil {
			t.Error(err)
		}
		if err := dial("x@b:1"); !errors.Is(err, errWrongMember) || !strings.Contains(err.Error(), "x at b:1") {
			t.Errorf("another member: %v", err)
		}
		if err := dial("b:1"); err == nil || !strings.Contains(err.Error(), "no member ID") {
			t.Errorf("without an id: %v", err)
		}
		if err := dial(hraft.ServerAddress(strings.Repeat("x", 256) + "@b:1")); err == nil || !strings.Contains(err.Error(), "the limit is 255 bytes") {
			t.Errorf("long id: %v", err)
		}
		if err := dial("b@c:1"); err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("nobody there: %v", err)
		}
		a.cluster.Store("d")
		if err := dial("b@b:1"); !errors.Is(err, errWrongCluster) {
			t.Errorf("another cluster: %v", err)
		}
		a.cluster.Store("")
		if err := dial("b@b:1"); !errors.Is(err, errWrongCluster) {
			t.Errorf("without a cluster: %v", err)
		}
		b.cluster.Store("")
		a.cluster.Store("d")
		if err := dial("b@b:1"); err != nil {
			t.Errorf("to one without a cluster: %v", err)
		}
		if err := dial("x@b:1"); !errors.Is(err, errWrongMember) {
			t.Errorf("to another one without a cluster: %v", err)
		}
		synctest.Wait()
		if open := len(a.streamConns()) + len(b.streamConns()); open != 0 {
			t.Errorf("%d connections are still tracked", open)
		}
	})
}

// rawDial sends raw bytes to a member and returns everything that the member sends back.
func rawDial(t *testing.T, n Network, addr string, data []byte) (reply []byte, err error) {
	t.Helper()
	c, err := n.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Hour))
	if _, err := c.Write(data); err != nil {
		return nil, err
	}
	return io.ReadAll(c)
}

func TestStreamVersion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		a := startTestNode(t, n, Security{}, "a", "c", "a:1")
		defer a.close(t)
		reply, err := rawDial(t, n, "a:1", []byte{streamByte, streamVersion + 1})
		if err != nil || !bytes.Equal(reply, []byte{byte(statusWrongVersion)}) {
			t.Errorf("answered %v, %v", reply, err)
		}
		if err := preambleStatus(reply[0]).err(); !errors.Is(err, errStreamVersion) {
			t.Error(err)
		}
		if err := preambleStatus(77).err(); err == nil || !strings.Contains(err.Error(), "77") {
			t.Error(err)
		}
	})
}

// An incomplete preamble and a missing reply both time out.
func TestStreamDeadlines(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		a := startTestNode(t, n, Security{}, "a", "c", "a:1")
		defer a.close(t)
		began := time.Now()
		if reply, err := rawDial(t, n, "a:1", []byte{streamByte, streamVersion, 9, 'x'}); err != nil || len(reply) > 0 {
			t.Errorf("answered %v, %v", reply, err)
		}
		if d := time.Since(began); d != handshakeTimeout {
			t.Errorf("half a preamble was given up after %v", d)
		}
		l, err := n.Listen("dumb:1")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			c, err := l.Accept()
			if err == nil {
				io.Copy(io.Discard, c)
			}
		}()
		for _, addr := range []hraft.ServerAddress{"x@dumb:1", "x@dumb:1"} { // the second connection is never accepted
			began = time.Now()
			if _, err := a.stream.Dial(addr, 700*time.Millisecond); err == nil {
				t.Error("a dumb member was dialled")
			}
			if d := time.Since(began); d != 700*time.Millisecond {
				t.Errorf("dial took %v", d)
			}
		}
	})
}

// Closing a StreamLayer closes its connections, so that Raft's goroutines exit, and makes later
// dials fail.
func TestStreamClose(t *testing.T) {
	a, b := startTestNode(t, TCP{}, Security{}, "a", "c", "127.0.0.1:0"), startTestNode(t, TCP{}, Security{}, "b", "c", "127.0.0.1:0")
	defer b.close(t)
	exchange(t, a, b)
	exchange(t, b, a)
	c, err := a.stream.Dial(b.addr(), waitfor.Limit)
	if err != nil {
		t.Fatal(err)
	}
	a.close(t)
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("read: %v", err)
	}
	if _, err := a.stream.Dial(b.addr(), waitfor.Limit); err == nil {
		t.Error("a closed stream dials")
	}
	if _, err := a.stream.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept: %v", err)
	}
	if err := a.stream.Close(); err != nil {
		t.Errorf("closing twice: %v", err)
	}
	waitfor.Condition(t, "the other side's connections end", func() bool {
		for _, c := range b.streamConns() {
			if strings.Contains(c.LocalAddr().String(), string(b.stream.addr[2:])) {
				return false
			}
		}
		return true
	})
}

func FuzzPreamble(f *testing.F) {
	good, err := appendPreamble(nil, preamble{"cluster", "from", "to"})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte{streamVersion, 255})
	f.Add([]byte{streamVersion, 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		p, err := readPreamble(r)
		if err != nil {
			return
		}
		again, err := appendPreamble(nil, p)
		if err != nil || !bytes.Equal(again, b[:len(b)-r.Len()]) {
			t.Errorf("%x is read as %+v, which is %x, %v", b, p, again, err)
		}
	})
}
