package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// explainOpenError adds a remedy to an error from opening the store. If the server was reached and
// retrying would not help, the result wraps [core.ErrRefused]. Transient errors from a server that
// is starting or failing over are not marked as refusals.
func (s *Settings) explainOpenError(ctx context.Context, err error) error {
	if connectionClosed(err) && s.Server.TLSConfig == nil {
		if said := s.greeting(ctx); said != "" {
			err = fmt.Errorf("%w: %w", err, greetingError(said))
		}
	}
	if remedy := remote.TLSRemedy(err, "redis"); remedy != "" {
		return fmt.Errorf("%w: %w; %s", core.ErrRefused, err, remedy)
	}
	var answer goredis.Error
	switch {
	case errors.As(err, &answer):
		return explainOpenReply(err, answer.Error())
	case s.Server.TLSConfig != nil && connectionClosed(err):
		return fmt.Errorf("%w: the server closed the connection; if it requires a client certificate, set \"tls_cert=FILE\" and \"tls_key=FILE\"; "+
			"if this port does not support TLS, use redis://", err)
	case connectionClosed(err):
		return fmt.Errorf("%w: the server closed the connection; if it requires TLS, use rediss://", err)
	case unreachable(err) && s.Server.TLSConfig != nil:
		return fmt.Errorf("%w; if the server does not use TLS on this port, use redis://", err)
	case unreachable(err), strings.HasPrefix(err.Error(), "role: "): // a replica may still be promoted
		return err
	case strings.Contains(err.Error(), "redis: can't parse"), strings.Contains(err.Error(), "redis: invalid reply"):
		return fmt.Errorf("%w: the server is not Redis (%w); check the host and the port", core.ErrRefused, err)
	}
	return fmt.Errorf("%w: %w", core.ErrRefused, err)
}

// A greetingError is an error reply that a server sent just before closing a new connection.
type greetingError string

func (e greetingError) Error() string { return string(e) }

// RedisError implements [goredis.Error], so that a greetingError is handled like any other error
// reply from Redis.
func (greetingError) RedisError() {}

// greeting connects without sending anything and returns the error that the server sends
// unprompted, or "". A server at its connection limit sends such an error. A client that writes
// first can miss it, because the connection is reset.
func (s *Settings) greeting(ctx context.Context) string {
	o := s.nodeOptions(s.addrs()[0])
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := dialerOf(o)(ctx, cmp.Or(o.Network, "tcp"), o.Addr)
	if err != nil {
		return ""
	}
	defer c.Close()
	if err := c.SetReadDeadline(time.Now().Add(probeTimeout / 4)); err != nil {
		return ""
	}
	line := make([]byte, 256)
	n, _ := c.Read(line)
	said, _, _ := strings.Cut(string(line[:n]), "\r\n")
	if said, refusal := strings.CutPrefix(said, "-"); refusal {
		return said
	}
	return ""
}

// connectionClosed reports whether the server closed the connection without a reply.
func connectionClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// unreachable reports whether err means that the server could not be reached, so that a later
// attempt may succeed.
func unreachable(err error) bool {
	var network net.Error
	var errno syscall.Errno
	var moved *serverChangedError
	return errors.As(err, &network) || errors.As(err, &errno) || errors.As(err, &moved) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, goredis.ErrPoolTimeout) || errors.Is(err, goredis.ErrPoolExhausted) || errors.Is(err, core.ErrClosed)
}

const noSentinel = "the server is a Redis data node, not a sentinel; use the sentinel port (usually 26379), or use redis:// without master="

// explainOpenReply wraps a server's error reply in [core.ErrRefused] and adds a remedy if one is
// known. It returns transient errors unchanged.
func explainOpenReply(err error, text string) error {
	if _, passes := transientAdvice(err); passes {
		return err
	}
	for _, known := range []struct{ begins, remedy string }{
		{"WRONGPASS", "check the user and the password in the URL, and percent-encode special characters (for example, %40 for '@')"},
		{"NOAUTH", "add the user and the password to the URL: redis://user:password@host"},
		{"ERR invalid password", "check the password in the URL"},
		{"ERR AUTH", "the server has no password; remove the password from the URL, or set requirepass on the server"},
		{"NOPERM", aclRemedy},
		{"DENIED", "the server accepts only local connections; set a password on the server, or set protected-mode no"},
		{"MOVED", "the server is a Redis Cluster node, but the URL is for a single server; use redis+cluster://"},
		{"READONLY", "the server is a replica; use the address of its primary"},
		{"ERR DB index", "the database number in the URL does not exist on the server"},
		{"ERR unknown command 'sentinel'", noSentinel},
		{"ERR unknown command `sentinel`", noSentinel}, // before Redis 7
		{"ERR unknown command", "the server lacks a required command; use Redis 6.2 or newer"},
	} {
		if strings.HasPrefix(text, known.begins) {
			return fmt.Errorf("%w: %w; %s", core.ErrRefused, err, known.remedy)
		}
	}
	return fmt.Errorf("%w: %w", core.ErrRefused, err)
}
