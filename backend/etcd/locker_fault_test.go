package etcd

import (
	"errors"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestSessionWithoutAnswer drops the responses to applied session writes. Every call except
// OpenSession must be safe to repeat.
func TestSessionWithoutAnswer(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	p := proctest.StartProxy(t, e.Members[0].Addr)
	s, raw := open(t, "etcd://"+p.Addr), e.Client(t)
	listed(t, s, "one") // opens the session connection while its handshake still gets a response
	// unanswered breaks the connection once the server has applied the call.
	unanswered := func(what string, applied func() bool, call func() error) {
		t.Helper()
		p.Set(proctest.Pass, proctest.Lose)
		done := make(chan error, 1)
		go func() { done <- call() }()
		waitfor.Condition(t, "the server applies "+what, applied)
		p.Break()
		if err := waitfor.Value(t, what+" returns", done); !errors.Is(err, core.ErrUncertain) {
			t.Errorf("%s without an answer: %v, want %v", what, err, core.ErrUncertain)
		}
		p.Set(proctest.Pass, proctest.Pass)
		p.Break()
		waitfor.Condition(t, "the server answers again", func() bool {
			_, err := s.Sessions(t.Context())
			return err == nil
		})
	}
	granted := func() bool {
		r, err := raw.Leases(t.Context())
		return err == nil && len(r.Leases) > 0
	}
	unanswered("open", granted, func() error {
		_, err := s.OpenSession(t.Context(), core.Session{ID: "lost", Pod: "pod", TTL: time.Hour})
		return err
	})
	n := openSession(t, s, "one", time.Hour)
	var carried uint64
	renewed := func() bool {
		carried = uint64(keyOf(t, raw, s.keys.session("one")).GetModRevision())
		return carried > n.Beat
	}
	unanswered("renew", renewed, func() error {
		_, err := s.RenewSession(t.Context(), n)
		return err
	})
	if again := renewSession(t, s, n); again.Beat <= carried {
		t.Errorf("renewed again it has beat %d; the beat without an answer was %d", again.Beat, carried)
	} else {
		n = again
	}
	was, err := s.readSession(sessionRequest(t.Context()), "one")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.endedLease(sessionRequest(t.Context())); err != nil {
		t.Fatal(err)
	}
	ended := func() bool { return keyOf(t, raw, s.keys.ended("one")) != nil }
	unanswered("end", ended, func() error {
		_, _, err := s.tryEndSession(sessionRequest(t.Context()), "one", n.Beat, was)
		return err
	})
	if err := s.EndSession(t.Context(), "one", n.Beat); err != nil {
		t.Errorf("end again: %v", err)
	}
	if got, ok := listed(t, s, "one"); !ok || !got.Ended || got.Beat != n.Beat {
		t.Errorf("it is listed as %+v, %t", got, ok)
	}
	wantLost(t, s, n)
}

// TestKeepAliveIsNotWaitedFor leaves a keep-alive without a response. A later heartbeat must retry
// on another member before the lease expires, even if the store's timeout is long.
func TestKeepAliveIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	p := proctest.StartProxy(t, e.Members[0].Addr)
	s := open(t, "etcd://"+p.Addr)
	setTimeout(s, time.Hour)
	n := openSession(t, s, "one", time.Hour)
	n.TTL = time.Second // sets the timeout of the keep-alive
	s.leases.recordKeepAlive(n.ID, time.Now().Add(-time.Hour))
	p.Set(proctest.Lose, proctest.Pass)
	s.keepLease(t.Context(), n, 1)
	waitfor.Condition(t, "the lease can be kept alive again", func() bool { return s.leases.startKeepAlive(n.ID, 0) })
}

// TestKeepAliveTimeout checks that a keep-alive times out when the next one is due, which leaves time
// for a retry before the lease expires.
func TestKeepAliveTimeout(t *testing.T) {
	t.Parallel()
	server := startFake(t, "3.6.0")
	s := open(t, "etcd://"+server.addr)
	setTimeout(s, 24*time.Hour)
	n := core.Session{ID: "one", TTL: time.Hour}
	s.leases.recordKeepAlive(n.ID, time.Now().Add(-n.TTL))
	if err := s.keepLease(t.Context(), n, 1); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the keep-alive arrives", func() bool { return server.keepAliveTimeout.Load() != 0 })
	const want = 40 * time.Minute // a third of a lease that lasts for two TTLs
	if got := time.Duration(server.keepAliveTimeout.Load()); got > want+time.Second || got < want-waitfor.Limit {
		t.Errorf("the keep-alive has a timeout of %v, want %v", got, want)
	}
}

// TestEndedForADay checks that sessions that end within an hour share one lease, and that a revoked
// lease is replaced.
func TestEndedForADay(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, raw := open(t, e.URL("")), e.Client(t)
	end := func(id string) (n core.Session, lease int64) {
		t.Helper()
		n = openSession(t, s, id, time.Hour)
		if err := s.EndSession(t.Context(), id, n.Beat); err != nil {
			t.Fatal(err)
		}
		if kv := keyOf(t, raw, s.keys.session(id)); kv != nil {
			t.Errorf("an ended session has the key %s", kv.GetKey())
		}
		return n, keyOf(t, raw, s.keys.ended(id)).GetLease()
	}
	one, first := end("one")
	_, second := end("two")
	if first != second {
		t.Errorf("two sessions that ended one after the other are on the leases %x and %x", first, second)
	}
	if remaining := timeLeft(t, raw, first); remaining < int64(endedRetention/time.Second) || remaining > int64((endedRetention+endedLeaseReuse)/time.Second) {
		t.Errorf("an ended session is kept for %d s", remaining)
	}
	if _, err := raw.Revoke(t.Context(), clientv3.LeaseID(first)); err != nil {
		t.Fatal(err)
	}
	if got, ok := listed(t, s, "one"); ok {
		t.Errorf("without its lease an ended session is listed: %+v", got)
	}
	wantLost(t, s, one) // the session stays ended after its ended key is gone
	if _, third := end("three"); third == first || third == 0 {
		t.Errorf("after the lease was revoked a session ended on %x", third)
	}
	s.leases.mu.Lock()
	s.leases.granted = s.leases.granted.Add(-endedLeaseReuse)
	s.leases.mu.Unlock()
	_, third := end("four")
	if _, fourth := end("five"); fourth != third {
		t.Errorf("within an hour sessions ended on %x and %x", third, fourth)
	}
	if kv := keyOf(t, raw, s.keys.ended("three")); kv == nil || kv.GetLease() == third {
		t.Errorf("an hour later sessions end on the same lease: %v", kv)
	}
}

// TestRelease_Heard checks the recorded arrival times of heartbeats, before and after the observer's member
// is frozen.
func TestRelease_Heard(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	url := e.URL("timeout=" + failoverTimeout.String())
	owner, peer := awaitOpen(t, url), awaitOpen(t, url)
	n := awaitSession(t, owner, time.Hour)
	hears := func(when string) {
		t.Helper()
		waitfor.Condition(t, when+" a heartbeat is observed", func() bool {
			before := time.Now()
			next, err := owner.RenewSession(t.Context(), n)
			if err != nil {
				return false
			}
			n = next
			all, err := peer.Sessions(t.Context())
			i := slices.IndexFunc(all, func(o core.Session) bool { return o.ID == n.ID })
			if err != nil || i < 0 || all[i].Heard.IsZero() || all[i].Beat > n.Beat { // a renewal that timed out may be applied late
				return false
			}
			if got := all[i]; got.Beat != n.Beat || got.Heard.Before(before) || got.Heard.After(time.Now()) {
				t.Errorf("%s beat %d was heard of at %v; beat %d was made after %v", when, got.Beat, got.Heard, n.Beat, before)
			}
			return true
		})
	}
	hears("at first")
	m := using(t, peer, e)
	m.Pause()
	hears("beside a frozen member")
	m.Resume()
	m.Kill()
	m.Start()
	hears("after a restart")
	next := using(t, peer, e)
	next.Kill()
	hears("beside a dead member")
}

// TestManySessions lists more than one page of open sessions and of ended sessions.
func TestManySessions(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, raw := open(t, e.URL("")), e.Client(t)
	const open, ended = 2*sessionPage + 1, sessionPage
	for i := 0; i < open; i += 100 {
		var puts []clientv3.Op
		for j := i; j < min(i+100, open); j++ {
			puts = append(puts, clientv3.OpPut(s.keys.session("open"+digits(uint64(j), 10, 5)), "{}\n"))
			if j < ended {
				puts = append(puts, clientv3.OpPut(s.keys.ended("ended"+digits(uint64(j), 10, 5)), "{}\n"))
			}
		}
		for len(puts) > 0 {
			some := min(len(puts), 100)
			if _, err := raw.Txn(t.Context()).Then(puts[:some]...).Commit(); err != nil {
				t.Fatal(err)
			}
			puts = puts[some:]
		}
	}
	all, err := s.Sessions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seen, over := map[string]bool{}, 0
	for _, n := range all {
		seen[n.ID] = true
		if n.Ended {
			over++
		}
	}
	if len(all) != open+ended || len(seen) != len(all) || over != ended {
		t.Errorf("%d sessions, %d of them different, %d ended; want %d, %d ended", len(all), len(seen), over, open+ended, ended)
	}
}

// TestNoSession lists sessions when a session key has a malformed value.
func TestNoSession(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, raw := open(t, e.URL("")), e.Client(t)
	for _, value := range []string{"", "{}", "no JSON\n", `{"ttl":"soon"}` + "\n"} {
		if _, err := raw.Put(t.Context(), s.keys.session("one"), value); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Sessions(t.Context()); !errors.Is(err, core.ErrFormat) {
			t.Errorf("sessions with the value %q: %v, want %v", value, err, core.ErrFormat)
		}
	}
}

// TestEndedCache checks that the cache of ended sessions reflects every change in the store by the
// next listing.
func TestEndedCache(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	owner, peer, raw := open(t, e.URL("")), open(t, e.URL("")), e.Client(t)
	end := func(id string) {
		t.Helper()
		if err := owner.EndSession(t.Context(), id, 1); err != nil { // the store treats an unknown session as one that has disappeared
			t.Fatal(err)
		}
	}
	lists := func(want ...string) bool {
		all, err := peer.Sessions(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range all {
			if n.Ended && n.Beat == 1 {
				got = append(got, n.ID)
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}
	known := func() {
		t.Helper()
		waitfor.Condition(t, "the ended sessions are known", func() bool {
			if _, err := peer.Sessions(t.Context()); err != nil {
				return false // the server is down
			}
			return peer.leases.watched.hasEndedCache()
		})
	}
	for i, step := range []struct {
		do   func()
		want []string
	}{
		{func() { end("a") }, []string{"a"}},
		{func() { end("b") }, []string{"a", "b"}},
		{func() { revokeKey(t, raw, peer.keys.ended("a")) }, []string{"b"}},
		{func() { end("c"); end("d"); end("e") }, []string{"b", "c", "d", "e"}},
		{func() { e.Kill(); e.Start() }, []string{"b", "c", "d", "e"}},
		{func() { end("f") }, []string{"b", "c", "d", "e", "f"}},
	} {
		known()
		step.do()
		if i != 4 && !lists(step.want...) {
			t.Errorf("after step %d other sessions than %v are listed", i, step.want)
		}
		known()
		if !lists(step.want...) {
			t.Errorf("after step %d, when the ended ones were known, others than %v are listed", i, step.want)
		}
	}
	known()
	end("g")
	revokeKey(t, raw, peer.keys.ended("b")) // the count stays the same, so only the watch reveals the change
	waitfor.Condition(t, "the watch has told", func() bool { return lists("c", "d", "e", "f", "g") })
}

// revokeKey deletes a key, as the expiry of its lease would.
func revokeKey(t *testing.T, c *clientv3.Client, key string) {
	t.Helper()
	if _, err := c.Delete(t.Context(), key); err != nil {
		t.Fatal(err)
	}
}
