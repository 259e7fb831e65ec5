package raft

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A slowNetwork limits the combined bandwidth of all connections that it dials.
type slowNetwork struct {
	transport.Network

	rate       int // bytes per second
	breakAfter int // bytes after which a connection breaks; 0 means never
	mu         sync.Mutex
	free       time.Time // time at which all earlier writes have been transmitted
}

func (n *slowNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &slowConn{Conn: c, link: n}, nil
}

type slowConn struct {
	net.Conn

	link *slowNetwork
	sent int
}

func (c *slowConn) Write(b []byte) (sent int, err error) {
	const packet = 16 << 10
	c.link.mu.Lock()
	if now := time.Now(); c.link.free.Before(now) {
		c.link.free = now // reset only once per write, so that late wakeups do not lower the rate
	}
	c.link.mu.Unlock()
	for sent < len(b) && err == nil {
		part := b[sent:min(len(b), sent+packet)]
		c.link.mu.Lock()
		c.link.free = c.link.free.Add(time.Duration(len(part)) * time.Second / time.Duration(c.link.rate))
		wait := time.Until(c.link.free)
		c.link.mu.Unlock()
		ctxtime.Sleep(context.Background(), wait)
		var n int
		n, err = c.Conn.Write(part) // enforces the write deadline
		sent += n
		if c.sent += n; c.link.breakAfter > 0 && c.sent > c.link.breakAfter {
			return sent, errors.Join(errors.New("the line has broken"), c.Close())
		}
	}
	return sent, err
}

// TestJoinOverSlowLink has a member catch up on a log of large entries. On the slow link (32
// Mbit/s), the whole log takes several times the RPC timeout. The other link is faster, but its
// connections break before the whole log is sent.
func TestJoinOverSlowLink(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "replicates megabytes")
	for name, link := range map[string]*slowNetwork{
		"slow": {rate: 4 << 20}, "breaks": {rate: 100 << 20, breakAfter: 5 << 19},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { joinOver(t, link) })
		})
	}
}

func joinOver(t *testing.T, link *slowNetwork) {
	t.Helper()
	const entries = 8
	c := newCluster(t)
	link.Network = c.network
	s := c.settings(0)
	s.network, s.Timeout = link, 700*time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	first := c.startWith(s)
	var keys []string
	for i := range entries {
		spec := make([]byte, core.MaxSpec)
		_, _ = rand.Read(spec) // never fails
		keys = append(keys, fmt.Sprint("long", i))
		a, err := first.Apply(ctx, []core.Op{{Old: core.Record{Key: keys[i]}, New: core.Record{State: []byte("state of " + keys[i]), Spec: spec}}})
		if err != nil || a.Results[0].Err != nil {
			t.Fatal(err, a.Results)
		}
	}
	assertHasKeys(t, c.start(1), keys...)
	assertSameDigests(t, first, 2)
}
