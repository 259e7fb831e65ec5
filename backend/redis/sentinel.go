package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
)

// Sentinel specifies the Redis sentinels that monitor a primary, and how to authenticate to them.
type Sentinel struct {
	Master    string   // name of the primary in the sentinels' configuration
	Addresses []string // host:port of each sentinel
	Username  string   // user on the sentinels, not on the primary
	Password  string
	TLS       *tls.Config // TLS configuration for the sentinels; nil disables TLS

	// dial connects to the sentinels and the primary. If dial is nil, the go-redis default is used.
	dial func(ctx context.Context, network, addr string) (net.Conn, error)

	dialled  atomic.Pointer[string] // address of the most recently dialed primary
	replaced atomic.Pointer[string] // address of the primary that the last failover replaced

	mu    sync.Mutex
	votes []string // primary most recently reported by each sentinel
}

const sentinelPort = "26379"

func sentinelOf(p *storeurl.Parameters, hosts []string) *Sentinel {
	s := &Sentinel{Addresses: hosts, Master: p.Take("master"), Username: p.Take("sentinel_username"), Password: p.Take("sentinel_password")}
	if s.Master == "" {
		p.Fail("master", "is missing", "add ?master=NAME, where NAME is the primary's name in the sentinels' configuration")
	}
	return s
}

// clone returns a copy of the configuration without its failover state, so that stores do not share
// that state.
func (s *Sentinel) clone() *Sentinel {
	if s == nil {
		return nil
	}
	return &Sentinel{Master: s.Master, Addresses: s.Addresses, Username: s.Username, Password: s.Password, TLS: s.TLS, dial: s.dial}
}

// dialer returns a dial function that gets the primary's address from the sentinels for every new
// connection. A change of primary is detected through the run_id, like any other change of server.
func (s *Sentinel) dialer(o *goredis.Options) func(ctx context.Context, network, addr string) (net.Conn, error) {
	direct := s.dial
	if direct == nil {
		direct = goredis.NewDialer(&goredis.Options{DialTimeout: o.DialTimeout, TLSConfig: o.TLSConfig})
	}
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		addr, err := s.primary(ctx, o)
		if err != nil {
			return nil, err
		}
		s.dialled.Store(&addr)
		return direct(ctx, "tcp", addr)
	}
}

// primary queries all sentinels concurrently and returns the first address received, so an
// unresponsive sentinel causes no delay. The address of a primary that is known to have been
// replaced is used only if no sentinel reports a different address.
func (s *Sentinel) primary(ctx context.Context, o *goredis.Options) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		addr string
		err  error
	}
	answers := make(chan answer, len(s.Addresses))
	for _, sentinel := range s.Addresses {
		go func() {
			c := s.client(sentinel, o)
			stop := context.AfterFunc(ctx, func() { _ = c.Close() }) // go-redis ignores ctx during a read
			addr, err := s.ask(ctx, c)
			if stop() {
				_ = c.Close() // the client is used for this one query
			}
			if err != nil {
				err = fmt.Errorf("sentinel %s: %w", sentinel, err)
			}
			answers <- answer{addr, err}
		}()
	}
	var errs []error
	late := ""
	for range s.Addresses {
		switch a := <-answers; {
		case a.err != nil:
			errs = append(errs, a.err)
		case s.wasReplaced(a.addr):
			late = a.addr
		default:
			return a.addr, nil
		}
	}
	if late != "" {
		return late, nil
	}
	return "", fmt.Errorf("no sentinel returned the address of %q: %w", s.Master, errors.Join(errs...))
}

// client returns a client for one sentinel. The client connects on first use.
func (s *Sentinel) client(sentinel string, o *goredis.Options) *goredis.SentinelClient {
	options := &goredis.Options{
		Addr: sentinel, Dialer: s.dial, Username: s.Username, Password: s.Password, TLSConfig: s.TLS, Protocol: 2, DisableIdentity: true,
		DialTimeout: o.DialTimeout, DialerRetries: 1, ReadTimeout: o.DialTimeout, WriteTimeout: o.DialTimeout,
		MaxRetries: -1, PoolSize: 1, ContextTimeoutEnabled: true,
	}
	options.Dialer = subscriptionDialer(options)
	return goredis.NewSentinelClient(options)
}

func (s *Sentinel) ask(ctx context.Context, c *goredis.SentinelClient) (string, error) {
	addr, err := c.GetMasterAddrByName(ctx, s.Master).Result()
	switch {
	case errors.Is(err, goredis.Nil):
		return "", fmt.Errorf("this sentinel does not monitor a primary named %q", s.Master)
	case err != nil:
		return "", err
	case len(addr) != 2:
		return "", fmt.Errorf("unexpected reply %.100v", addr)
	}
	return net.JoinHostPort(addr[0], addr[1]), nil
}

// A replicaError reports that the sentinels returned the address of a server that is not currently
// the primary.
type replicaError struct{ role string }

func (e *replicaError) Error() string {
	return "the server returned by the sentinels is a " + e.role + "; a failover is in progress"
}
