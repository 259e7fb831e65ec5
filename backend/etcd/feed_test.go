package etcd

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A listener collects the changes from a running Watch.
type listener struct {
	cancel context.CancelFunc
	done   chan error
	hints  atomic.Int64 // number of session notifications

	mu   sync.Mutex
	told map[string]core.Change // latest change for each key
}

func listenTo(t *testing.T, s *Store) *listener {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	l := &listener{cancel: cancel, done: make(chan error, 1), told: make(map[string]core.Change)}
	go func() {
		l.done <- s.Watch(ctx, func(c core.Change) {
			if c.Key == "" {
				l.hints.Add(1)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.told[c.Key] = c
		})
	}()
	t.Cleanup(l.stop)
	return l
}

func (l *listener) stop() {
	l.cancel()
	<-l.done
	l.done <- nil
}

func (l *listener) of(key string) (core.Change, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, ok := l.told[key]
	return c, ok
}

// awaitChange announces changes until the listener receives one. Changes from before the watch
// started are not delivered.
func awaitChange(t *testing.T, l *listener, writer *Store, prefix string) {
	t.Helper()
	n := 0
	waitfor.Condition(t, "a change is told: "+prefix, func() bool {
		op := creations(fmt.Sprint(prefix, n), 1, 1)
		op[0].Announce = true
		n++
		a, err := writer.Apply(t.Context(), op)
		if err != nil || a.Results[0].Err != nil {
			return false // the server may be down
		}
		for i := range n {
			if c, ok := l.of(fmt.Sprintf("%s%d-0000", prefix, i)); ok {
				return c.Version > 0 && c.Queue == "q" && c.Due.Equal(op[0].New.Due)
			}
		}
		return false
	})
}

// TestWatchSurvivesRestart checks that a watch continues after a server restart and after a restore
// from backup.
func TestWatchSurvivesRestart(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, writer := open(t, e.URL("")), open(t, e.URL(""))
	l := listenTo(t, s)
	awaitChange(t, l, writer, "first")
	e.Kill()
	e.Start()
	awaitChange(t, l, writer, "restarted")

	saved := e.Snapshot()
	for i := range 20 {
		apply(t, writer, creations(fmt.Sprint("lost", i), 1, 1))
	}
	e.Restore(saved)
	awaitReconnect(t, writer)
	if _, err := writer.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitChange(t, l, writer, "restored")
}

// TestWatchMissesCompacted disconnects the watcher while other clients announce changes and compact
// them.
func TestWatchMissesCompacted(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	p := proctest.StartProxy(t, e.Members[0].Addr)
	s, writer := open(t, "etcd://"+p.Addr), open(t, e.URL(""))
	l := listenTo(t, s)
	awaitChange(t, l, writer, "first")
	p.Set(proctest.Cut, proctest.Cut)
	p.Break()
	ops := creations("missed", 20, 1)
	for i := range ops {
		ops[i].Announce = true
	}
	apply(t, writer, ops)
	apply(t, writer, creations("later", 1, 1))
	if _, err := e.Client(t).Compact(t.Context(), revisionOf(t, writer)); err != nil {
		t.Fatal(err)
	}
	p.Set(proctest.Pass, proctest.Pass)
	awaitChange(t, l, writer, "compacted")
	if c, ok := l.of("missed-0003"); ok {
		t.Errorf("a change that was compacted was told: %+v", c)
	}
}

// TestRelease_WatchMovesOn freezes the member of a store that only watches, and then kills the next member.
func TestRelease_WatchMovesOn(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s, writer := awaitOpen(t, e.URL("timeout=1s")), awaitOpen(t, e.URL("timeout=1s"))
	l := listenTo(t, s)
	awaitChange(t, l, writer, "first")
	m := using(t, s, e)
	m.Pause()
	awaitChange(t, l, writer, "frozen")
	m.Resume()
	m = using(t, s, e)
	m.Kill()
	awaitChange(t, l, writer, "killed")
}

// TestWatchBehind blocks the watcher's callback. The watcher must later receive some of the
// buffered changes, and then new changes.
func TestWatchBehind(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, writer := open(t, e.URL("")), open(t, e.URL(""))
	l := listenTo(t, s)
	awaitChange(t, l, writer, "first")
	// A change that reaches the client only after the callback has resumed is not dropped. On a busy
	// machine, that can be true of most changes in a round.
	round := 0
	waitfor.Success(t, "a blocked watcher misses changes", func() error {
		round++
		func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			clear(l.told)
			for i := range 3 {
				ops := creations(fmt.Sprint("many", round, "-", i), core.MaxBatch, 1)
				for k := range ops {
					ops[k].Announce = true
				}
				apply(t, writer, ops)
			}
		}()
		awaitChange(t, l, writer, fmt.Sprint("last", round, "-"))
		l.mu.Lock()
		defer l.mu.Unlock()
		if n := len(l.told); n > 2*backlog {
			return fmt.Errorf("it received %d of 3,000 changes", n)
		}
		return nil
	})
}

func TestWatchReportsGaps(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	p := proctest.StartProxy(t, e.Members[0].Addr)
	s, writer := open(t, "etcd://"+p.Addr), open(t, e.URL(""))
	storetest.WatchGap(t, s, func() {
		p.Set(proctest.Cut, proctest.Cut)
		p.Break()
		for i := range 3 {
			apply(t, writer, creations(fmt.Sprint("missed", i), 1, 1))
		}
		if _, err := e.Client(t).Compact(t.Context(), revisionOf(t, writer)); err != nil {
			t.Fatal(err)
		}
		p.Set(proctest.Pass, proctest.Pass)
	})
}

func TestTopics(t *testing.T) {
	t.Parallel()
	storetest.Topics(t, open(t, etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL("")))
}

func TestHeartbeatsAreWatchedOnlyWhileSessionsAreListed(t *testing.T) {
	t.Parallel()
	s := open(t, etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL(""))
	storetest.WatchTopics(storetype.WithTopics(t.Context(), 0), t, s)
	session, err := s.OpenSession(t.Context(), core.Session{ID: "a", TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	renew := func() {
		if session, err = s.RenewSession(t.Context(), session); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		waitfor.Condition(t, "a watched heartbeat", func() bool {
			all, err := s.Sessions(t.Context())
			renew()
			return err == nil && !all[0].Heard.IsZero() && s.leases.watched.hasEndedCache()
		})
		waitfor.Condition(t, "the end of the watch", func() bool {
			renew()
			return !s.leases.watched.hasEndedCache()
		})
	}
}
