package redis

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// A directClient has a single connection, so it knows which connection to interrupt when the context
// of a call ends. The call can therefore run in the caller's goroutine, which saves the two goroutine
// switches of [run]. They take a fifth of the time of a small write on a local network.
type directClient struct {
	client *goredis.Client
	inUse  sync.Mutex               // held for the duration of a call
	conn   atomic.Pointer[net.Conn] // the latest connection; nil before the first
}

func (s *Store) newDirectClient(addr string, srv server) *directClient {
	d := new(directClient)
	o := s.settings.reservedOptions(addr, 1)
	dial := dialerOf(o)
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			d.conn.Store(&conn)
		}
		return conn, err
	}
	d.client = s.newClient(o, srv)
	return d
}

// tryPipe runs cmds as a call of s, unless another call is using the connection.
func (d *directClient) tryPipe(ctx context.Context, s *Store, cmds []goredis.Cmder) (wasFree bool, err error) {
	if !d.inUse.TryLock() {
		return false, nil
	}
	defer d.inUse.Unlock()
	_, err = runInline(ctx, s, func(ctx context.Context) (struct{}, error) {
		d.pipe(ctx, cmds)
		return struct{}{}, nil
	})
	return true, err
}

// pipe is like the function [pipe], but returns as soon as ctx ends.
func (d *directClient) pipe(ctx context.Context, cmds []goredis.Cmder) {
	returned, restored := make(chan struct{}), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		d.interruptUntil(returned)
		close(restored)
	})
	pipe(ctx, d.client, cmds)
	if !stop() {
		close(returned)
		<-restored // the next call must not be interrupted
	}
}

// interruptUntil makes reads and writes time out until returned is closed. It does so repeatedly,
// because go-redis may set its own deadline or connect in the meantime. Closing the connection
// instead would fail the next call if this one has already put the connection back into the pool.
func (d *directClient) interruptUntil(returned <-chan struct{}) {
	defer d.setDeadline(time.Time{})
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		d.setDeadline(time.Now())
		select {
		case <-returned:
			return
		case <-tick.C:
		}
	}
}

func (d *directClient) setDeadline(deadline time.Time) {
	if conn := d.conn.Load(); conn != nil {
		_ = (*conn).SetDeadline(deadline) // fails only if the connection is closed
	}
}
