package raft

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A linkCluster has three voters with the default timeouts. A test can cut or delay each link
// between them. It runs in a bubble.
type linkCluster struct {
	*testCluster

	mu    sync.Mutex
	cut   map[link]bool
	held  map[link]chan struct{} // replies on a link wait until its channel is closed
	conns map[*linkConn]bool

	// If filter is set, it decides the fate of all data that is sent to an address.
	filter func(to string, data []byte) fate
}

// A link stands for the connections that one member dials to the address of another.
type link struct {
	from int
	to   string
}

// startLinkCluster starts three voters in the empty cluster base, and waits until all of them have
// applied a write.
func startLinkCluster(base *testCluster) *linkCluster {
	base.t.Helper()
	c := &linkCluster{testCluster: base, cut: map[link]bool{}, held: map[link]chan struct{}{}, conns: map[*linkConn]bool{}}
	c.base = Settings{Stay: true}
	c.networkOf = func(i int) transport.Network { return linkNetwork{c.network, c, i} }
	c.grow(3)
	c.awaitVoters(c.mem[0], 3, 0)
	write(c.t, c.mem[0], "first")
	for _, m := range c.mem {
		assertHasKeys(c.t, m, "first")
	}
	return c
}

func (c *linkCluster) raft(i int) *hraft.Raft { return c.mem[i].node.raft }

func (c *linkCluster) id(i int) string { return string(c.mem[i].node.id()) }

// roles returns the leader and the two followers.
func (c *linkCluster) roles() (leader, second, third int) {
	c.t.Helper()
	leader = c.leader()
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

// leaderAmong waits until one of the given members accepts writes, and returns it.
func (c *linkCluster) leaderAmong(members ...int) (leader int) {
	c.t.Helper()
	waitfor.Condition(c.t, fmt.Sprint("one of the members ", members, " is the leader"), func() bool {
		for _, leader = range members {
			if c.mem[leader].node.isReadyLeader() {
				return true
			}
		}
		return false
	})
	return leader
}

// cutLink closes the connections that from has dialed to to, and makes new ones fail.
func (c *linkCluster) cutLink(from, to int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := link{from, c.hosts[to]}
	c.cut[l] = true
	for conn := range c.conns {
		if conn.link == l {
			_ = conn.Close()
			delete(c.conns, conn)
		}
	}
}

// isolate cuts all links from and to member i.
func (c *linkCluster) isolate(i int) {
	for other := range c.mem {
		if other != i {
			c.cutLink(i, other)
			c.cutLink(other, i)
		}
	}
}

// heal restores all links that were cut.
func (c *linkCluster) heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.cut)
}

// holdReplies delays the replies that from receives from to, until release is called.
func (c *linkCluster) holdReplies(from, to int) (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := make(chan struct{})
	c.held[link{from, c.hosts[to]}] = held
	release = sync.OnceFunc(func() { close(held) })
	c.t.Cleanup(release)
	return release
}

// A linkNetwork is one member's view of the network of a linkCluster.
type linkNetwork struct {
	transport.Network

	cluster *linkCluster
	from    int
}

func (n linkNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := &linkConn{Conn: raw, cluster: n.cluster, link: link{n.from, addr}}
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	if n.cluster.cut[conn.link] {
		_ = raw.Close()
		return nil, syscall.EHOSTUNREACH
	}
	n.cluster.conns[conn] = true
	return conn, nil
}

type linkConn struct {
	net.Conn

	cluster *linkCluster
	link    link
	greeted bool        // the reply to the preamble, which is never delayed, has been read
	deaf    atomic.Bool // the next reply is lost
}

// A fate is what happens to a request on a link.
type fate int

const (
	delivered fate = iota
	requestLost
	replyLost
)

func (c *linkCluster) setFilter(filter func(to string, data []byte) fate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.filter = filter
}

func (l *linkConn) Write(b []byte) (int, error) {
	outcome := delivered
	l.cluster.mu.Lock()
	if l.cluster.filter != nil {
		outcome = l.cluster.filter(l.link.to, b)
	}
	l.cluster.mu.Unlock()
	if outcome == requestLost {
		return 0, syscall.ECONNRESET
	}
	if outcome == replyLost {
		l.deaf.Store(true)
	}
	return l.Conn.Write(b)
}

func (l *linkConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if l.deaf.Load() {
		return 0, syscall.ECONNRESET
	}
	l.cluster.mu.Lock()
	held := l.cluster.held[l.link]
	l.cluster.mu.Unlock()
	if held != nil && l.greeted && err == nil {
		<-held
	}
	l.greeted = true
	return n, err
}

// createOnce makes one attempt to create a record that must not exist yet, as a claim does.
func createOnce(t *testing.T, s *Store, timeout time.Duration, key string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	a, err := s.Apply(ctx, []core.Op{{Old: core.Record{Key: key}, New: core.Record{State: []byte("state of " + key)}}})
	if err != nil {
		return err
	}
	return a.Results[0].Err
}
