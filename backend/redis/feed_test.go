package redis

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestWatchDeliversAnnouncedChanges(t *testing.T) {
	r := proctest.StartRedis(t)
	s := open(t, r.URL(""))
	ch := watch(t, open(t, r.URL("")))
	loud := create("a", epochDay, "one")
	loud.Announce = true
	a := apply(t, s, create("quiet", epochDay, ""), loud)
	want := core.Change{Key: "a", Version: a.Results[1].Version, Queue: "default", Due: epochDay}
	if got := next(t, ch); got != want {
		t.Errorf("heard %+v, want %+v", got, want)
	}
	gone := core.Op{Old: get(t, s, "a"), Delete: true, Announce: true}
	apply(t, s, gone)
	if got := next(t, ch); got.Key != "a" || got.Version != 0 {
		t.Errorf("heard %+v", got)
	}
	if _, err := s.OpenSession(t.Context(), core.Session{ID: "s1", TTL: time.Second}); err != nil {
		t.Fatal(err)
	}
	if got := next(t, ch); got != (core.Change{}) {
		t.Errorf("heard %+v of a session", got)
	}
}

// next returns the next change that listening did not publish.
func next(t *testing.T, ch <-chan core.Change) core.Change {
	t.Helper()
	for {
		if c := waitfor.Value(t, "a change is delivered", ch); !strings.HasPrefix(c.Key, ringPrefix) {
			return c
		}
	}
}

func TestWatchReconnects(t *testing.T) {
	r, next := proctest.StartRedis(t), proctest.StartRedis(t)
	p := proctest.StartProxy(t, r.Addr)
	s := open(t, "redis://"+p.Addr)
	ch := watch(t, s)
	p.Break()
	listening(t, open(t, r.URL("")), ch)
	// Point the same address at a different server.
	p.Retarget(next.Addr)
	listening(t, open(t, next.URL("")), ch)
	if got := s.current().name; got == "" {
		t.Error("the server is not known")
	}
}

// TestWatchEndsDuringHandshake ends a subscription whose new connection is waiting for a frozen server.
func TestWatchEndsDuringHandshake(t *testing.T) {
	r := proctest.StartRedis(t)
	var waiting atomic.Bool
	s := openWithDeadlines(t, r.URL(""), func(addr string, deadline time.Time) time.Time {
		waiting.Store(true)
		return withoutTimeout(addr, deadline)
	})
	r.Pause()
	defer r.Resume()
	waiting.Store(false)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		_, err := s.listen(ctx, s.current().nodes[0], func(core.Change) {})
		done <- err
	}()
	waitfor.Condition(t, "the handshake has started", waiting.Load)
	cancel()
	if err := waitfor.Value(t, "the subscription ends", done); err == nil {
		t.Error("a subscription to a frozen server succeeded")
	}
}

func TestWatchReportsGaps(t *testing.T) {
	p := proctest.StartProxy(t, proctest.StartRedis(t).Addr)
	storetest.WatchGap(t, open(t, "redis://"+p.Addr), p.Break)
}

func TestTopics(t *testing.T) {
	storetest.Topics(t, open(t, "redis://"+proctest.StartRedis(t).Addr))
}

func TestRelease_ClusterTopics(t *testing.T) {
	storetest.Topics(t, open(t, proctest.StartCluster(t).URL("")))
}

// An ACL rule may allow only the main channel.
func TestTopicsWithoutTheirChannels(t *testing.T) {
	r := proctest.StartRedis(t)
	if err := raw(t, r).ACLSetUser(t.Context(), "pod", append(aclRule("belfry"), "resetchannels", "&belfry:{meta}:feed")...).Err(); err != nil {
		t.Fatal(err)
	}
	limited := open(t, "redis://pod:secret@"+r.Addr)
	w := storetest.WatchTopics(t.Context(), t, limited)
	w.Await(t, limited, 0, 1)
	w.Await(t, open(t, "redis://"+r.Addr), 2, 3, 4, 5, 6, 7)

	// Once a topic has a subscriber, its messages no longer reach the main channel.
	if err := raw(t, r).ACLSetUser(t.Context(), "pod", "&belfry:{meta}:feed*").Err(); err != nil {
		t.Fatal(err)
	}
	storetest.WatchTopics(t.Context(), t, limited).Await(t, limited, 1, 2, 3)
	w.Await(t, limited, 4, 5, 6, 7, 8, 9)
}
