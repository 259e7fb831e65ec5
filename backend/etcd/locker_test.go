package etcd

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// openSession opens a session and fails the test on an error.
func openSession(t *testing.T, s *Store, id string, ttl time.Duration) core.Session {
	t.Helper()
	n, err := s.OpenSession(t.Context(), core.Session{ID: id, Pod: "pod", TTL: ttl, Info: []byte("info")})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func renewSession(t *testing.T, s *Store, n core.Session) core.Session {
	t.Helper()
	n, err := s.RenewSession(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// wantLost fails the test unless a session cannot be renewed.
func wantLost(t *testing.T, s *Store, n core.Session) {
	t.Helper()
	if got, err := s.RenewSession(t.Context(), n); !errors.Is(err, core.ErrSessionLost) {
		t.Errorf("renew session %s: got beat %d and %v, want %v", n.ID, got.Beat, err, core.ErrSessionLost)
	}
}

// listed returns the session with the given ID from the store's listing.
func listed(t *testing.T, s *Store, id string) (n core.Session, ok bool) {
	t.Helper()
	all, err := s.Sessions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(all, func(n core.Session) bool { return n.ID == id })
	if i < 0 {
		return n, false
	}
	return all[i], true
}

// keyOf returns the stored key and value, or nil if the key does not exist.
func keyOf(t *testing.T, c *clientv3.Client, key string) *mvccpb.KeyValue {
	t.Helper()
	r, err := c.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Kvs) == 0 {
		return nil
	}
	return r.Kvs[0]
}

// revokeLease revokes the lease of a key, as an operator could.
func revokeLease(t *testing.T, c *clientv3.Client, key string) {
	t.Helper()
	kv := keyOf(t, c, key)
	if kv == nil || kv.GetLease() == 0 {
		t.Fatalf("%s is on no lease: %v", key, kv)
	}
	if _, err := c.Revoke(t.Context(), clientv3.LeaseID(kv.GetLease())); err != nil {
		t.Fatal(err)
	}
}

// watchSessions counts the session notifications that s delivers from now on. These are changes
// with no key.
func watchSessions(t *testing.T, s, other *Store) *atomic.Int64 {
	t.Helper()
	l := listenTo(t, s)
	awaitChange(t, l, other, "first")
	waitfor.Condition(t, "the session watch is running", func() bool {
		_, err := s.Sessions(t.Context())
		return err == nil && s.leases.watched.hasEndedCache()
	})
	l.hints.Store(0)
	return &l.hints
}

// TestRevokedLease checks that revoking a lease makes its session disappear. The session ends,
// permanently, only when a peer ends it.
func TestRevokedLease(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	owner, peer, raw := open(t, e.URL("")), open(t, e.URL("")), e.Client(t)
	events := watchSessions(t, peer, owner)
	n := openSession(t, owner, "one", time.Hour)
	waitfor.Condition(t, "the opening is told", func() bool { return events.Load() > 0 })
	n = renewSession(t, owner, n)
	if got, ok := listed(t, peer, "one"); !ok || got.Beat != n.Beat || got.Pod != "pod" || got.TTL != n.TTL || string(got.Info) != "info" {
		t.Errorf("a peer sees %+v, %t; want %+v", got, ok, n)
	}

	events.Store(0)
	revokeLease(t, raw, peer.keys.session("one"))
	waitfor.Condition(t, "the loss is told", func() bool { return events.Load() > 0 })
	wantLost(t, owner, n)
	if got, ok := listed(t, peer, "one"); ok {
		t.Errorf("a vanished session is listed: %+v", got)
	}
	for _, heartbeat := range []uint64{n.Beat, n.Beat, 1} {
		if err := peer.EndSession(t.Context(), "one", heartbeat); err != nil {
			t.Errorf("end a vanished session: %v", err)
		}
		if got, ok := listed(t, peer, "one"); !ok || !got.Ended || got.Beat != n.Beat {
			t.Errorf("after its end it is listed as %+v, %t", got, ok)
		}
		wantLost(t, owner, n)
	}
	if _, err := owner.OpenSession(t.Context(), n); !errors.Is(err, core.ErrExists) {
		t.Errorf("open it again: %v", err)
	}
}

// TestExpiredLease checks that without heartbeats the lease expires and the server deletes the
// session.
func TestExpiredLease(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	owner, peer := open(t, e.URL("")), open(t, e.URL(""))
	events := watchSessions(t, peer, owner)
	// Notifications are merged, so the loss has its own only if it follows the notification of the
	// opening.
	var (
		n      core.Session
		before int64
	)
	ttl := time.Second / 2
	waitfor.Condition(t, "a session outlasts the notification of its opening", func() bool {
		ttl *= 2
		events.Store(0)
		n = awaitSession(t, owner, ttl)
		waitfor.Condition(t, "the opening is notified", func() bool { return events.Load() > 0 })
		before = events.Load()
		_, ok := listed(t, peer, n.ID)
		return ok
	})
	waitfor.Condition(t, "the session vanishes", func() bool {
		_, ok := listed(t, peer, n.ID)
		return !ok
	})
	waitfor.Condition(t, "the loss is notified", func() bool { return events.Load() > before })
	wantLost(t, owner, n)
}

// timeLeft returns the remaining TTL of a lease in whole seconds.
func timeLeft(t *testing.T, c *clientv3.Client, id int64) (seconds int64) {
	t.Helper()
	waitfor.Success(t, "the leader reports the TTL of a lease", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
		defer cancel()
		r, err := c.TimeToLive(ctx, clientv3.LeaseID(id))
		if err != nil {
			return err
		}
		if seconds = r.TTL; seconds > 2*r.GrantedTTL {
			return errors.New("the member does not track the expiry of leases yet")
		}
		return nil
	})
	return seconds
}

// wantExtended waits until a lease has aged, calls extend, and then waits until the lease expires
// later than before. It compares bounds of the expiry time, which a stall cannot invalidate.
func wantExtended(t *testing.T, c *clientv3.Client, id int64, by string, extend func()) {
	t.Helper()
	left := time.Duration(timeLeft(t, c, id)) * time.Second
	latest := time.Now().Add(left + time.Second) // the server rounds down
	<-time.After(2500 * time.Millisecond)        // more than the rounding errors of two reads
	extend()
	waitfor.Condition(t, by+" extends the lease", func() bool {
		earliest := time.Now()
		return earliest.Add(time.Duration(timeLeft(t, c, id)) * time.Second).After(latest)
	})
}

// TestRelease_LeaseIsKeptAlive checks that a heartbeat does not renew a new lease, unless
// another client created the lease. A newly elected leader resets the TTL of every lease.
func TestRelease_LeaseIsKeptAlive(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	owner, other, raw := open(t, e.URL("")), open(t, e.URL("")), e.Client(t)
	begin := time.Now()
	n := openSession(t, owner, "one", time.Hour)
	id := keyOf(t, raw, owner.keys.session("one")).GetLease()
	granted := ownLeaseOf(owner, n.ID)
	n = renewSession(t, owner, n)
	if ownLeaseOf(owner, n.ID) != granted {
		t.Error("a new lease is kept alive")
	}
	const lease = leaseTTLs * time.Hour
	if left := time.Duration(timeLeft(t, raw, id)) * time.Second; left > lease+time.Minute || left < lease-time.Since(begin)-time.Second {
		t.Errorf("the lease has %v left", left)
	}
	wantExtended(t, raw, id, "another client", func() { n = renewSession(t, other, n) })
	wantExtended(t, raw, id, "the next leader", func() { e.Members[e.Leader()].Kill() })
	waitfor.Condition(t, "the session is renewed", func() bool {
		got, err := owner.RenewSession(t.Context(), n)
		if errors.Is(err, core.ErrSessionLost) {
			t.Fatalf("after an election: %v", err)
		}
		return err == nil && got.Beat > n.Beat
	})
}

// ownLeaseOf returns the store's state for the lease of a session.
func ownLeaseOf(s *Store, id string) ownLease {
	s.leases.mu.Lock()
	defer s.leases.mu.Unlock()
	return s.leases.own[id]
}

// TestLeaseSeconds checks that for any TTL, the lease lasts longer than the pod trusts its session.
func TestLeaseSeconds(t *testing.T) {
	for ttl, want := range map[time.Duration]int64{
		1: 2, time.Second: 2, 1500 * time.Millisecond: 4, 10 * time.Second: 20, time.Hour: 7200, math.MaxInt64: longestLease,
	} {
		if got := leaseSeconds(ttl); got != want {
			t.Errorf("a TTL of %v: %d s, want %d", ttl, got, want)
		}
	}
}
