package redis

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// openWrapped opens a store whose connections pass through wrap.
func openWrapped(t *testing.T, url string, wrap func(net.Conn) net.Conn) *Store {
	t.Helper()
	settings := parse(t, url)
	settings.Server.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// A write that is cancelled while it connects to a frozen server is not sent, and does not affect
// the next write.
func TestWriteCancelledDuringTheHandshake(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var frozen atomic.Bool
	s := openWrapped(t, r.URL(""), func(conn net.Conn) net.Conn {
		if frozen.Load() {
			return cancellingConn{conn, cancel}
		}
		return conn
	})
	node := s.current().nodes[0]
	_ = node.direct.client.Close()
	node.direct = s.newDirectClient(node.addr, node.server) // has no connection yet

	r.Pause()
	frozen.Store(true)
	_, err := s.Apply(ctx, []core.Op{create("a", epochDay, "one")})
	frozen.Store(false)
	r.Resume()
	if !errors.Is(err, context.Canceled) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("the cancelled write returned %v", err)
	}
	apply(t, s, create("a", epochDay, "two"))
	if state := string(get(t, s, "a").State); state != "two" {
		t.Errorf("the record has the state %q", state)
	}
}

// A cancellingConn calls cancel when the client starts to wait for a reply.
type cancellingConn struct {
	net.Conn

	cancel context.CancelFunc
}

func (c cancellingConn) Read(b []byte) (int, error) {
	c.cancel()
	return c.Conn.Read(b)
}

// go-redis reuses the connection of a write that was cancelled just after its reply had arrived.
func TestWriteCancelledAfterItsReply(t *testing.T) {
	t.Parallel()
	s := openWrapped(t, proctest.StartRedis(t).URL(""), func(conn net.Conn) net.Conn { return &observedConn{Conn: conn} })
	apply(t, s, create("a", epochDay, "one"))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	conn, _ := (*s.current().nodes[0].direct.conn.Load()).(*observedConn)
	conn.afterRead = func() {
		cancel()
		waitfor.Condition(t, "the store has interrupted the connection", conn.interrupted.Load)
	}
	_, err := s.Apply(ctx, []core.Op{create("b", epochDay, "two")})
	if err != nil || ctx.Err() == nil {
		t.Fatalf("the write returned %v, and its context has the error %v", err, ctx.Err())
	}
	apply(t, s, create("c", epochDay, "three"))
}

// An observedConn records interruptions. Like a TLS connection, it hides its socket from the health
// check of go-redis.
type observedConn struct {
	net.Conn

	afterRead   func()
	interrupted atomic.Bool
}

func (c *observedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.afterRead != nil {
		c.afterRead()
	}
	return n, err
}

func (c *observedConn) SetDeadline(deadline time.Time) error {
	if !deadline.IsZero() {
		defer c.interrupted.Store(true)
	}
	return c.Conn.SetDeadline(deadline)
}

func (c *observedConn) Close() error {
	defer c.interrupted.Store(true)
	return c.Conn.Close()
}
