package redis

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// lagging starts a primary and a replica that replicates through a proxy, so that the test can cut
// the link. Suspending the replica would not work, because it would still receive the data in the
// kernel's buffers when it resumed.
func lagging(t *testing.T) (primary, replica *proctest.Redis, link *proctest.Proxy) {
	t.Helper()
	primary = proctest.StartRedis(t, "--repl-diskless-sync-delay", "0")
	link = proctest.StartProxy(t, primary.Addr)
	return primary, proctest.StartReplica(t, link.Addr), link
}

// urlWithoutWait returns the URL for a user of the servers who may not run WAIT.
func urlWithoutWait(t *testing.T, primary *proctest.Redis, others ...*proctest.Redis) string {
	t.Helper()
	for _, server := range append(others, primary) {
		if got := server.Command("ACL SETUSER hasty on >secret ~* &* +@all -wait"); !strings.HasPrefix(got, "+OK") {
			t.Fatalf("ACL SETUSER: %q", got)
		}
	}
	return "redis://hasty:secret@" + primary.Addr + "?unsafe=replicas"
}

// failOver kills the primary and promotes the replica.
func failOver(t *testing.T, primary, replica *proctest.Redis) {
	t.Helper()
	primary.Kill()
	if got := replica.Command("REPLICAOF NO ONE"); !strings.HasPrefix(got, "+OK") {
		t.Fatalf("REPLICAOF NO ONE: %q", got)
	}
}

// TestRelease_FailoverLosesUnconfirmedClaims shows that without WAIT, a failover loses
// unreplicated claims and they can be granted again. It is the control for TestConfirmedClaimsOutliveFailover.
func TestRelease_FailoverLosesUnconfirmedClaims(t *testing.T) {
	t.Parallel()
	primary, replica, link := lagging(t)
	s := open(t, urlWithoutWait(t, primary))
	apply(t, s, create("a", epochDay, "due"))
	rec := get(t, s, "a")
	waitForReplica(t, primary)
	link.Set(proctest.Lose, proctest.Lose)
	apply(t, s, update(rec, epochDay.Add(time.Second), "claimed by one"))
	failOver(t, primary, replica)

	again := open(t, replica.URL(""))
	rec = get(t, again, "a")
	if string(rec.State) != "due" {
		t.Fatalf("the promoted replica has %q: it was not behind", rec.State)
	}
	apply(t, again, update(rec, epochDay.Add(time.Second), "claimed by another"))
}

func TestConfirmedClaimsOutliveFailover(t *testing.T) {
	t.Parallel()
	primary, replica, link := lagging(t)
	s := open(t, primary.URL("confirm=replicas:1/10s"))
	apply(t, s, create("a", epochDay, "due"), create("b", epochDay, "due"))
	hasty := open(t, primary.URL("confirm=replicas:1/200ms")) // for writes that cannot be confirmed
	a, b := get(t, s, "a"), get(t, s, "b")
	apply(t, s, update(a, epochDay.Add(time.Second), "claimed")) // confirmed

	link.Set(proctest.Lose, proctest.Lose)
	claim := update(b, epochDay.Add(time.Second), "claimed by one")
	unconfirmed(t, hasty, claim)
	// The primary has the write, so repeating it causes a conflict. The conflict is also
	// unconfirmed.
	unconfirmed(t, hasty, claim)
	failOver(t, primary, replica)

	after := open(t, replica.URL(""))
	if r := get(t, after, "a"); string(r.State) != "claimed" {
		t.Errorf("a confirmed claim was lost: %q", r.State)
	}
	r := get(t, after, "b")
	if string(r.State) != "due" {
		t.Fatalf("the promoted replica has %q: it was not behind", r.State)
	}
	apply(t, after, update(r, epochDay.Add(time.Second), "claimed by another")) // the only claim that is granted
}

// Clients see the commit number of an unconfirmed write in several ways. A failover that loses this
// write is a rollback only for a client that does not wait for the replicas.
func TestLossOfUnconfirmedWritesIsNoRollback(t *testing.T) {
	t.Parallel()
	primary, replica, link := lagging(t)
	var address atomic.Pointer[string]
	address.Store(&primary.Addr)
	connect := func(query string) *Store { return openFollowing(t, primary.URL(query), &address) }

	const confirm = "confirm=replicas:1/10s"
	probed, outdated := connect(confirm), connect(confirm)
	if _, err := probed.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	apply(t, probed, create("a", epochDay, "confirmed"))
	link.Set(proctest.Lose, proctest.Lose)
	unconfirmed(t, connect("confirm=replicas:1/10ms"), create("b", epochDay, "unconfirmed"))

	apply(t, probed)
	if _, err := outdated.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) {
		t.Fatalf("the first call after an adoption: %v", err)
	}
	hasty := openFollowing(t, urlWithoutWait(t, primary, replica), &address)
	apply(t, hasty, create("c", epochDay, "never confirmed"))
	cases := []struct {
		name  string
		store *Store
		want  error
	}{
		{"sent an empty batch", probed, nil},
		{"learned of an adoption", outdated, nil},
		{"connected", connect(confirm), nil},
		{"connected without confirm", connect(""), nil},
		{"wrote without WAIT", hasty, core.ErrEpoch},
	}
	failOver(t, primary, replica)
	address.Store(&replica.Addr)
	for _, tc := range cases {
		if err := epochVerdict(t, tc.store); !errors.Is(err, tc.want) {
			t.Errorf("a client that %s during the stall got %v, want %v", tc.name, err, tc.want)
		}
	}
}

// One replica confirms a write, and the other one is promoted.
func TestLossOfConfirmedWritesIsARollback(t *testing.T) {
	t.Parallel()
	primary, stale, link := lagging(t)
	current := proctest.StartReplica(t, primary.Addr)
	apply(t, open(t, primary.URL("confirm=replicas:2/10s")), create("a", epochDay, "on both replicas"))
	var address atomic.Pointer[string]
	address.Store(&primary.Addr)
	s := openFollowing(t, primary.URL("confirm=replicas:1/10s&unsafe=replicas"), &address)

	link.Set(proctest.Lose, proctest.Lose)
	apply(t, s, create("b", epochDay, "on one replica"))
	apply(t, s)
	failOver(t, primary, stale)
	current.Follow(stale.Addr)
	address.Store(&stale.Addr)
	if err := epochVerdict(t, s); err == nil || !strings.Contains(err.Error(), "gone back") {
		t.Errorf("got %v, want a rollback", err)
	}
}

// A client must not rely on an epoch that a failover can undo.
func TestNewEpochsNeedConfirmation(t *testing.T) {
	t.Parallel()
	primary, replica, link := lagging(t)
	patient := open(t, primary.URL("confirm=replicas:1/10s"))
	confirmed, err := patient.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	waitForReplica(t, primary)
	link.Set(proctest.Lose, proctest.Lose)

	const hasty = "confirm=replicas:1/10ms"
	var address atomic.Pointer[string]
	address.Store(&primary.Addr)
	s := openFollowing(t, primary.URL(hasty), &address)
	var want *unconfirmedError
	if _, err := s.Adopt(t.Context()); !errors.As(err, &want) {
		t.Errorf("an adoption that no replica has received returned %v", err)
	}
	for _, client := range []string{"creates", "finds"} {
		opened, err := tryOpen(t.Context(), primary.URL(hasty+"&prefix=new"))
		if err == nil {
			_ = opened.Close()
		}
		if !errors.As(err, &want) {
			t.Errorf("a client that %s an unconfirmed first epoch got %v", client, err)
		}
	}

	failOver(t, primary, replica)
	address.Store(&replica.Addr)
	if err := epochVerdict(t, s); err != nil || s.epoch() != confirmed {
		t.Errorf("after the failover: epoch %s and error %v, want epoch %s", s.epoch(), err, confirmed)
	}
}

func TestRelease_ClusterConfirmsEpochsOnEveryNode(t *testing.T) {
	t.Parallel()
	c := proctest.StartReplicatedCluster(t)
	if _, err := open(t, c.URL("confirm=replicas:1/10s")).Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	hasty := open(t, c.URL("confirm=replicas:1/200ms"))
	c.Replicas[1].Kill()
	var want *unconfirmedError
	if _, err := hasty.Adopt(t.Context()); !errors.As(err, &want) {
		t.Errorf("an adoption without one node's replica returned %v", err)
	}
}

// openFollowing opens a store whose new connections go to the current value of address.
func openFollowing(t *testing.T, url string, address *atomic.Pointer[string]) *Store {
	t.Helper()
	settings, err := ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	settings.Server.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, *address.Load())
	}
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// epochVerdict waits until the server accepts or rejects the client's epoch.
func epochVerdict(t *testing.T, s *Store) (err error) {
	t.Helper()
	waitfor.Condition(t, "the server responds", func() bool {
		_, err = s.Apply(t.Context(), nil)
		return err == nil || errors.Is(err, core.ErrEpoch)
	})
	return err
}

// TestUnconfirmedClaimIsSettled checks that resending an uncertain write gives a definite result
// once replication has recovered.
func TestUnconfirmedClaimIsSettled(t *testing.T) {
	t.Parallel()
	primary, _, link := lagging(t)
	apply(t, open(t, primary.URL("confirm=replicas:1/10s")), create("a", epochDay, "due"))
	s := open(t, primary.URL("confirm=replicas:1/200ms"))
	rec := get(t, s, "a")
	link.Set(proctest.Lose, proctest.Lose)
	claim := update(rec, epochDay.Add(time.Second), "claimed")
	unconfirmed(t, s, claim)
	link.Set(proctest.Pass, proctest.Pass)
	link.Break()
	waitfor.Condition(t, "the claim is settled", func() bool {
		got, err := s.Apply(t.Context(), []core.Op{claim})
		if err != nil {
			t.Fatal(err)
		}
		res := got.Results[0]
		if errors.Is(res.Err, core.ErrUncertain) {
			return false
		}
		if !errors.Is(res.Err, core.ErrConflict) || string(res.Current.State) != "claimed" {
			t.Fatalf("settled as %+v", res)
		}
		return true
	})
}

func unconfirmed(t *testing.T, s *Store, op core.Op) {
	t.Helper()
	got, err := s.Apply(t.Context(), []core.Op{op})
	if err != nil {
		t.Fatal(err)
	}
	if err := got.Results[0].Err; !errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "confirmed by 0 of 1 replicas") {
		t.Errorf("a write that no replica has received returned %v, want an uncertain result", err)
	}
}

// waitForReplica waits until the replica has caught up with the primary.
func waitForReplica(t *testing.T, primary *proctest.Redis) {
	t.Helper()
	waitfor.Condition(t, "the replica is in step", func() bool {
		info := primary.Command("INFO replication")
		_, rest, _ := strings.Cut(info, "master_repl_offset:")
		offset, _, _ := strings.Cut(rest, "\r")
		return strings.Contains(info, "offset="+offset+",")
	})
}

func TestConfirmIsRefusedWithoutReplicas(t *testing.T) {
	r := proctest.StartRedis(t)
	_, err := tryOpen(t.Context(), r.URL("confirm=replicas:2"))
	if err == nil || !strings.Contains(err.Error(), "replicas:2\", but the number of connected replicas is only 0") {
		t.Errorf("open: %v", err)
	}
	open(t, r.URL("confirm=replicas:2&unsafe=replicas"))
	for _, v := range []string{"1", "replicas:0", "replicas:x", "replicas:1/", "replicas:1/1m", "replicas:1/1ms", "replicas:101"} {
		if _, err := ParseURL("redis://localhost?confirm=" + v); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "confirm") {
			t.Errorf("confirm=%s: %v", v, err)
		}
	}
}
