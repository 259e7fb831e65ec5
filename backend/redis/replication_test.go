package redis

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// awaitInSync writes until the store waits for count replicas of every node.
func awaitInSync(t *testing.T, s *Store, count int) {
	t.Helper()
	waitfor.Condition(t, fmt.Sprint(count, " replicas are in sync"), func() bool {
		for _, key := range keyPerShard() {
			r := get(t, s, "probe/"+key)
			r.Stripe = shardOf(r.Key)
			apply(t, s, update(r, time.Time{}, "probe"))
		}
		for _, n := range s.current().nodes {
			if got, _ := n.replicas.required(time.Now()); got != count {
				return false
			}
		}
		return true
	})
}

// In a planned failover, the old primary accepts writes for a while after a replica was promoted. Its
// other replica still acknowledges them. A client that has just connected never saw the promoted one.
func TestReplacedPrimaryAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	primary := proctest.StartRedis(t, "--repl-diskless-sync-delay", "0")
	promoted := proctest.StartReplica(t, primary.Addr)
	proctest.StartReplica(t, primary.Addr)
	running := open(t, primary.URL(""))
	awaitInSync(t, running, 2)
	apply(t, running, create("before", epochDay, "kept"))
	promoted.Command("REPLICAOF NO ONE")

	for i, s := range []*Store{running, open(t, primary.URL("")), open(t, primary.URL("confirm=replicas:1"))} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		got, err := s.Apply(ctx, []core.Op{create(fmt.Sprint("after", i), epochDay, "lost")})
		cancel()
		if err == nil && !errors.Is(got.Results[0].Err, core.ErrUncertain) {
			t.Errorf("client %d got the result %v for a write that the new primary lacks", i, got.Results[0].Err)
		}
	}
	if r := get(t, open(t, promoted.URL("")), "before"); string(r.State) != "kept" {
		t.Errorf("the new primary has %q", r.State)
	}
}

func TestFailedReplicaOnlyDelaysWrites(t *testing.T) {
	t.Parallel()
	primary, replica, _ := lagging(t)
	s := open(t, primary.URL(""))
	awaitInSync(t, s, 1)
	replica.Pause()

	session, err := s.OpenSession(t.Context(), core.Session{ID: "pod", TTL: time.Minute})
	if err == nil {
		_, err = s.RenewSession(t.Context(), session)
	}
	if count, _ := s.current().nodes[0].replicas.required(time.Now()); err != nil || count != 1 {
		t.Fatalf("a heartbeat returned %v, and waited until %d replicas were in sync", err, count)
	}
	began := time.Now()
	apply(t, s, create("a", epochDay, "one"))
	timing.Report(t, "delay of a write after a replica has frozen", time.Since(began), replicaGrace+time.Second)
	if count, _ := open(t, primary.URL("")).current().nodes[0].replicas.required(time.Now()); count != 0 {
		t.Errorf("a new client waits for %d replicas", count)
	}
	replica.Resume()
	awaitInSync(t, s, 1)
}

// Work continues if the permission is missing when the first replica connects.
func TestWaitDeniedAtRunTime(t *testing.T) {
	t.Parallel()
	primary := proctest.StartRedis(t, "--repl-diskless-sync-delay", "0")
	if err := raw(t, primary).ACLSetUser(t.Context(), "pod", aclRule("belfry")...).Err(); err != nil {
		t.Fatal(err)
	}
	s := open(t, "redis://pod:secret@"+primary.Addr)
	proctest.StartReplica(t, primary.Addr)
	awaitInSync(t, open(t, primary.URL("")), 1)
	s.current().nodes[0].replicas.reviewed(0, 0, time.Time{})
	apply(t, s, create("a", epochDay, "one"))
	if f, reported := findingFor(check(t, s), "replicas"); !reported || !f.Severe {
		t.Errorf("the finding is %+v", f)
	}
}
