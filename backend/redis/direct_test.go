package redis

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A write that is cancelled while it connects to a frozen server is not sent, and does not affect
// the next write.
func TestWriteCancelledDuringTheHandshake(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var frozen atomic.Bool
	settings := parse(t, r.URL(""))
	settings.Server.Dialer = func(dialCtx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(dialCtx, network, addr)
		if frozen.Load() {
			return cancellingConn{conn, cancel}, err
		}
		return conn, err
	}
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	node := s.current().nodes[0]
	_ = node.direct.client.Close()
	node.direct = s.newDirectClient(node.addr, node.server) // has no connection yet

	r.Pause()
	frozen.Store(true)
	_, err = s.Apply(ctx, []core.Op{create("a", epochDay, "one")})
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
