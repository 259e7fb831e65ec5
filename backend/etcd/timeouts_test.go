package etcd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// longTimeout is the URL parameter for the longest timeout that the store accepts.
const longTimeout = "timeout=1m"

// failoverTimeout is the store's timeout in tests where it must give up on a silent member. A call
// to a working member may also exceed it, so those tests repeat their calls.
const failoverTimeout = 2 * time.Second

// tryOpen is like Open, but the timeout defaults to longTimeout, so that a stalled machine does not
// make a call fail.
func tryOpen(ctx context.Context, url string) (*Store, error) {
	switch {
	case strings.Contains(url, "timeout="):
	case strings.Contains(url, "?"):
		url += "&" + longTimeout
	default:
		url += "?" + longTimeout
	}
	return Open(ctx, url)
}

// setTimeout changes the store's timeout, even to a value that Open would reject. The store must
// have no session and no watch, because their goroutines read the timeout.
func setTimeout(s *Store, d time.Duration) { s.settings.Timeout = d }

// withGrowingTimeout calls try with twice the timeout each time, until it returns nil. It is for a
// timeout that must expire at a certain point, such as after a request was sent. On a busy machine a
// short timeout may expire before that point. A store that never behaves as expected fails the test.
func withGrowingTimeout(t *testing.T, description string, try func(timeout time.Duration) error) {
	t.Helper()
	timeout := 75 * time.Millisecond
	waitfor.Success(t, description, func() error {
		timeout *= 2
		return try(timeout)
	})
}

// awaitOpen is like open, for a URL or a server with a short timeout that Open may exceed.
func awaitOpen(t *testing.T, url string) (s *Store) {
	t.Helper()
	waitfor.Success(t, "the store opens", func() (err error) {
		s, err = tryOpen(t.Context(), url)
		return err
	})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// awaitSession is like openSession, for a store or a TTL so short that the call may exceed it.
func awaitSession(t *testing.T, s *Store, ttl time.Duration) (n core.Session) {
	t.Helper()
	waitfor.Success(t, "a session opens", func() (err error) {
		n, err = s.OpenSession(t.Context(), core.Session{ID: fmt.Sprint("s", time.Now().UnixNano()), Pod: "pod", TTL: ttl})
		return err
	})
	return n
}

// awaitPut writes the key "k" in a cluster that may be electing a leader.
func awaitPut(t *testing.T, s *Store, value string) {
	t.Helper()
	waitfor.Success(t, "a write succeeds", func() error { return put(t.Context(), s, "k", value) })
}

// awaitReconnect waits until the stores have reconnected to a restarted server. Its reads bypass
// the detection of rollbacks.
func awaitReconnect(t *testing.T, stores ...*Store) {
	t.Helper()
	for _, s := range stores {
		waitfor.Success(t, "the store reconnects", func() error {
			_, err := get(t.Context(), s, "k")
			return err
		})
	}
}
