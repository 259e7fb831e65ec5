package transport

import (
	"errors"
	"net"
	"sync"
)

// A prefixedConn replays bytes that were already read from a connection.
type prefixedConn struct {
	net.Conn

	prefix []byte
}

func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.prefix)
	c.prefix = c.prefix[n:]
	return n, nil
}

// CloseWrite half-closes the connection. net/http uses it to deliver a response to a client that is
// still writing.
func (c *prefixedConn) CloseWrite() error {
	if w, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return w.CloseWrite()
	}
	return nil
}

// maxQueued is the maximum number of connections that wait for Accept. Further connections are
// closed.
const maxQueued = 64

// A connQueue is a listener for connections that were accepted elsewhere.
type connQueue struct {
	addr  net.Addr
	conns chan net.Conn

	mu     sync.Mutex
	closed bool
}

func newConnQueue(addr net.Addr) *connQueue {
	return &connQueue{addr: addr, conns: make(chan net.Conn, maxQueued)}
}

// offer adds a connection to the queue. It returns [net.ErrClosed] if the queue is closed.
func (q *connQueue) offer(c net.Conn) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return net.ErrClosed
	}
	select {
	case q.conns <- c:
		return nil
	default:
		return errors.New("the accept queue is full")
	}
}

// Accept waits for the next connection. After Close it returns [net.ErrClosed].
func (q *connQueue) Accept() (net.Conn, error) {
	c, ok := <-q.conns
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok && !q.closed {
		return c, nil
	}
	if ok {
		_ = c.Close()
	}
	return nil, net.ErrClosed
}

// Close closes the queue and all connections that are still in it.
func (q *connQueue) Close() error {
	q.mu.Lock()
	first := !q.closed
	q.closed = true
	q.mu.Unlock()
	if first {
		close(q.conns)
	}
	for c := range q.conns {
		_ = c.Close()
	}
	return nil
}

// Addr returns the address of the underlying listener.
func (q *connQueue) Addr() net.Addr { return q.addr }
