package transport

import (
	"container/list"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	streamByte = 0x01 // first byte of a Raft stream
	tlsByte    = 0x16 // first byte of a TLS handshake

	maxPendingConns  = 256             // maximum number of connections that have not been routed yet
	handshakeTimeout = 5 * time.Second // for a TLS handshake, or the preamble of a stream
	firstByteTimeout = time.Minute     // long, because an HTTP client may connect before it has a request
	lingerTimeout    = time.Second     // time for a rejected peer to read the error
)

// A Mux splits the connections of one listener into Raft streams and HTTP connections, based on
// their first byte.
type Mux struct {
	listener   net.Listener
	security   Security
	log        *slog.Logger
	raft, http *connQueue
	logLimiter LogLimiter
	wg         sync.WaitGroup
	slots      chan struct{}
	done       chan struct{} // closed by Close

	mu      sync.Mutex
	pending *list.List // net.Conns that have not been routed, oldest first; nil after Close
}

// NewMux returns a Mux that accepts connections from l until it is closed. The Mux takes ownership
// of l.
func NewMux(l net.Listener, s Security, log *slog.Logger) *Mux {
	m := &Mux{
		listener: l, security: s, log: log, raft: newConnQueue(l.Addr()), http: newConnQueue(l.Addr()),
		slots: make(chan struct{}, maxPendingConns), done: make(chan struct{}), pending: list.New(),
	}
	m.wg.Go(m.accept)
	return m
}

// HTTPListener returns a listener for the HTTP connections. They are recognized by an initial
// upper-case letter, which starts the HTTP method.
func (m *Mux) HTTPListener() net.Listener { return m.http }

// Close closes the listener and all connections that have not been accepted yet. It waits for the
// Mux's goroutines to exit.
func (m *Mux) Close() error {
	err := m.listener.Close()
	m.mu.Lock()
	if m.pending != nil {
		for e := m.pending.Front(); e != nil; e = e.Next() {
			_ = e.Value.(net.Conn).Close() //nolint:forcetypeassert // the list holds only net.Conns
		}
		m.pending = nil
		close(m.done)
	}
	m.mu.Unlock()
	_ = m.raft.Close()
	_ = m.http.Close()
	m.wg.Wait()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("close listener: %w", err)
	}
	return nil
}

func (m *Mux) accept() {
	failures := 0
	for {
		c, err := m.listener.Accept()
		if err == nil {
			failures = 0
			m.startHandshake(c)
			continue
		}
		if m.closed() || errors.Is(err, net.ErrClosed) {
			return
		}
		// The likely cause is a temporary lack of file descriptors, so back off and retry.
		m.logRejection(m.listener.Addr(), fmt.Errorf("accept: %w", err))
		select {
		case <-time.After(ctxtime.Delay(5*time.Millisecond, time.Second, failures)):
		case <-m.done:
		}
		failures++
	}
}

func (m *Mux) closed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pending == nil
}

// startHandshake handshakes and routes a connection in a new goroutine. If too many connections are
// pending, it closes the oldest one. Legitimate peers normally finish within milliseconds.
func (m *Mux) startHandshake(c net.Conn) {
	select {
	case m.slots <- struct{}{}:
	default:
		m.dropOldest()
		m.slots <- struct{}{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending == nil {
		<-m.slots
		_ = c.Close()
		return
	}
	e := m.pending.PushBack(c)
	m.wg.Go(func() {
		defer func() { <-m.slots }()
		err := m.route(c, func() bool { return m.removePending(e) })
		if err != nil && !errors.Is(err, io.EOF) && !m.closed() { // do not log port probes, which close without sending data
			m.logRejection(c.RemoteAddr(), err)
		}
	})
}

func (m *Mux) dropOldest() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending != nil && m.pending.Front() != nil {
		_ = m.pending.Front().Value.(net.Conn).Close() //nolint:forcetypeassert // the list holds only net.Conns
	}
}

// removePending removes a connection from the pending list, so that Close does not close it. It
// returns false if the Mux is already closed.
func (m *Mux) removePending(e *list.Element) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending == nil {
		return false
	}
	m.pending.Remove(e)
	return true
}

// route performs the TLS handshake, if configured, and passes the connection to the queue that its
// first byte selects.
func (m *Mux) route(raw net.Conn, done func() bool) error {
	defer done()
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout)) // a failure here also fails the next read
	c, err := m.security.accept(raw)
	if err != nil {
		m.rejectPlaintext(raw, err)
		return fmt.Errorf("TLS handshake: %w", err)
	}
	_ = c.SetDeadline(time.Now().Add(firstByteTimeout)) // a failure here also fails the next read
	first := make([]byte, 1)
	if _, err := io.ReadFull(c, first); err != nil {
		_ = c.Close()
		return fmt.Errorf("cannot read the first byte of the connection: %w", err)
	}
	if m.security.ownerOnly {
		if err := admitOwner(c, first[0]); err != nil {
			return err
		}
	}
	_ = c.SetDeadline(time.Time{}) // a failure here also fails the next read
	to := m.http
	switch b := first[0]; {
	case b == streamByte:
		to, first = m.raft, nil
	case b >= 'A' && b <= 'Z':
	case b == tlsByte && m.security.server == nil:
		_, _ = c.Write([]byte{0x15, 3, 3, 0, 2, 2, 49}) // best effort: send the TLS alert "access denied"
		linger(c)
		return errors.New("the peer uses TLS, but this member has no secret or certificates")
	default:
		_ = c.Close()
		return fmt.Errorf("the connection is neither a Raft stream nor an HTTP request (its first byte is %#x)", b)
	}
	err = net.ErrClosed
	if done() {
		err = to.offer(&prefixedConn{c, first})
	}
	if err != nil {
		_ = c.Close()
	}
	if errors.Is(err, net.ErrClosed) { // the member is stopping
		return nil
	}
	return err
}

// rejectPlaintext closes a connection whose TLS handshake failed. If the peer sent plaintext Raft
// or HTTP, it first replies in that protocol that TLS is required.
func (m *Mux) rejectPlaintext(raw net.Conn, err error) {
	plain, ok := errors.AsType[tls.RecordHeaderError](err)
	if ok && plain.Conn != nil {
		refuse(raw, plain.RecordHeader[0], tlsRequiredError())
	}
	linger(raw)
}

// refuse tells a plaintext peer that it needs a secret or certificates, in the protocol that the
// connection's first byte selects. Only HTTP can carry the reason.
func refuse(c net.Conn, first byte, reason *ResponseError) {
	switch {
	case first == streamByte:
		_, _ = c.Write([]byte{byte(statusTLSRequired)}) // best effort
	case first >= 'A' && first <= 'Z':
		body, _ := json.Marshal(reason) //nolint:errchkjson // strings always marshal
		fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
			reason.Status, http.StatusText(reason.Status), len(body), body)
	}
}

// linger drains and closes a connection, so that the peer can read the last response. Closing with
// unread data would reset the connection.
func linger(c net.Conn) {
	if w, ok := c.(interface{ CloseWrite() error }); ok && w.CloseWrite() == nil {
		_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))           // a failure here also fails the next read
		_, _ = io.Copy(io.Discard, io.LimitReader(c, maxDiscardBytes)) // the data and any error are irrelevant
	}
	_ = c.Close()
}

// logRejection logs why a connection was rejected, subject to the rate limit.
func (m *Mux) logRejection(from net.Addr, err error) {
	if missed, ok := m.logLimiter.Allow(); ok {
		m.log.Warn("rejected an incoming connection", slog.String("from", from.String()), slog.String("error", err.Error()), slog.Int("more", missed))
	}
}
