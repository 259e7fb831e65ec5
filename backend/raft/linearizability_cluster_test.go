package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A linearCluster runs members in this process on loopback. Each member can be partitioned from the
// others.
type linearCluster struct {
	t        *testing.T
	begin    time.Time
	dir      string
	hosts    []string
	networks []*partitionNetwork // one per member, and a last one for the remote client
	remote   *Store

	mu      sync.Mutex
	members []*Store // an element is nil while that member is down
}

func startLinear(t *testing.T) *linearCluster {
	t.Helper()
	c := &linearCluster{t: t, begin: time.Now(), dir: t.TempDir(), members: make([]*Store, linearMembers)}
	for range linearMembers {
		c.hosts = append(c.hosts, proctest.QuietAddr(t))
	}
	for range linearMembers + 1 {
		c.networks = append(c.networks, &partitionNetwork{conns: map[net.Conn]struct{}{}})
	}
	var started sync.WaitGroup
	for i := range linearMembers {
		started.Go(func() { c.start(i) })
	}
	started.Wait()
	remote, err := New(t.Context(), Settings{Hosts: c.hosts, Logger: discardLogger(), network: c.networks[linearMembers]})
	if err != nil {
		t.Fatal(err)
	}
	c.remote = remote
	t.Cleanup(func() {
		_ = remote.Close()
		for _, m := range c.members {
			if m != nil {
				_ = m.Close()
			}
		}
	})
	c.voters(linearMembers)
	return c
}

// start starts member i with its fixed address and directory.
func (c *linearCluster) start(i int) {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitfor.Limit)
	defer cancel()
	m, err := New(ctx, Settings{
		Hosts: c.hosts, Dir: filepath.Join(c.dir, strconv.Itoa(i)), Listen: c.hosts[i], Advertise: c.hosts[i], Stay: true, Disk: time.Hour,
		Logger:  slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Fatal:   func(err error) { c.t.Error(err) },
		network: c.networks[i],
	})
	if err != nil {
		c.t.Errorf("start member %d: %v", i, err)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[i] = m
}

// stop stops member i without removing it from the cluster.
func (c *linearCluster) stop(i int) {
	c.mu.Lock()
	m := c.members[i]
	c.members[i] = nil
	c.mu.Unlock()
	if m == nil {
		return
	}
	if err := m.Close(); err != nil {
		c.t.Errorf("stop member %d: %v", i, err)
	}
}

// store returns the Store for a position: the member at that position, the next running member, or
// the remote client.
func (c *linearCluster) store(position int) *Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	if position%(linearMembers+1) == linearMembers {
		return c.remote
	}
	for i := range linearMembers {
		if m := c.members[(position+i)%linearMembers]; m != nil {
			return m
		}
	}
	return c.remote
}

// now returns a monotonic timestamp for the history.
func (c *linearCluster) now() int64 { return time.Since(c.begin).Nanoseconds() }

// status returns the leader's status and its member index. The index is -1 if there is no leader.
func (c *linearCluster) status() (Status, int) {
	s, err := c.remote.Status(c.t.Context())
	if err != nil || s.Role != "leader" {
		return s, -1
	}
	for i, host := range c.hosts {
		if host == s.Addr {
			return s, i
		}
	}
	return s, -1
}

// leader waits for a leader other than the given member and returns its index.
func (c *linearCluster) leader(except int) int {
	c.t.Helper()
	leader := -1
	waitfor.Condition(c.t, "there is a leader", func() bool {
		_, leader = c.status()
		return leader >= 0 && leader != except
	})
	return leader
}

// voters waits until the cluster has n members and all of them are voters.
func (c *linearCluster) voters(n int) {
	c.t.Helper()
	waitfor.Condition(c.t, fmt.Sprintf("%d members vote", n), func() bool {
		s, _ := c.status()
		for _, m := range s.Members {
			if !m.Voter {
				return false
			}
		}
		return len(s.Members) == n
	})
}

// work lets the clients run for a while. It breaks connections repeatedly, so that some responses
// are lost.
func (c *linearCluster) work() {
	for i := range 12 {
		ctxtime.Sleep(c.t.Context(), linearBreak)
		c.networks[linearMembers].sever()
		if i%4 == 0 {
			c.networks[i/4%linearMembers].sever()
		}
	}
}

// injectFault changes the leader by transfer, restart and partition, and lets the clients run in
// between.
func (c *linearCluster) injectFault() {
	c.t.Helper()
	transfer := func() {
		old := c.leader(-1)
		waitfor.Condition(c.t, "leadership is transferred", func() bool {
			_ = c.remote.Transfer(c.t.Context(), "") // may fail if leadership changes first
			_, now := c.status()
			return now >= 0 && now != old
		})
	}
	restart := func(i int) {
		c.stop(i)
		c.work()
		c.start(i)
	}
	isolate := func() {
		leader := c.leader(-1)
		c.networks[leader].cut(true)
		c.leader(leader)
		c.work()
		c.networks[leader].cut(false)
	}
	for range 2 {
		c.work()
		transfer()
		c.work()
		restart(c.leader(-1))
		c.work()
		isolate()
		c.work()
		restart((c.leader(-1) + 1) % linearMembers)
	}
	c.work()
}

// assertSameState checks that all members have the same state hash. An election can prevent a member
// from responding, so it waits for a complete set of hashes before it compares them.
func (c *linearCluster) assertSameState() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitfor.Limit)
	defer cancel()
	var digests []Digest
	waitfor.Success(c.t, "every member reports its hash", func() (err error) {
		if digests, err = c.remote.Verify(ctx); err != nil {
			return err
		}
		if len(digests) != linearMembers || slices.ContainsFunc(digests, func(d Digest) bool { return d.Error != "" }) {
			return fmt.Errorf("the responses are %+v", digests)
		}
		return nil
	})
	for _, d := range digests {
		if d.Index != digests[0].Index || d.Hash != digests[0].Hash {
			c.t.Errorf("the members' tables differ: %+v and %+v", digests[0], d)
		}
	}
}

// A partitionNetwork is one member's view of the network. While it is cut, existing connections are
// closed and new ones fail.
type partitionNetwork struct {
	transport.TCP

	mu    sync.Mutex
	off   bool
	conns map[net.Conn]struct{}
}

var errCut = errors.New("cut off")

func (n *partitionNetwork) cut(off bool) {
	n.mu.Lock()
	n.off = off
	n.mu.Unlock()
	if off {
		n.sever()
	}
}

// sever closes all connections.
func (n *partitionNetwork) sever() {
	n.mu.Lock()
	conns := slices.Collect(maps.Keys(n.conns))
	n.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// track registers a connection, or closes it if the network is cut.
func (n *partitionNetwork) track(c net.Conn) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.off {
		_ = c.Close()
		return nil, errCut
	}
	own := &partitionConn{Conn: c, network: n}
	n.conns[own] = struct{}{}
	return own, nil
}

func (n *partitionNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.TCP.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return n.track(c)
}

func (n *partitionNetwork) Listen(addr string) (net.Listener, error) {
	l, err := n.TCP.Listen(addr)
	return &partitionListener{l, n}, err
}

type partitionListener struct {
	net.Listener

	network *partitionNetwork
}

func (l *partitionListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if own, err := l.network.track(c); err == nil {
			return own, nil
		}
	}
}

type partitionConn struct {
	net.Conn

	network *partitionNetwork
}

func (c *partitionConn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}
