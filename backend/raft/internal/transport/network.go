package transport

import (
	"context"
	"net"
	"time"
)

// A Network creates listeners and connections. Addresses have the format "host:port".
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the Network that is used outside of tests.
type TCP struct{}

// keepAlive returns TCP keepalive settings that detect a dead peer on an idle connection within 30
// seconds.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
}

// Listen opens a TCP listener whose connections use keepalive.
func (TCP) Listen(addr string) (net.Listener, error) {
	c := net.ListenConfig{KeepAliveConfig: keepAlive()}
	return c.Listen(context.Background(), "tcp", addr) //nolint:forbidigo // called only at startup; the error includes the address
}

// Dial opens a TCP connection with keepalive. TCP_NODELAY is set, as it is by default in Go.
func (TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive()}
	return d.DialContext(ctx, "tcp", addr)
}
