package redis

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_SentinelFailover kills the primary while the store is in use. The store must find the
// promoted replica automatically, and must not send it writes that were computed from the old
// primary's records.
func TestRelease_SentinelFailover(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 2)
	store := open(t, s.URL(""))
	heard := watch(t, store)
	before := apply(t, store, create("a", epochDay, "one"))
	rec := get(t, store, "a")
	stale := update(rec, epochDay, "from the former primary")
	stale.Server = before.Server
	waitfor.Condition(t, "both replicas have the record", func() bool {
		return strings.HasPrefix(s.Primary.Command("WAIT 2 100"), ":2")
	})
	s.Primary.Kill()
	s.DetectFailures()

	var after core.Applied
	waitfor.Condition(t, "changes are taken again", func() bool {
		var err error
		after, err = store.Apply(t.Context(), []core.Op{create("b", epochDay, "two")})
		return err == nil && (after.Results[0].Err == nil || errors.Is(after.Results[0].Err, core.ErrConflict))
	})
	s.IgnoreFailures()
	if after.Server == before.Server || after.Epoch != before.Epoch {
		t.Errorf("server %s then %s, epoch %s then %s", before.Server, after.Server, before.Epoch, after.Epoch)
	}
	a, err := store.Apply(t.Context(), []core.Op{stale})
	if err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("a change computed from the former primary: %v, %+v", err, a.Results)
	}
	if r := get(t, store, "a"); string(r.State) != "one" {
		t.Errorf("the record is %q", r.State)
	}

	// The old primary restarts. It must not receive writes before the sentinels demote it to a
	// replica.
	s.Primary.Start()
	waitfor.Condition(t, "the former primary is a replica", func() bool {
		return strings.Contains(s.Primary.Command("INFO replication"), "role:slave")
	})
	// On a busy machine, the sentinels may have failed over a second time.
	if a := apply(t, store, create("c", epochDay, "three")); a.Server != after.Server && strings.Contains(s.Primary.Command("INFO server"), a.Server) {
		t.Errorf("the former primary %s answers instead of %s", a.Server, after.Server)
	}
	listening(t, store, heard) // the change feed has also reconnected to the new primary
}

func TestSentinelURL(t *testing.T) {
	s, err := ParseURL("rediss+sentinel://pod:secret@one:7000,two,[::1]:7001/2?master=bells&sentinel_username=watch&sentinel_password=word&prefix=p")
	if err != nil {
		t.Fatal(err)
	}
	sen := s.Sentinel
	if got := strings.Join(sen.Addresses, " "); sen.Master != "bells" || got != "one:7000 two:26379 [::1]:7001" || sen.Username != "watch" || sen.Password != "word" {
		t.Errorf("sentinels are %+v", sen)
	}
	if s.Server.Username != "pod" || s.Server.Password != "secret" || s.Server.DB != 2 || s.Server.TLSConfig == nil || s.Server.TLSConfig.ServerName != "" {
		t.Errorf("server is %+v", s.Server)
	}
}

func TestRelease_SentinelErrorsNameThem(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 0)
	other := strings.Replace(s.URL(""), "master=bells", "master=chimes", 1)
	first, second := proctest.QuietAddr(t), proctest.QuietAddr(t)
	for url, want := range map[string]string{
		other: `does not monitor a primary named "chimes"`,
		"redis+sentinel://" + first + "," + second + "?master=bells": second,
	} {
		store, err := tryOpen(t.Context(), url)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("open %s: %v, want %q", url, err, want)
		}
		if err == nil {
			_ = store.Close()
		}
	}
}

// TestRelease_SilentSentinelDoesNotBlock lists a sentinel first in the URL that accepts connections but
// never responds.
func TestRelease_SilentSentinelDoesNotBlock(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 0)
	silent := proctest.StartProxy(t, s.Addrs[0])
	silent.Set(proctest.Lose, proctest.Lose)
	s.Addrs[0] = silent.Addr
	settings := parse(t, s.URL(""))
	settings.Sentinel.dial = deadlineDialer(withoutTimeout) // a store that waits for that sentinel hangs
	ctx, cancel := context.WithTimeout(t.Context(), longTimeout)
	defer cancel()
	store, err := New(ctx, settings)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	apply(t, store, create("a", epochDay, "one"))
}

// TestRelease_FormerPrimaryIsLeft promotes another server while the old primary keeps serving requests,
// unaware of the failover.
func TestRelease_FormerPrimaryIsLeft(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 1)
	store := open(t, s.URL(""))
	before := apply(t, store, create("a", epochDay, "one"))
	if got := s.Primary.Command("ACL SETUSER default -slaveof -replicaof -client|kill"); !strings.HasPrefix(got, "+OK") {
		t.Fatalf("the primary answers %q", got)
	}
	waitfor.Condition(t, "the replica has the record", func() bool { return strings.HasPrefix(s.Primary.Command("WAIT 1 100"), ":1") })
	s.Failover()
	waitfor.Condition(t, "the new primary is used", func() bool {
		a, err := store.Apply(t.Context(), nil)
		return err == nil && a.Server != before.Server
	})
	apply(t, store, update(get(t, store, "a"), epochDay, "two"))
	if info := s.Primary.Command("INFO replication"); !strings.Contains(info, "role:master") {
		t.Errorf("the former primary has been told:\n%s", info)
	}
	if got := s.Replicas[0].Command("HGET belfry:{" + tagName(shardOf("a")) + "}:state a"); !strings.HasSuffix(got, "two") {
		t.Errorf("the new primary has %q", got)
	}
}

// TestRelease_SentinelUser checks that the documented sentinel permissions are enough to find the primary
// and to detect a failover.
func TestRelease_SentinelUser(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 1)
	rule := "finder on >password resetchannels &+switch-master +subscribe +sentinel|get-master-addr-by-name"
	for _, addr := range s.Addrs {
		c := goredis.NewClient(&goredis.Options{Addr: addr, DisableIdentity: true, Protocol: 2, DialTimeout: waitfor.Limit, ReadTimeout: waitfor.Limit})
		args := []any{"acl", "setuser"}
		for word := range strings.FieldsSeq(rule) {
			args = append(args, word)
		}
		if err := errors.Join(c.Do(t.Context(), args...).Err(), c.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if doc, err := os.ReadFile("../../docs/operations/redis.md"); err != nil || !strings.Contains(string(doc), "ACL SETUSER "+rule) {
		t.Errorf("docs/operations/redis.md does not have %s: %v", rule, err)
	}
	store := open(t, s.URL("sentinel_username=finder&sentinel_password=password"))
	c := store.settings.Sentinel.client(s.Addrs[0], store.settings.clientOptions())
	defer c.Close()
	sub := c.Subscribe(t.Context(), "+switch-master")
	defer sub.Close()
	if _, err := sub.Receive(t.Context()); err != nil {
		t.Errorf("listen: %v", err)
	}
}

func TestMostSentinelsDecide(t *testing.T) {
	s := Sentinel{Addresses: []string{"a", "b", "c"}}
	one := "one:1"
	s.dialled.Store(&one)
	for i, tc := range []struct {
		sentinel int
		names    string
		moved    bool
	}{{0, "two:1", false}, {0, "two:1", false}, {1, one, false}, {2, "two:1", true}} {
		if former, moved := s.recordVote(tc.sentinel, tc.names); moved != tc.moved || moved && former != one {
			t.Errorf("answer %d: %s, %v", i, former, moved)
		}
	}
}
