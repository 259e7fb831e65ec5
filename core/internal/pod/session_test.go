package pod_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// sessionRecord waits for a session's heartbeat and returns the session's record.
func sessionRecord(t *testing.T, s core.Store, key string) core.Record {
	t.Helper()
	get := func() core.Record {
		recs, err := s.Get(t.Context(), core.GetQuery{Keys: []string{key}})
		if err != nil {
			t.Fatal(err)
		}
		return recs[0]
	}
	before := get()
	for range 5000 {
		clustertest.AdvanceTime(time.Millisecond)
		if now := get(); now.Version != before.Version {
			return now
		}
	}
	t.Fatalf("%s has no heartbeat", key)
	return core.Record{}
}

// revoke deletes a session and announces the change, as a server does when a lease is lost.
func revoke(t *testing.T, s core.Store, key string) {
	t.Helper()
	op := core.Op{Old: sessionRecord(t, s, key), Delete: true, Announce: true}
	a, err := s.Apply(t.Context(), []core.Op{op})
	if err != nil || a.Results[0].Err != nil {
		t.Fatalf("revoke %s: %v, %+v", key, err, a.Results)
	}
}

// onlySession returns the key of the store's only session.
func onlySession(t *testing.T, s core.Store) string {
	t.Helper()
	recs, err := s.List(t.Context(), core.ListQuery{Prefix: core.SessionPrefix, Limit: 2})
	if err != nil || len(recs) != 1 {
		t.Fatalf("sessions: %+v, %v", recs, err)
	}
	return recs[0].Key
}

// A session is revoked just after a heartbeat. Its pod must learn of that from the change
// notification, without waiting for the next heartbeat.
func TestRevokedSessionIsLearnedAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var cancelled atomic.Pointer[time.Time]
		p := c.Start(core.Options{}, func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			now := time.Now()
			if cancelled.CompareAndSwap(nil, &now) && !errors.Is(context.Cause(ctx), core.ErrSessionLost) {
				t.Errorf("the context ended with %v", context.Cause(ctx))
			}
			return context.Cause(ctx)
		})
		c.Put(core.Job{ID: "endless", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second)), Disconnect: core.DisconnectStop})
		clustertest.AdvanceTime(4 * time.Second)
		if len(c.Ran("endless")) != 1 {
			t.Fatal("the handler does not run")
		}
		revoke(t, c.Store, onlySession(t, c.Store))
		revoked := time.Now()
		clustertest.AdvanceTime(time.Second)
		at := cancelled.Load()
		if at == nil {
			t.Fatal("the handler was not cancelled")
		}
		if took := at.Sub(revoked); took > 50*time.Millisecond {
			t.Errorf("the handler was cancelled %v after the revocation", took)
		}
		if !c.Saw(core.EventSession, func(e core.Event) bool { return errors.Is(e.Err, core.ErrSessionLost) }) {
			t.Error("the loss was not reported")
		}
		p.Stop()
		c.Running.Wait()
	})
}

// A session that disappears may have been renewed until that moment, so its pod may trust it for
// another TTL. A peer that missed those heartbeats must wait a full TTL from when it notices the
// disappearance. It must record no outcome for the session's runs before then.
func TestMissingSessionExpiresAfterFullTTL(t *testing.T) {
	for name, outage := range map[string]time.Duration{"just after a heartbeat": 0, "after unseen heartbeats": 15 * time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { vanish(t, outage) })
		})
	}
}

// vanish deletes a peer's session right after a heartbeat, following a period in which the sessions
// could not be read.
func vanish(t *testing.T, outage time.Duration) {
	const ttl = 5 * time.Second
	c := clustertest.New(t)
	var blind atomic.Bool
	judge := connect(c, refuse(faultstore.Sessions, &blind))
	s, err := core.New(judge, &core.Options{Name: "judge", SessionTTL: ttl, OnEvent: c.Note})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	c.Running.Go(func() { _ = s.Run(ctx) })

	peer, err := c.Store.OpenSession(t.Context(), core.Session{ID: "peer", Pod: "peer", TTL: ttl})
	if err != nil {
		t.Fatal(err)
	}
	heartbeating, still := context.WithCancel(t.Context())
	c.Running.Go(func() {
		for heartbeating.Err() == nil {
			clustertest.AdvanceTime(time.Second)
			renewed, err := c.Store.RenewSession(t.Context(), peer)
			if err != nil && !errors.Is(err, core.ErrSessionLost) {
				t.Error(err)
			}
			peer = renewed
		}
	})
	clustertest.AdvanceTime(3*time.Second + time.Millisecond) // just after a heartbeat
	blind.Store(outage > 0)
	clustertest.AdvanceTime(outage)
	still()
	revoke(t, c.Store, core.SessionPrefix+"peer")
	gone := time.Now()
	blind.Store(false)
	declaredDead := func() bool {
		return c.Saw(core.EventPod, func(e core.Event) bool { return e.Session == "peer" })
	}
	for !declaredDead() && time.Since(gone) < 3*ttl {
		clustertest.AdvanceTime(10 * time.Millisecond)
	}
	if took := time.Since(gone); took < ttl || took > ttl+3*time.Second {
		t.Errorf("the session was taken for dead %v after it had vanished, and its TTL is %v", took, ttl)
	}
	stop()
	c.Running.Wait()
}

// A session can be used as soon as its EventSession is emitted.
func TestSessionIsUsableOnceReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		// The first request for the store's time fails, and the later ones are slow.
		var asked atomic.Bool
		isProbe := func(call *faultstore.Call) bool { return !faultstore.HasOps(call) }
		store := connect(c,
			faultstore.Rule{Methods: faultstore.Apply, If: func(call *faultstore.Call) bool { return isProbe(call) && !asked.Swap(true) }, Refuse: errUnreachable},
			faultstore.Rule{Methods: faultstore.Apply, If: isProbe, Delay: 300 * time.Millisecond})
		s, err := core.New(store, &core.Options{OnEvent: c.Note})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		c.Running.Go(func() { _ = s.Run(ctx) })
		for s.Session() == "" {
			clustertest.AdvanceTime(10 * time.Millisecond)
		}
		if _, err := s.TryLock(t.Context(), "x"); err != nil {
			t.Errorf("lock under the reported session: %v", err)
		}
		stop()
		c.Running.Wait()
	})
}

// The event listener and the event loop run concurrently, so the test starts many pods.
func TestSessionIsUsableInItsEvent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		for i := range 50 {
			ctx, stop := context.WithCancel(t.Context())
			var s *core.Scheduler
			s, err := core.New(c.Store.Connect(), &core.Options{Drain: -1, OnEvent: func(ev core.Event) {
				if ev.Kind != core.EventSession || ctx.Err() != nil {
					return
				}
				if _, err := s.TryLock(ctx, strconv.Itoa(i)); err != nil {
					t.Errorf("lock in the event of session %d: %v", i, err)
				}
				stop()
			}})
			c.Must(err)
			c.Must(s.Run(ctx))
		}
	})
}

// A pod whose machine is suspended between a claim and the fire time must not start the handler under
// the expired session. A suspension advances the wall clock, but not the monotonic clock or the timers.
func TestRunDoesNotStartUnderAnExpiredSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var suspended atomic.Int64
		wall := func() time.Time { return time.Now().Add(time.Duration(suspended.Load())) }
		fire := time.Now().Add(5 * time.Second)
		time.Sleep(300 * time.Millisecond) // the fire time then lies between two heartbeats
		c.Start(core.Options{Name: "pod", Now: wall}, nil)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(fire), Claim: core.ClaimAhead})

		time.Sleep(time.Until(fire) - time.Microsecond)
		if !c.Saw(core.EventClaimed, nil) {
			t.Fatal("the run was not claimed before its fire time")
		}
		sessions, err := c.Store.Sessions(t.Context())
		c.Must(err)
		expired := sessions[0].ID
		suspended.Store(int64(time.Minute))
		time.Sleep(time.Minute)

		runs := c.Ran("job")
		if len(runs) != 1 {
			t.Fatalf("the job ran %d times, want 1", len(runs))
		}
		if runs[0].Session == expired {
			t.Errorf("the handler started under the expired session %s", expired)
		}
	})
}
