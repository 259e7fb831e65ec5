package redis

import (
	"context"
	"net"
	"sync"

	goredis "github.com/redis/go-redis/v9"
)

// A directClient has a single connection, so it knows which connection to close when the context of
// a call ends. The call can therefore run in the caller's goroutine, which saves the two goroutine
// switches of [run]. They take a fifth of the time of a small write on a local network.
type directClient struct {
	client *goredis.Client
	inUse  sync.Mutex // held for the duration of a call

	mu          sync.Mutex
	conn        net.Conn // the latest connection; nil before the first
	interrupted bool     // the context of the current call has ended
}

func (s *Store) newDirectClient(addr string, srv server) *directClient {
	d := new(directClient)
	o := s.settings.reservedOptions(addr, 1)
	dial := dialerOf(o)
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			d.update(func() { d.conn = conn })
		}
		return conn, err
	}
	d.client = s.newClient(o, srv)
	return d
}

// pipe is like the function [pipe], but returns as soon as ctx ends. The caller must hold inUse.
func (d *directClient) pipe(ctx context.Context, cmds []goredis.Cmder) {
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		d.update(func() { d.interrupted = true })
		close(closed)
	})
	pipe(ctx, d.client, cmds)
	if !stop() {
		<-closed // the next call must not be interrupted
		d.update(func() { d.interrupted = false })
	}
}

// update applies a change, and then closes the connection if the call is interrupted.
func (d *directClient) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	if d.interrupted && d.conn != nil {
		_ = d.conn.Close() // the call reports the context's error
	}
}
