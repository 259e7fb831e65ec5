package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
)

// A StreamLayer provides hashicorp/raft with connections on which the member ID and the cluster ID
// have been checked. It closes all of them when it is closed, because the library leaves them open.
type StreamLayer struct {
	mux          *Mux
	network      Network
	security     Security
	self         func() membership.Identity
	addr         memberAddr
	log          *slog.Logger
	logLimiter   LogLimiter
	accepted     *connQueue  // connections with a valid preamble
	disconnected chan string // IDs of members whose incoming connection has ended
	wg           sync.WaitGroup
	dialCtx      context.Context //nolint:containedctx // used for all dials, because the library passes no context
	stopDials    context.CancelFunc

	mu    sync.Mutex
	conns map[*streamConn]struct{} // open connections; nil after Close
}

var _ hraft.StreamLayer = (*StreamLayer)(nil)

// NewStreamLayer serves the raft connections of m until Close. The function self is called for each connection.
func NewStreamLayer(m *Mux, n Network, s Security, self func() membership.Identity, advertise string, log *slog.Logger) *StreamLayer {
	t := &StreamLayer{
		mux: m, network: n, security: s, self: self, log: log,
		addr:     memberAddr(membership.JoinAddr(self().ID, advertise)),
		accepted: newConnQueue(m.raft.addr), disconnected: make(chan string, 16), conns: map[*streamConn]struct{}{},
	}
	t.dialCtx, t.stopDials = context.WithCancel(context.Background()) //nolint:forbidigo // canceled by Close
	t.wg.Go(t.serve)
	return t
}

// Accept waits for a connection that is addressed to this member. After Close it returns
// [net.ErrClosed].
func (t *StreamLayer) Accept() (net.Conn, error) { return t.accepted.Accept() }

// Close closes all incoming and outgoing connections and waits for its goroutines to exit.
func (t *StreamLayer) Close() error {
	t.stopDials()
	_ = t.mux.raft.Close()
	t.mu.Lock()
	conns := t.conns
	t.conns = nil
	t.mu.Unlock()
	for c := range conns {
		_ = c.Conn.Close()
	}
	_ = t.accepted.Close()
	t.wg.Wait()
	return nil
}

// Disconnects returns a channel with the IDs of members whose connection to this member has ended.
// IDs are dropped while the channel is full.
func (t *StreamLayer) Disconnects() <-chan string { return t.disconnected }

// Addr returns this member's address in the Raft configuration.
func (t *StreamLayer) Addr() net.Addr { return t.addr }

// Dial connects to an address from the Raft configuration. It fails unless the member with the ID
// in that address accepts the connection within the timeout.
func (t *StreamLayer) Dial(address hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, hostport := membership.SplitAddr(address)
	if id == "" {
		return nil, fmt.Errorf("cannot dial %q: the address has no member ID", address)
	}
	ctx, cancel := context.WithTimeout(t.dialCtx, timeout)
	defer cancel()
	c, err := t.security.dial(ctx, t.network, hostport)
	if err != nil {
		return nil, fmt.Errorf("cannot dial member %s: %w", id, err)
	}
	tracked := t.track(c)
	if tracked == nil {
		return nil, net.ErrClosed
	}
	deadline, _ := ctx.Deadline()
	_ = tracked.SetDeadline(deadline) // a failure here also fails the next read
	if err := t.sendPreamble(tracked, id); err != nil {
		_ = tracked.Close()
		return nil, fmt.Errorf("cannot dial member %s at %s: %w", id, hostport, err)
	}
	_ = tracked.SetDeadline(time.Time{}) // a failure here also fails the next read
	return tracked, nil
}

// sendPreamble sends the preamble for the member id and waits for the reply.
func (t *StreamLayer) sendPreamble(c net.Conn, id string) error {
	self := t.self()
	b, err := appendPreamble([]byte{streamByte}, preamble{Cluster: self.Cluster, From: self.ID, To: id})
	if err != nil {
		return err
	}
	if _, err := c.Write(b); err != nil {
		return fmt.Errorf("send preamble: %w", err)
	}
	status := make([]byte, 1)
	if _, err := io.ReadFull(c, status); err != nil {
		if refusedByAlert(err) {
			return alertError(c.RemoteAddr().String(), err)
		}
		return fmt.Errorf("cannot read the other member's reply to the connection request: %w", err)
	}
	return preambleStatus(status[0]).err()
}

// serve accepts Raft streams from the mux. It checks each preamble in a separate goroutine, so that
// a slow peer does not block others.
func (t *StreamLayer) serve() {
	for {
		raw, err := t.mux.raft.Accept()
		if err != nil {
			return
		}
		c := t.track(raw)
		if c == nil {
			return
		}
		t.wg.Go(func() {
			if err := t.acceptPreamble(c); err != nil {
				_ = c.Close()
				if missed, ok := t.logLimiter.Allow(); ok && t.isOpen() {
					t.log.Warn("rejected an incoming raft connection", slog.String("from", raw.RemoteAddr().String()),
						slog.String("error", err.Error()), slog.Int("more", missed))
				}
			}
		})
	}
}

// acceptPreamble reads the preamble and replies to it. If the preamble is valid, it queues the
// connection for Accept.
func (t *StreamLayer) acceptPreamble(c *streamConn) error {
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // a failure here also fails the next read
	p, err := readPreamble(c)
	if err != nil && !errors.Is(err, errStreamVersion) {
		return err
	}
	status := statusWrongVersion
	if err == nil {
		status = p.validate(t.self())
	}
	if _, err := c.Write([]byte{byte(status)}); err != nil {
		return fmt.Errorf("cannot reply to the other member's connection request: %w", err)
	}
	if err := status.err(); err != nil {
		return fmt.Errorf("rejected a connection from member %q (cluster %q), which was trying to reach member %q: %w", p.From, p.Cluster, p.To, errors.Unwrap(err))
	}
	_ = c.SetDeadline(time.Time{}) // a failure here also fails the next read
	c.from = p.From
	return t.accepted.offer(c)
}

func (t *StreamLayer) isOpen() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conns != nil
}

// track registers a connection so that Close can close it. If the StreamLayer is already closed,
// track closes the connection and returns nil.
func (t *StreamLayer) track(c net.Conn) *streamConn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conns == nil {
		_ = c.Close()
		return nil
	}
	tracked := &streamConn{Conn: c, stream: t}
	t.conns[tracked] = struct{}{}
	return tracked
}

// A streamConn is a connection that unregisters itself from its StreamLayer when it is closed.
type streamConn struct {
	net.Conn

	stream *StreamLayer
	from   string // ID of the member that dialed; empty for an outgoing connection
}

// Read returns io.EOF if this side has closed the connection. That is routine, and hashicorp/raft
// would log any other error.
func (c *streamConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) {
		return n, io.EOF
	}
	if err != nil && c.from != "" {
		select {
		case c.stream.disconnected <- c.from:
		default: // the channel is full, so disconnects are already pending
		}
	}
	return n, err
}

func (c *streamConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.conns, c)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}

// memberAddr is a [net.Addr] in the format "id@host:port".
type memberAddr string

func (memberAddr) Network() string { return "raft" }

func (a memberAddr) String() string { return string(a) }
