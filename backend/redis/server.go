package redis

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"
)

// A nodePool is a pool of connections to one server process.
//
// Redis clients reconnect silently, even to a restarted or promoted server that has older data. A
// write computed from the previous server's records must not reach such a server. Each new
// connection therefore reads the server's run_id, and is rejected if the run_id differs from the
// pool's.
type nodePool struct {
	client   *goredis.Client
	sessions *goredis.Client // reserved for sessions, so that heartbeats do not wait for a connection
	direct   *directClient   // sends a write whenever it is free
	addr     string
	server   server
	replicas replicaSet
}

// A server identifies the Redis process at the other end of a connection.
type server struct {
	runID string // empty until known; a pool with an empty run_id rejects all connections
	flags bool   // the server supports Redis 7 script flags
}

// unidentified is the placeholder for a server that does not report its run_id. Such a server is
// accepted only with unsafe=run_id.
const unidentified = "unidentified"

// A serverChangedError reports that a new connection reached a different server process than the
// pool expects, or that the pool expects none yet. It wraps no other error, because go-redis unwraps
// errors returned by OnConnect.
type serverChangedError struct{ from, to server }

func (e *serverChangedError) Error() string {
	if e.from.runID == "" {
		return "the connection was still being set up; try again"
	}
	return "connected to a different server process, with run_id " + e.to.runID
}

// An identityError reports that the server's run_id could not be read.
type identityError struct{ reason string }

func (e *identityError) Error() string {
	return "cannot read the server's run_id: " + e.reason +
		"; allow the INFO command and do not rename it, or set unsafe=run_id to accept that server restarts go undetected"
}

// A versionError reports that the server is too old to have the commands that the store needs.
type versionError struct{ version string }

func (e *versionError) Error() string {
	return "redis " + e.version + " is too old; upgrade to 6.2 or newer"
}

// newNodePool returns a connection pool for the server srv at addr. Connections are opened on first
// use.
func (s *Store) newNodePool(addr string, srv server) *nodePool {
	return &nodePool{
		client:   s.newClient(s.settings.nodeOptions(addr), srv),
		sessions: s.newClient(s.settings.reservedOptions(addr, sessionPoolSize), srv),
		direct:   s.newDirectClient(addr, srv),
		addr:     addr,
		server:   srv,
	}
}

// reservedOptions returns the options for a pool of the given size beside the configured pool.
func (s *Settings) reservedOptions(addr string, size int) *goredis.Options {
	o := s.nodeOptions(addr)
	o.PoolSize = size
	o.MinIdleConns = 0
	o.MaxActiveConns = 0
	o.PipelinePoolSize = -1
	return o
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// dialerOf returns the function with which go-redis would connect for the given options.
func dialerOf(o *goredis.Options) dialer {
	if o.Dialer != nil {
		return o.Dialer
	}
	return goredis.NewDialer(o)
}

// sessionPoolSize is the maximum number of connections per server for session requests. It leaves
// room for abandoned requests, which keep their connections until the timeout.
const sessionPoolSize = 8

// clientFor returns the client that must send a request with the given context.
func (n *nodePool) clientFor(ctx context.Context) *goredis.Client {
	if isSessionRequest(ctx) {
		return n.sessions
	}
	return n.client
}

// close closes all connections of the pool.
func (n *nodePool) close() error {
	return errors.Join(n.client.Close(), n.sessions.Close(), n.direct.client.Close())
}

// newClient returns a client that accepts only connections to the server process srv.
func (s *Store) newClient(o *goredis.Options, srv server) *goredis.Client {
	theirs := o.OnConnect
	o.OnConnect = func(ctx context.Context, cn *goredis.Conn) error {
		got, info, err := s.identify(ctx, cn)
		if err != nil {
			return err
		}
		if err := s.checkNewConnection(got, info); err != nil {
			return err
		}
		if got.runID != srv.runID {
			return &serverChangedError{from: srv, to: got}
		}
		if theirs != nil {
			return theirs(ctx, cn)
		}
		return nil
	}
	o.Dialer = subscriptionDialer(o)
	o.Dialer = exposeSocket(o.Dialer)
	client := goredis.NewClient(o)
	if s.settings.Instrument != nil {
		s.settings.Instrument(client)
	}
	return client
}

// checkNewConnection rejects a server that the sentinels still report as primary but that is a
// replica. It also rejects an unsafe eviction policy. The policy is checked once per server
// process, because a restart can change it while the store is open.
func (s *Store) checkNewConnection(srv server, info map[string]string) error {
	if role := info["role"]; s.settings.Sentinel != nil && role != "" && role != "master" {
		return &replicaError{role: role}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checked[srv.runID] {
		return nil
	}
	if p := info["maxmemory_policy"]; mayEvict(p) && !s.settings.accepts("maxmemory-policy") {
		return &policyError{policy: p}
	}
	s.checked[srv.runID] = identifiesProcess(srv.runID) // without a run_id, any connection may reach a new process
	return nil
}

// identify runs INFO on a new connection, and returns the server's identity and all INFO fields.
func (s *Store) identify(ctx context.Context, cn *goredis.Conn) (server, map[string]string, error) {
	text, err := cn.Info(ctx).Result()
	if err != nil && !commandUnavailable(err) {
		return server{}, nil, err
	}
	info := parseInfo(text)
	if info["run_id"] == "" {
		if s.settings.accepts("run_id") {
			return server{runID: unidentified}, info, nil
		}
		reason := "INFO does not include it"
		if err != nil {
			reason = err.Error()
		}
		return server{}, nil, &identityError{reason: reason}
	}
	major, minor, ok := parseVersion(info["redis_version"])
	if !ok || major < 6 || major == 6 && minor < 2 {
		return server{}, nil, &versionError{version: info["redis_version"]}
	}
	return server{runID: info["run_id"], flags: major >= 7}, info, nil
}

// parseInfo parses the "name:value" lines of INFO output.
func parseInfo(text string) map[string]string {
	m := make(map[string]string)
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), ":"); ok && !strings.HasPrefix(k, "#") {
			m[k] = v
		}
	}
	return m
}

func parseVersion(v string) (major, minor int, ok bool) {
	first, rest, _ := strings.Cut(v, ".")
	second, _, _ := strings.Cut(rest, ".")
	major, majorErr := strconv.Atoi(first)
	minor, minorErr := strconv.Atoi(second)
	return major, minor, majorErr == nil && minorErr == nil
}
