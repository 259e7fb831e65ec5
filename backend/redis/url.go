package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// Settings is the configuration for [New]. [ParseURL] builds it from a URL, and [FromClient] builds
// it from a go-redis client.
type Settings struct {
	// Server specifies how to connect and authenticate to Redis. [New] uses a copy of these
	// options, with the following changes:
	//   - Retries are disabled.
	//   - Context deadlines are enforced.
	//   - The dial timeout defaults to 2 seconds.
	//   - The store's own OnConnect hook runs before Server.OnConnect.
	Server *goredis.Options

	// Sentinel configures discovery of the primary through Redis Sentinel. If this field is set,
	// Server.Addr is ignored.
	Sentinel *Sentinel

	// Cluster lists the "host:port" addresses of one or more Redis Cluster nodes. The remaining
	// nodes are discovered. If Cluster is set, the options in Server apply to every node, and
	// Server.Addr is ignored. Leave Cluster empty for a single server.
	Cluster []string

	// Instrument, if set, adds go-redis hooks such as tracing to the store's connection pools. The
	// store calls Instrument before it uses a new pool, which happens several times per server and
	// again after a restart or failover. Instrument must return quickly, and must not send commands
	// or close the client. A hook must not change a command or keep its arguments, because the store
	// reuses their memory. If a hook repeats a write, the store blocks the second attempt.
	Instrument func(*goredis.Client)

	Prefix     string        // prefix of all keys and the channel; may contain letters, digits and :._-/; empty means "belfry"
	Timeout    time.Duration // timeout for one command, from 100 ms to 1 min; 0 means 3 s
	Durability Durability    // persistence that New requires; if empty, an append-only file or a replica is enough
	Confirm    Confirm       // minimum number of replicas that must acknowledge each write; the zero value means none
	Unsafe     []string      // failed checks that New ignores: "maxmemory-policy", "role", "run_id", "appendonly" or "replicas"
}

// Durability is the minimum level of persistence that the Redis server must provide. The level
// determines how many acknowledged writes can be lost if Redis crashes.
type Durability string

// The supported durability levels.
const (
	DurabilityRDB    Durability = "rdb"    // at least snapshots; a crash can lose minutes of writes
	DurabilityAOF    Durability = "aof"    // appendonly yes; with everysec, a crash can lose the last second of writes
	DurabilityAlways Durability = "always" // appendonly yes and appendfsync always; a crash loses nothing
)

// ParseURL parses a Redis URL in one of these formats:
//
//	redis://[user:password@]host[:port][/db][?parameters]
//	redis+sentinel://[user:password@]host[:port],host[:port]...[/db]?master=name[&parameters]
//	redis+cluster://[user:password@]host[:port],host[:port]...[?parameters]
//	unix:///path/to/socket[?parameters]
//
// For TLS, use the scheme "rediss" or "rediss+sentinel", or add "tls=true" to a cluster URL. A
// cluster URL needs only one reachable node.
//
// See docs/operations/redis.md for belfry's parameters. All other parameters, such as "pool_size",
// are passed to go-redis. If a parameter names a file, ParseURL reads that file. The store rereads
// the password file for every new connection.
//
// Errors from ParseURL match [core.ErrInvalid] and never contain the password.
func ParseURL(raw string) (Settings, error) {
	s, err := parseURL(raw)
	if err != nil {
		return Settings{}, fmt.Errorf("redis url: %w", err)
	}
	return s, nil
}

func parseURL(raw string) (Settings, error) {
	kind, one, hosts, err := splitHosts(raw)
	if err != nil {
		return Settings{}, err
	}
	u, err := url.Parse(one)
	scheme, rest, _ := strings.Cut(one, "://")
	onlySocketPath := scheme == "unix" && strings.HasPrefix(rest, "/") // the path may contain "@"
	if err != nil || !onlySocketPath && storeurl.Misplaced(rest) {     // do not return err, which may quote part of the password
		return Settings{}, &core.FieldError{
			Field: "url", Problem: "the URL has a malformed user name, password or address",
			Remedy: "percent-encode special characters in the password (for example, %40 for '@')",
		}
	}
	p, err := storeurl.ParseQuery(u.RawQuery)
	if kind == kindCluster {
		if err != nil {
			return Settings{}, err
		}
		if p.Bool("tls", false) {
			u.Scheme = "rediss"
		}
	}
	s := Settings{
		Prefix: p.Take("prefix"), Durability: Durability(p.Take("durability")), Timeout: p.Duration("timeout", 0), Confirm: parseConfirm(p),
		Unsafe: strings.FieldsFunc(p.Take("unsafe"), func(r rune) bool { return r == ',' }),
	}
	files := p.TLSFiles()
	passwordFile := p.Take("password_file")
	switch kind {
	case kindSentinel:
		s.Sentinel = sentinelOf(p, hosts)
	case kindCluster:
		s.Cluster = hosts
	}
	if p.Err != nil {
		return Settings{}, p.Err
	}
	u.RawQuery = p.Values.Encode()
	if s.Server, err = goredis.ParseURL(u.String()); err != nil {
		if s.Sentinel != nil && s.Sentinel.Password != "" { // the error may quote a part of that password
			err = errors.New("unknown parameter or invalid value; percent-encode special characters in sentinel_password (for example, %26 for '&')")
		}
		return Settings{}, fmt.Errorf("%w: %w", core.ErrInvalid, err)
	}
	if err := checkOptions(s.Server); err != nil {
		return Settings{}, err
	}
	if err := files.Load(s.Server.TLSConfig, "rediss"); err != nil {
		return Settings{}, err
	}
	if passwordFile != "" {
		if err := readPassword(s.Server, passwordFile); err != nil {
			return Settings{}, err
		}
	}
	if c := s.Server.TLSConfig; c != nil && kind != "" {
		c.ServerName = files.Name // if empty, the dialed host name is verified
		if s.Sentinel != nil {
			s.Sentinel.TLS = c
		}
	}
	if err := s.complete(); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// URL scheme suffixes, as in redis+sentinel.
const (
	kindSentinel = "sentinel"
	kindCluster  = "cluster"
)

// splitHosts splits a multi-host URL, which net/url cannot parse. For
// "rediss+sentinel://user@a:1,b:2/0" it returns the kind "sentinel", the single-host URL
// "rediss://user@a:1/0", and the hosts a:1 and b:2. It returns single-server URLs unchanged.
func splitHosts(raw string) (kind, one string, hosts []string, err error) {
	full, rest, ok := strings.Cut(raw, "://")
	scheme, kind, several := strings.Cut(full, "+")
	if !ok || !several {
		return "", raw, nil, nil
	}
	port := "6379"
	switch full {
	case "redis+sentinel", "rediss+sentinel":
		port = sentinelPort
	case "redis+cluster":
	default:
		return "", "", nil, &core.FieldError{Field: "scheme", Problem: fmt.Sprintf("%q is not a supported scheme", full), Remedy: "use redis+sentinel or redis+cluster"}
	}
	one, hosts, err = storeurl.Hosts(rest, "nodes", port)
	return kind, scheme + "://" + one, hosts, err
}

// readPassword configures o to read the password from a file for every new connection, so that the
// password can be rotated without a restart.
func readPassword(o *goredis.Options, file string) error {
	user := o.Username
	if o.Password != "" {
		return &core.FieldError{Field: "password_file", Problem: "both a password and a password file are specified", Remedy: "specify only one of them"}
	}
	read := func() (string, error) {
		password, err := textfile.Secret(file)
		if err != nil {
			return "", fmt.Errorf("password_file: %w", err)
		}
		return password, nil
	}
	if _, err := read(); err != nil {
		return fmt.Errorf("%w: %w", core.ErrInvalid, err)
	}
	o.CredentialsProviderContext = func(context.Context) (string, string, error) {
		password, err := read()
		return user, password, err
	}
	return nil
}

// complete fills in the defaults and validates the settings.
func (s *Settings) complete() error {
	if s.Server == nil {
		return fmt.Errorf("server: %w: missing", core.ErrInvalid)
	}
	if len(s.Cluster) > 0 && s.Server.DB != 0 {
		return &core.FieldError{Field: "db", Problem: fmt.Sprintf("Redis Cluster does not support database %d", s.Server.DB), Remedy: "remove the database number (to keep belfry installations apart, use the \"prefix\" parameter)"}
	}
	s.Prefix = cmp.Or(s.Prefix, "belfry")
	s.Timeout = cmp.Or(s.Timeout, 3*time.Second)
	if !validTimeout(s.Timeout) {
		return fmt.Errorf("%w: timeout %v is out of range; use a value from 100ms to 1m", core.ErrInvalid, s.Timeout)
	}
	switch s.Durability {
	case "", DurabilityRDB, DurabilityAOF, DurabilityAlways:
	default:
		return fmt.Errorf("%w: unknown durability level %q; use \"rdb\", \"aof\" or \"always\"", core.ErrInvalid, s.Durability)
	}
	for _, u := range s.Unsafe {
		if !slices.Contains(refusable(), u) {
			return fmt.Errorf("%w: unknown safety check %q in the \"unsafe\" parameter; valid values are %s", core.ErrInvalid, u, strings.Join(refusable(), ", "))
		}
	}
	if err := s.Confirm.complete(); err != nil {
		return err
	}
	return remote.CheckPrefix(s.Prefix)
}

func (s *Settings) accepts(setting string) bool { return slices.Contains(s.Unsafe, setting) }

// refusable returns the names of the checks that make New fail unless they are listed in
// Settings.Unsafe.
func refusable() []string {
	return []string{"maxmemory-policy", "role", "run_id", "appendonly", "replicas"}
}

// nodeOptions returns the go-redis options for the server at addr.
func (s *Settings) nodeOptions(addr string) *goredis.Options {
	o := s.clientOptions()
	if len(s.Cluster) == 0 {
		return o
	}
	o.Addr = addr
	if host, _, err := net.SplitHostPort(addr); err == nil && o.TLSConfig != nil && o.TLSConfig.ServerName == "" {
		o.TLSConfig = o.TLSConfig.Clone()
		o.TLSConfig.ServerName = host
	}
	return o
}

// addrs returns the addresses that New connects to first.
func (s *Settings) addrs() []string {
	if len(s.Cluster) > 0 {
		return s.Cluster
	}
	return []string{s.Server.Addr}
}
