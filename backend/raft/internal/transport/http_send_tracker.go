package transport

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
)

// States of a request on a connection. The trace and the errors of net/http cannot prove that a
// request was not sent, because net/http buffers its writes and continues in the background after a
// context ends. The connection can prove it, because it moves atomically from unsent to either sent
// or aborted.
const (
	requestUnsent  int32 = iota // no byte has been written
	requestSent                 // some bytes may have been written
	requestAborted              // no byte was written, and none will be
)

// A trackedConn is a client connection that records whether any byte of the current request was
// written.
type trackedConn struct {
	net.Conn

	state atomic.Int32
}

var errAborted = errors.New("the request was aborted before it was sent")

func (c *trackedConn) Write(p []byte) (int, error) {
	if !c.state.CompareAndSwap(requestUnsent, requestSent) && c.state.Load() == requestAborted {
		return 0, errAborted
	}
	return c.Conn.Write(p)
}

// A sendTracker determines whether one HTTP request may have been sent.
type sendTracker struct {
	mu      sync.Mutex
	conn    *trackedConn
	reused  bool
	sent    bool // the request may have been sent on an earlier connection
	aborted bool
}

// trace returns a context that makes net/http report the connection that it selects, before it
// writes to that connection.
func (s *sendTracker) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.conn != nil && !s.conn.state.CompareAndSwap(requestUnsent, requestAborted) {
			s.sent = true
		}
		s.conn, s.reused = i.Conn.(*trackedConn), i.Reused //nolint:forcetypeassert // the transport dials only trackedConns
		if s.aborted {
			s.conn.state.Store(requestAborted)
			return
		}
		s.conn.state.Store(requestUnsent)
	}})
}

// abort prevents the request from being sent later. It reports whether the request was certainly
// never sent, and whether the connection had been reused from an earlier request.
func (s *sendTracker) abort() (notSent, idle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted = true
	if s.conn == nil {
		return !s.sent, false
	}
	unsent := s.conn.state.CompareAndSwap(requestUnsent, requestAborted) || s.conn.state.Load() == requestAborted
	return unsent && !s.sent, s.reused
}
