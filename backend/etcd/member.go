package etcd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/belfry-io/belfry/core"
)

// A connKind selects one of the connections to a member. Sessions have their own connection, so
// that heartbeats do not queue behind other requests or wait for an HTTP/2 stream.
type connKind int

const (
	recordConn connKind = iota
	sessionConn
	connKinds
)

type connKindKey struct{}

// sessionRequest returns a context whose requests use the connection reserved for sessions.
func sessionRequest(ctx context.Context) context.Context {
	return context.WithValue(ctx, connKindKey{}, sessionConn)
}

// connKindOf returns the connection that requests with the given context use.
func connKindOf(ctx context.Context) connKind {
	kind, _ := ctx.Value(connKindKey{}).(connKind)
	return kind
}

// A member is one etcd endpoint and the connections to it. It is safe for concurrent use.
type member struct {
	addr     string
	settings *Settings
	login    chan struct{}           // held during a login
	missed   [connKinds]atomic.Int32 // consecutive calls whose context ended before the member responded

	mu      sync.Mutex // guards the fields below
	closed  bool
	conns   [connKinds]*clientv3.Client // nil until first use
	token   string                      // auth token; empty before the first login or if no user is configured
	dialErr error                       // error from the last connection attempt; nil if it succeeded
}

func newMember(addr string, settings *Settings) *member {
	return &member{addr: addr, settings: settings, login: make(chan struct{}, 1)}
}

// Connection parameters.
const (
	pingEvery      = 10 * time.Second // gRPC's minimum; pings are sent only while a stream is open
	pingWithin     = 5 * time.Second
	minDialBackoff = 100 * time.Millisecond // reconnect delay after the first failure; doubles up to maxDialBackoff
	maxDialBackoff = time.Second

	minSend   = 8 << 20 // minimum for the client's request size limit, in bytes
	sendExtra = 1 << 20 // margin above the server's limit, so that the server is the one to reject a large request
)

// client returns a connection's etcd client, creating it on first use. The client connects
// automatically.
func (m *member) client(kind connKind) (*clientv3.Client, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, core.ErrClosed
	}
	if m.conns[kind] != nil {
		return m.conns[kind], nil
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{m.addr}, Logger: zap.NewNop(),
		MaxUnaryRetries:   1, // otherwise the library resends a write that the server reports as canceled
		DialKeepAliveTime: pingEvery, DialKeepAliveTimeout: pingWithin,
		MaxCallSendMsgSize: max(minSend, m.settings.MaxRequest+sendExtra),
		DialOptions:        m.options(),
	})
	m.conns[kind] = c
	return c, err
}

// options returns the gRPC dial options. They are applied after the client library's own options
// and override them.
func (m *member) options() []grpc.DialOption {
	o := []grpc.DialOption{
		grpc.WithContextDialer(m.dial),
		grpc.WithChainUnaryInterceptor(m.unary),
		grpc.WithChainStreamInterceptor(m.stream),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: minDialBackoff, Multiplier: 2, Jitter: 0.2, MaxDelay: maxDialBackoff},
			MinConnectTimeout: m.settings.Timeout,
		}),
	}
	if c := m.settings.TLS; c != nil {
		o = append(o, grpc.WithTransportCredentials(&tlsCredentials{credentials.NewTLS(c), m}))
	}
	return o
}

// dial connects to addr and saves the error, because gRPC passes on only the error's text.
func (m *member) dial(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", addr)
	m.setDialError(err)
	return c, err
}

// setDialError records the result of a connection attempt.
func (m *member) setDialError(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dialErr = err
}

// lastDialError returns the error from the last connection attempt, or nil if it succeeded.
func (m *member) lastDialError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dialErr
}

// close closes the connections, which fails all requests in flight.
func (m *member) close() error {
	m.mu.Lock()
	conns := m.conns
	m.closed = true
	m.mu.Unlock()
	var errs []error
	for _, c := range conns {
		if c != nil {
			errs = append(errs, c.Close())
		}
	}
	return errors.Join(errs...)
}

// tlsCredentials wraps gRPC's TLS credentials to record handshake errors on the member.
type tlsCredentials struct {
	credentials.TransportCredentials

	member *member
}

// ClientHandshake implements [credentials.TransportCredentials]. If the settings specify a TLS
// server name, the server's certificate is verified against that name instead of the endpoint's
// host name.
func (h *tlsCredentials) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	authority = cmp.Or(h.member.settings.TLS.ServerName, authority)
	c, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, raw)
	h.member.setDialError(err)
	return c, info, err
}

// Clone implements [credentials.TransportCredentials].
func (h *tlsCredentials) Clone() credentials.TransportCredentials {
	return &tlsCredentials{h.TransportCredentials.Clone(), h.member}
}
