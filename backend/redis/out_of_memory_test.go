package redis

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// config changes a setting of a running server.
func config(t testing.TB, r *proctest.Redis, name, value string) {
	t.Helper()
	if err := raw(t, r).ConfigSet(t.Context(), name, value).Err(); err != nil {
		t.Fatal(err)
	}
}

// TestFullServer checks that a store at maxmemory can still be opened, read and paused, and that
// existing jobs keep running. Writes that add data must be rejected entirely, with an error that
// includes the remedy.
func TestFullServer(t *testing.T) {
	t.Parallel()
	for _, plain := range []bool{false, true} { // with Redis 7 script flags, and without them as on 6.2
		t.Run(fmt.Sprintf("plain=%v", plain), func(t *testing.T) {
			t.Parallel()
			r := proctest.StartRedis(t)
			url := r.URL("")
			opened := func() *Store {
				s := open(t, url)
				if plain {
					s.scripts.flagged = [numPurposes]script{s.scripts.plain, s.scripts.plain, s.scripts.plain}
				}
				return s
			}
			s := opened()
			apply(t, s, create("a", epochDay, "one"), create("b", epochDay, "one"), create("d", epochDay, "one"))
			before := dump(t, r, s)
			config(t, r, "maxmemory", "1")
			defer config(t, r, "maxmemory", "0")

			s = opened()
			grow, loud := update(get(t, s, "a"), epochDay.Add(time.Second), "two"), update(get(t, s, "d"), epochDay, "two")
			grow.New.Spec = make([]byte, table.SmallSpec+1)
			loud.History = []core.Entry{{Time: epochDay, Data: make([]byte, table.SmallEntry+1)}}
			if _, err := s.Apply(t.Context(), []core.Op{grow, loud}); !errors.Is(err, core.ErrFull) || errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "has reached maxmemory: delete unused jobs") {
				t.Errorf("what grows: %v", err)
			}
			if after := dump(t, r, s); after != before {
				t.Errorf("the store has changed:\n%s\nwas\n%s", after, before)
			}

			quiet := update(get(t, s, "d"), epochDay, "three")
			quiet.History = []core.Entry{{Time: epochDay, Data: []byte("exit status 1"), Incident: true}}
			a, err := s.Apply(t.Context(), []core.Op{grow, quiet, {Old: get(t, s, "b"), Delete: true}, create("session", time.Time{}, "new")})
			if err != nil {
				t.Fatal(err)
			}
			for i, refused := range []bool{true, false, false, false} {
				if err := a.Results[i].Err; (err != nil) != refused || errors.Is(err, core.ErrUncertain) {
					t.Errorf("op %d: %v", i, err)
				}
			}
			if f, reported := findingFor(check(t, s), "maxmemory"); !reported || !f.Severe || !strings.Contains(f.Problem, "the server is full") {
				t.Errorf("finding is %+v", f)
			}
			if entries, err := s.Log(t.Context(), core.LogQuery{Limit: 9}); err != nil || len(entries) != 1 {
				t.Errorf("incidents are %+v, %v", entries, err)
			}
			config(t, r, "maxmemory", "0")
			apply(t, s, grow)
			if rec := get(t, s, "d"); string(rec.State) != "three" {
				t.Errorf("record is %+v", rec)
			}
		})
	}
}

// TestInitOnFullServer checks that a new store can be initialized on a server that is at maxmemory.
func TestInitOnFullServer(t *testing.T) {
	t.Parallel()
	s := open(t, proctest.StartRedis(t, "--maxmemory", "1").URL(""))
	if a := apply(t, s); a.Epoch == "" || a.Now.IsZero() || a.Server == "" {
		t.Errorf("answer is %+v", a)
	}
}

// TestServerRejectsWrites checks that a server that temporarily rejects writes can be opened and
// read, and that write errors explain the cause.
func TestServerRejectsWrites(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	apply(t, open(t, r.URL("")), create("a", epochDay, "one"))
	config(t, r, "min-replicas-to-write", "1")
	s := open(t, r.URL(""))
	if _, err := s.Apply(t.Context(), []core.Op{update(get(t, s, "a"), epochDay, "two")}); err == nil ||
		errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "lower that") {
		t.Errorf("without replicas: %v", err)
	}
	// Opening a new store needs a write, so it fails with an error that can be retried.
	if _, err := tryOpen(t.Context(), r.URL("prefix=new")); err == nil || errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "NOREPLICAS") {
		t.Errorf("a new store without replicas: %v", err)
	}
}

// TestNothingExpires checks that volatile eviction policies are safe, because no key has an expiry.
func TestNothingExpires(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--maxmemory-policy", "volatile-lru")
	s := open(t, r.URL(""))
	op := create("a", epochDay, "one")
	op.New.Spec, op.Announce = []byte("spec"), true
	op.History = []core.Entry{{Time: epochDay, Data: []byte("exit 1"), Incident: true}}
	apply(t, s, op, create("b", epochDay, "one"))
	apply(t, s, core.Op{Old: get(t, s, "b"), Delete: true})
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, reported := findingFor(check(t, s), "maxmemory-policy"); reported {
		t.Error("volatile-lru is told of")
	}
	c := raw(t, r)
	keys := c.Keys(t.Context(), "*").Val()
	for _, k := range keys {
		if ttl := c.TTL(t.Context(), k).Val(); ttl != -1 {
			t.Errorf("%s expires in %v", k, ttl)
		}
	}
	if len(keys) != 9 {
		t.Errorf("keys are %q", keys)
	}
}

// TestPolicyOfARestartedServer checks that an unsafe eviction policy is detected when a restart
// undoes a CONFIG SET.
func TestPolicyOfARestartedServer(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--maxmemory-policy", "allkeys-lru", "--appendonly", "yes")
	config(t, r, "maxmemory-policy", "noeviction")
	s := open(t, r.URL(""))
	apply(t, s, create("a", epochDay, "one"))
	r.Stop()
	r.Start()
	if _, err := s.Apply(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "maxmemory-policy noeviction in redis.conf") {
		t.Errorf("a server that evicts: %v", err)
	}
	config(t, r, "maxmemory-policy", "noeviction")
	apply(t, s)
}

// TestUnavailableCommands simulates hosted servers, which rename commands or reject them with
// custom errors.
func TestUnavailableCommands(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--rename-command", "CONFIG", "", "--appendonly", "yes")
	s := open(t, r.URL("durability=aof"))
	if f, reported := findingFor(check(t, s), "CONFIG GET"); !reported || f.Severe {
		t.Errorf("finding is %+v", f)
	}
	r = proctest.StartRedis(t, "--rename-command", "INFO", "TELL")
	if _, err := tryOpen(t.Context(), r.URL("")); !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "unsafe=run_id") {
		t.Errorf("without INFO: %v", err)
	}
	apply(t, open(t, r.URL("unsafe=run_id")), create("a", epochDay, "one"))
}

// TestTooManyClients checks the error from a server that has reached maxclients.
func TestTooManyClients(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	holder := raw(t, r)
	if err := holder.ConfigSet(t.Context(), "maxclients", "1").Err(); err != nil {
		t.Fatal(err)
	}
	explained := 0
	waitfor.Condition(t, "five clients get the remedy", func() bool {
		begin := time.Now()
		_, err := tryOpen(t.Context(), r.URL(""))
		switch {
		case err == nil || errors.Is(err, core.ErrRefused):
			t.Fatalf("one client too many: %v", err)
		case strings.Contains(err.Error(), "CONFIG SET maxclients"):
			explained++
		case time.Since(begin) < probeTimeout/4: // the store waits only that long for the server's explanation
			t.Fatalf("one client too many, without the remedy: %v", err)
		}
		return explained == 5
	})
}
