package redis

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// longTimeout is the longest timeout that the store accepts.
const longTimeout = time.Minute

// tryOpen is like Open, but the timeouts default to longTimeout, so that a stalled machine does not
// make a call fail.
func tryOpen(ctx context.Context, url string) (*Store, error) {
	return Open(ctx, withLongTimeouts(url))
}

// withLongTimeouts adds the timeout parameters that url does not have.
func withLongTimeouts(url string) string {
	base, query, _ := strings.Cut(url, "?")
	for _, name := range []string{"timeout", "dial_timeout"} {
		if !strings.Contains("&"+query, "&"+name+"=") {
			query += "&" + name + "=" + longTimeout.String()
		}
	}
	return base + "?" + strings.TrimPrefix(query, "&")
}

// parse returns the settings that tryOpen would use.
func parse(t *testing.T, url string) Settings {
	t.Helper()
	settings, err := ParseURL(withLongTimeouts(url))
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

// A deadlineConn lets a test replace the deadline for each reply. The client sets that deadline after
// it has sent the request.
type deadlineConn struct {
	*net.TCPConn

	replace func(time.Time) time.Time
}

func (c deadlineConn) SetReadDeadline(deadline time.Time) error {
	if !deadline.IsZero() {
		deadline = c.replace(deadline)
	}
	return c.TCPConn.SetReadDeadline(deadline)
}

// deadlineDialer returns a dialer whose connections pass their server's address and each read
// deadline to replace.
func deadlineDialer(replace func(addr string, deadline time.Time) time.Time) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return deadlineConn{c.(*net.TCPConn), func(d time.Time) time.Time { return replace(addr, d) }}, nil
	}
}

// openWithDeadlines opens a store whose read deadlines pass through replace.
func openWithDeadlines(t *testing.T, url string, replace func(addr string, deadline time.Time) time.Time) *Store {
	t.Helper()
	settings := parse(t, url)
	settings.Server.Dialer = deadlineDialer(replace)
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// withoutTimeout removes a deadline that stems from longTimeout, and keeps the earlier deadline of a
// context. A call that only the timeout would end then hangs.
func withoutTimeout(_ string, deadline time.Time) time.Time {
	if time.Until(deadline) > longTimeout/2 {
		return time.Time{}
	}
	return deadline
}

// A shortTimeout makes the replies of one server time out quickly, but only while a test expects no
// reply. All other calls keep longTimeout.
type shortTimeout struct{ addr atomic.Pointer[string] }

func (s *shortTimeout) enable(addr string) { s.addr.Store(&addr) }
func (s *shortTimeout) disable()           { s.addr.Store(nil) }

// replace is the argument for openWithDeadlines.
func (s *shortTimeout) replace(addr string, deadline time.Time) time.Time {
	if silent := s.addr.Load(); silent != nil && *silent == addr {
		return time.Now().Add(100 * time.Millisecond)
	}
	return deadline
}
