package redis

import (
	"context"
	"crypto/tls"
	"net"
	"syscall"
)

// exposeSocket returns a dialer whose TLS connections give access to their socket.
//
// Before go-redis reuses an idle connection, it checks the socket for unread data or a close. It
// skips that check for a TLS connection, so each connection that the server has closed would fail one
// call. Under RESP2 the server sends nothing unasked, and go-redis discards a connection with unread
// data, such as the alert that ends a TLS session.
func exposeSocket(dial dialer) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if encrypted, ok := conn.(*tls.Conn); ok && err == nil {
			if socket, ok := encrypted.NetConn().(syscall.Conn); ok {
				return &tlsConn{encrypted, socket}, nil
			}
		}
		return conn, err
	}
}

// A tlsConn is a TLS connection that implements [syscall.Conn].
type tlsConn struct {
	*tls.Conn

	socket syscall.Conn
}

// SyscallConn implements [syscall.Conn].
func (c *tlsConn) SyscallConn() (syscall.RawConn, error) {
	return c.socket.SyscallConn()
}
