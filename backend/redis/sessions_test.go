package redis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// sessionIDs returns the IDs of the open sessions that s lists.
func sessionIDs(t *testing.T, s *Store) []string {
	t.Helper()
	all, err := s.Sessions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, one := range all {
		if !one.Ended {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func openSession(t *testing.T, s *Store, id string) core.Session {
	t.Helper()
	one, err := s.OpenSession(t.Context(), core.Session{ID: id, TTL: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return one
}

// TestSessionsAreScannedOnlyAfterChanges checks that heartbeats alone do not cause a scan of all
// shards, and that listings still show every heartbeat.
func TestSessionsAreScannedOnlyAfterChanges(t *testing.T) {
	r := proctest.StartRedis(t)
	a, b, c := open(t, r.URL("")), open(t, r.URL("")), raw(t, r)
	looked := func() int {
		_, after, _ := strings.Cut(c.InfoMap(t.Context(), "commandstats").Val()["Commandstats"]["cmdstat_zrangebylex"], "calls=")
		var n int
		_, _ = fmt.Sscan(strings.Split(after, ",")[0], &n)
		return n
	}
	one := openSession(t, a, "one")
	sessionIDs(t, b)
	before := looked()
	for range 5 {
		var err error
		if one, err = a.RenewSession(t.Context(), one); err != nil {
			t.Fatal(err)
		}
		all, err := b.Sessions(t.Context())
		if err != nil || len(all) != 1 || all[0].Beat != one.Beat {
			t.Fatalf("%+v, %v; want beat %d", all, err, one.Beat)
		}
	}
	if n := looked() - before; before == 0 || n != 0 {
		t.Errorf("five lists looked for others in %d sets, the first one in %d", n, before)
	}
	openSession(t, a, "two")
	if got := sessionIDs(t, b); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("after a second one was opened: %v", got)
	}
	if err := a.EndSession(t.Context(), "one", one.Beat); err != nil {
		t.Fatal(err)
	}
	if got := sessionIDs(t, b); !slices.Equal(got, []string{"two"}) {
		t.Errorf("after the first one's end: %v", got)
	}
	recs, err := a.Get(t.Context(), core.GetQuery{Keys: []string{core.SessionPrefix + "one"}})
	if err != nil {
		t.Fatal(err)
	}
	apply(t, a, core.Op{Old: recs[0], Delete: true})
	if all, err := b.Sessions(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("after the first one was removed: %+v, %v", all, err)
	}
}

// TestSessionWithoutAListTokenIsFound checks that a session is listed immediately if its commit has
// not updated the session list token.
func TestSessionWithoutAListTokenIsFound(t *testing.T) {
	r := proctest.StartRedis(t)
	s, c := open(t, r.URL("")), raw(t, r)
	openSession(t, s, "new")
	sessionIDs(t, s)
	older := func(id string) {
		key := core.SessionPrefix + id
		shard := shardOf(key)
		_, err := c.TxPipelined(t.Context(), func(p goredis.Pipeliner) error {
			p.HIncrBy(t.Context(), s.layout.epoch(0), "n", 1)
			p.HSet(t.Context(), s.layout.state(shard), key, "5 - 0 0: {\"pod\":\"old\",\"ttl\":\"10s\"}\n")
			p.ZAdd(t.Context(), s.layout.keys(shard), goredis.Z{Member: key})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	older("old1")
	if got := sessionIDs(t, s); !slices.Equal(got, []string{"new", "old1"}) {
		t.Errorf("before anything else was written: %v", got)
	}
	older("old2")
	openSession(t, open(t, r.URL("")), "new2")
	if got := sessionIDs(t, s); !slices.Equal(got, []string{"new", "new2", "old1", "old2"}) {
		t.Errorf("after another new pod has written: %v", got)
	}
	older("old3")
	apply(t, s, create("job/a", epochDay, "one"))
	if got := sessionIDs(t, s); !slices.Equal(got, []string{"new", "new2", "old1", "old2", "old3"}) {
		t.Errorf("after this one has written: %v", got)
	}
}
