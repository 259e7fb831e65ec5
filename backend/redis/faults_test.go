package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestScriptIsLoadedAgain(t *testing.T) {
	r := proctest.StartRedis(t)
	s := open(t, r.URL(""))
	apply(t, s, create("a", epochDay, "one"))
	if err := raw(t, r).ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	apply(t, s, update(get(t, s, "a"), epochDay, "two"))
	if got := get(t, s, "a"); string(got.State) != "two" {
		t.Errorf("state is %q", got.State)
	}
}

func TestRestartIsAnotherServer(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	s := open(t, r.URL("durability=always"))
	before := apply(t, s, create("a", epochDay, "one"), create("b", epochDay, "one"))
	rec := get(t, s, "a")
	r.Kill()
	r.Start()

	op := update(rec, epochDay, "two")
	op.Server = before.Server
	free := update(get(t, s, "b"), epochDay, "two")
	a, err := s.Apply(t.Context(), []core.Op{op, free})
	if err != nil {
		t.Fatal(err)
	}
	if !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("an op of the former server: %v", a.Results[0].Err)
	}
	if a.Results[1].Err != nil {
		t.Errorf("an op of no server: %v", a.Results[1].Err)
	}
	if a.Server == before.Server || a.Server == "" || a.Epoch != before.Epoch {
		t.Errorf("server %s, epoch %s; before %s, %s", a.Server, a.Epoch, before.Server, before.Epoch)
	}
	if got := get(t, s, "a"); !same(got, rec) {
		t.Errorf("record is %+v, was %+v", got, rec)
	}
	op.Server = a.Server
	apply(t, s, op)
}

// TestOpsDoNotFollowToAnotherServer checks that a write is not resent to a new server after its
// connection to the old server breaks.
func TestOpsDoNotFollowToAnotherServer(t *testing.T) {
	old, next := proctest.StartRedis(t), proctest.StartRedis(t)
	p := proctest.StartProxy(t, old.Addr)
	s := open(t, "redis://"+p.Addr)
	before := apply(t, s, create("a", epochDay, "one"))
	p.Retarget(next.Addr)
	op := update(createdRecord(t, s, old, "a", before.Results[0].Version), epochDay, "two")
	op.Server = before.Server
	// The new server is empty, so the write fails with ErrEpoch. With the same epoch, it would fail
	// because the server changed.
	if _, err := s.Apply(t.Context(), []core.Op{op}); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("on an empty server: %v", err)
	}
	c := raw(t, next)
	mark := s.knownEpoch(0)
	if err := c.HSet(t.Context(), s.layout.epoch(0), "epoch", mark.id, "n", mark.commit).Err(); err != nil {
		t.Fatal(err)
	}
	a, err := s.Apply(t.Context(), []core.Op{op})
	if err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("on another server: %v, %+v", err, a.Results)
	}
	if n := c.Exists(t.Context(), s.layout.state(shardOf("a"))).Val(); n != 0 {
		t.Error("it was carried out")
	}
}

// createdRecord returns the record that create wrote, without reading it from the store.
func createdRecord(t *testing.T, s *Store, r *proctest.Redis, key string, version uint64) core.Record {
	t.Helper()
	v, err := raw(t, r).HGet(t.Context(), s.layout.state(shardOf(key)), key).Result()
	if err != nil {
		t.Fatal(err)
	}
	rec, err := parseRecord(key, v)
	if err != nil || rec.Version != version {
		t.Fatalf("record %+v, %v", rec, err)
	}
	return rec
}

func TestEmptiedStoreIsNoticed(t *testing.T) {
	r := proctest.StartRedis(t)
	s, other := open(t, r.URL("")), open(t, r.URL(""))
	before := apply(t, s, create("a", epochDay, "one"))
	rec := get(t, s, "a")
	if err := raw(t, r).FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	refused := func(s *Store, what string) {
		t.Helper()
		for _, ops := range [][]core.Op{nil, {update(rec, epochDay, "two")}, {create("b", epochDay, "x")}} {
			if _, err := s.Apply(t.Context(), ops); !errors.Is(err, core.ErrEpoch) {
				t.Errorf("%s, %d ops: %v", what, len(ops), err)
			}
		}
	}
	refused(s, "emptied")
	fresh := open(t, r.URL(""))
	a := apply(t, fresh)
	if a.Epoch == before.Epoch || a.Epoch == "" {
		t.Errorf("epoch is %q, was %q", a.Epoch, before.Epoch)
	}
	refused(s, "emptied and begun anew by another client")

	adopted, err := s.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if a := apply(t, s, create("b", epochDay, "x")); a.Epoch != adopted {
		t.Errorf("epoch after adoption is %s, not %s", a.Epoch, adopted)
	}
	// Clients of both replaced epochs are rejected once and then switch to the new epoch.
	for name, c := range map[string]*Store{"one that knew the old epoch": other, "one that knew the new one": fresh} {
		if _, err := c.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) {
			t.Errorf("%s: %v", name, err)
		}
		if a := apply(t, c); a.Epoch != adopted {
			t.Errorf("%s goes on in epoch %s", name, a.Epoch)
		}
	}
}

func TestRolledBackStoreIsNoticed(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "no")
	s := open(t, r.URL("unsafe=appendonly"))
	c := raw(t, r)
	apply(t, s, create("a", epochDay, "one"))
	if err := c.Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	dump := filepath.Join(r.Dir, "dump.rdb")
	old, err := os.ReadFile(dump)
	if err != nil {
		t.Fatal(err)
	}
	apply(t, s, update(get(t, s, "a"), epochDay, "two"))
	r.Kill()
	if err := os.WriteFile(dump, old, 0o600); err != nil {
		t.Fatal(err)
	}
	r.Start()
	if got := get(t, s, "a"); string(got.State) != "one" {
		t.Fatalf("state is %q: the snapshot was not loaded", got.State)
	}
	_, err = s.Apply(t.Context(), nil)
	if !errors.Is(err, core.ErrEpoch) || !strings.Contains(err.Error(), "gone back") {
		t.Errorf("rolled back: %v", err)
	}
	before := s.knownEpoch(0).id
	epoch, err := s.Adopt(t.Context())
	if err != nil || epoch == before {
		t.Fatalf("adopt: %s, %v", epoch, err)
	}
	apply(t, s, update(get(t, s, "a"), epochDay, "three"))
}

// TestRolledBackStoreIsNotOvertaken checks that a client that saw lost data is rejected until the
// store is adopted, no matter how much new clients have committed since. This must hold whether the
// client's first request comes before or after those commits.
func TestRolledBackStoreIsNotOvertaken(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "no")
	url := r.URL("unsafe=appendonly")
	first, last, other := open(t, url), open(t, url), open(t, url)
	apply(t, first, create("a", epochDay, "one"))
	if _, err := other.Apply(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if err := raw(t, r).Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	dump := filepath.Join(r.Dir, "dump.rdb")
	old, err := os.ReadFile(dump)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Store{first, last} {
		apply(t, s, update(get(t, s, "a"), epochDay, "two"))
	}
	r.Kill()
	if err := os.WriteFile(dump, old, 0o600); err != nil {
		t.Fatal(err)
	}
	r.Start()
	refused := func(s *Store, lost string) {
		t.Helper()
		for range 2 {
			if _, err := s.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) || !strings.Contains(err.Error(), lost) {
				t.Errorf("rolled back: %v, want %q", err, lost)
			}
		}
	}
	refused(first, "has gone back from commit 2 to 1")
	for i := range 5 {
		apply(t, other, create(fmt.Sprint("b", i), epochDay, "one"))
	}
	refused(first, "has gone back from commit 2 to 1")
	refused(last, "has gone back from commit 3 to 1")
	epoch, err := last.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Store{first, other} {
		if _, err := s.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) || !strings.Contains(err.Error(), "replaced epoch") {
			t.Errorf("adopted: %v", err)
		}
	}
	for i, s := range []*Store{first, last, other} {
		for range 2 { // the second call uses the state left by the first
			if a := apply(t, s, create(fmt.Sprint("c", i, s.knownEpoch(0).commit), epochDay, "one")); a.Epoch != epoch {
				t.Errorf("epoch is %s, adopted was %s", a.Epoch, epoch)
			}
		}
	}
	// A restart without data loss is not a rollback.
	if err := raw(t, r).Save(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		r.Kill()
		r.Start()
		for i, s := range []*Store{last, first, other} {
			apply(t, s, create(fmt.Sprint("d", i, s.knownEpoch(0).commit), epochDay, "one"))
		}
		if err := raw(t, r).Save(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLostAnswersAreUncertain drops requests and replies. Resending the same operation must give a
// definite result and apply it exactly once.
func TestLostAnswersAreUncertain(t *testing.T) {
	for _, tc := range []struct {
		name              string
		requests, replies proctest.Fate
		done              bool // the first request reached the server
	}{
		{"reply lost", proctest.Pass, proctest.Lose, true},
		{"cut at the reply", proctest.Pass, proctest.Cut, true},
		{"request lost", proctest.Lose, proctest.Pass, false},
		{"cut at the request", proctest.Cut, proctest.Pass, false},
		{"both lost", proctest.Lose, proctest.Lose, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := proctest.StartRedis(t)
			p := proctest.StartProxy(t, r.Addr)
			var short shortTimeout
			s := openWithDeadlines(t, "redis://"+p.Addr, short.replace)
			apply(t, s, create("a", epochDay, "one"))
			op := update(get(t, s, "a"), epochDay, "two")
			p.Set(tc.requests, tc.replies)
			short.enable(p.Addr)
			a, err := s.Apply(t.Context(), []core.Op{op})
			short.disable()
			if err != nil || !errors.Is(a.Results[0].Err, core.ErrUncertain) {
				t.Fatalf("%v, %+v", err, a.Results)
			}
			waitfor.Condition(t, "the proxy drops the message", p.HasDropped)
			p.Set(proctest.Pass, proctest.Pass)
			a, err = s.Apply(t.Context(), []core.Op{op})
			if err != nil {
				t.Fatal(err)
			}
			switch got := a.Results[0]; {
			case tc.done && (!errors.Is(got.Err, core.ErrConflict) || string(got.Current.State) != "two"):
				t.Errorf("sent again: %+v", got)
			case !tc.done && got.Err != nil:
				t.Errorf("sent again: %+v", got)
			}
			if n := raw(t, r).HGet(t.Context(), s.layout.epoch(0), "n").Val(); n != "2" {
				t.Errorf("%s changes were made, not 2", n)
			}
		})
	}
}

// TestUnreachableServerIsDefinite checks that a write that was never sent fails with a definite
// error, not with ErrUncertain.
func TestUnreachableServerIsDefinite(t *testing.T) {
	r := proctest.StartRedis(t)
	s := open(t, r.URL(""))
	r.Kill()
	_, err := s.Apply(t.Context(), []core.Op{create("a", epochDay, "one")})
	if err == nil || errors.Is(err, core.ErrUncertain) {
		t.Errorf("server down: %v", err)
	}
	if _, err := s.Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err == nil {
		t.Error("get from a server that is down gave no error")
	}
}

func TestHangingServer(t *testing.T) {
	r := proctest.StartRedis(t)
	var short shortTimeout
	s := openWithDeadlines(t, r.URL(""), short.replace)
	apply(t, s, create("a", epochDay, "one"))
	op := update(get(t, s, "a"), epochDay, "two")
	r.Pause()
	short.enable(r.Addr)
	a, err := s.Apply(t.Context(), []core.Op{op})
	short.disable()
	r.Resume()
	if err != nil || !errors.Is(a.Results[0].Err, core.ErrUncertain) {
		t.Fatalf("%v, %+v", err, a.Results)
	}
	a, err = s.Apply(t.Context(), []core.Op{op})
	if err != nil {
		t.Fatal(err)
	}
	// The server processed the first request when it resumed.
	if !errors.Is(a.Results[0].Err, core.ErrConflict) || string(a.Results[0].Current.State) != "two" {
		t.Errorf("sent again: %+v", a.Results[0])
	}
}

// dump returns the entire contents of the server.
func dump(t *testing.T, r *proctest.Redis, s *Store) string {
	t.Helper()
	c := raw(t, r)
	var b strings.Builder
	keys := c.Keys(t.Context(), s.layout.prefix+":*").Val()
	slices.Sort(keys)
	for _, k := range keys {
		v, err := c.Dump(t.Context(), k).Result()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "%d", len(v))
	}
	for _, rec := range listAll(t, s, core.ListQuery{Limit: 100, Spec: true}) {
		fmt.Fprintf(&b, "%+v\n", rec)
	}
	n := c.HGet(t.Context(), s.layout.epoch(0), "n").Val()
	return b.String() + n
}

// TestKeysOfAnotherType puts a key of the wrong type where a write must go. The operation must fail
// and leave its record unchanged.
func TestKeysOfAnotherType(t *testing.T) {
	for _, part := range []string{"state", "spec", "keys", "log:a", "due:default", "floor", "incidents"} {
		t.Run(part, func(t *testing.T) {
			r := proctest.StartRedis(t)
			s := open(t, r.URL(""))
			c := raw(t, r)
			other := "b"
			for i := 0; shardOf(other) == shardOf("a"); i++ {
				other = fmt.Sprint("b", i)
			}
			key := s.layout.tag(shardOf("a")) + part
			if part == "incidents" {
				key = s.layout.incidents(0)
			}
			if err := c.SAdd(t.Context(), key, "x").Err(); err != nil {
				t.Fatal(err)
			}
			op := create("a", epochDay, "one")
			op.New.Spec = []byte("spec")
			op.History = []core.Entry{{Time: epochDay, Data: []byte("d"), Incident: true}}
			a, err := s.Apply(t.Context(), []core.Op{op})
			if err == nil {
				err = a.Results[0].Err
			}
			if err == nil || errors.Is(err, core.ErrUncertain) || errors.Is(err, core.ErrConflict) {
				t.Errorf("create: %v", err)
			}
			if part != "state" {
				if rec := getWithoutSpec(t, s, "a"); rec.Version != 0 {
					t.Errorf("record is %+v", rec)
				}
			}
			apply(t, s, create(other, epochDay, "one"))
			if err := c.Del(t.Context(), key).Err(); err != nil {
				t.Fatal(err)
			}
			apply(t, s, op)
		})
	}
}

// getWithoutSpec reads a record without its Spec.
func getWithoutSpec(t *testing.T, s core.Store, key string) core.Record {
	t.Helper()
	recs, err := s.Get(t.Context(), core.GetQuery{Keys: []string{key}})
	if err != nil {
		t.Fatal(err)
	}
	return recs[0]
}

// TestFaultsHealWithoutHelp checks that a running client recovers from a flushed script cache, a
// restart from the append-only file, broken connections and an out-of-memory server.
func TestFaultsHealWithoutHelp(t *testing.T) {
	r := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	p := proctest.StartProxy(t, r.Addr)
	var short shortTimeout
	s := openWithDeadlines(t, "redis://"+p.Addr+"?durability=always", short.replace)
	loseReplies := func() {
		p.Set(proctest.Pass, proctest.Lose)
		short.enable(p.Addr)
	}
	passReplies := func() {
		waitfor.Condition(t, "the proxy drops the reply", p.HasDropped)
		p.Set(proctest.Pass, proctest.Pass)
		short.disable()
	}
	do := func(line string) func() {
		return func() {
			if got := r.Command(line); !strings.HasPrefix(got, "+OK") {
				t.Errorf("%s: %q", line, got)
			}
		}
	}
	apply(t, s, create("a", epochDay, "0"))
	for _, fault := range []struct {
		name       string
		begin, end func()
	}{
		{"SCRIPT FLUSH", do("SCRIPT FLUSH"), func() {}},
		{"restart", r.Kill, r.Start},
		{"connections break", p.Break, func() {}},
		{"replies are lost", loseReplies, passReplies},
		{"out of memory", do("CONFIG SET maxmemory 1"), do("CONFIG SET maxmemory 0")},
		{"too few replicas", do("CONFIG SET min-replicas-to-write 1"), do("CONFIG SET min-replicas-to-write 0")},
	} {
		rec := get(t, s, "a")
		op := update(rec, epochDay, fault.name)
		fault.begin()
		a, err := s.Apply(t.Context(), []core.Op{op})
		if errors.Is(err, core.ErrEpoch) || errors.Is(err, core.ErrUncertain) {
			t.Errorf("%s: %v", fault.name, err)
		}
		if err == nil && a.Results[0].Err != nil && !errors.Is(a.Results[0].Err, core.ErrUncertain) {
			t.Errorf("%s: %v", fault.name, a.Results[0].Err)
		}
		fault.end()
		waitfor.Success(t, "the op is carried out once: "+fault.name, func() error {
			a, err := s.Apply(t.Context(), []core.Op{op})
			if err == nil && !errors.Is(a.Results[0].Err, core.ErrConflict) {
				err = a.Results[0].Err
			}
			return err
		})
		if got := get(t, s, "a"); string(got.State) != fault.name {
			t.Errorf("after %s the state is %q", fault.name, got.State)
		}
	}
}

// TestDeniedCommands checks that denying any single command never leaves a write partly applied.
func TestDeniedCommands(t *testing.T) {
	r := proctest.StartRedis(t)
	admin := raw(t, r)
	user := func(t *testing.T, prefix string, rules ...string) *Store {
		t.Helper()
		args := append(aclRule(prefix), rules...)
		if err := admin.ACLSetUser(t.Context(), "pod", args...).Err(); err != nil {
			t.Fatal(err)
		}
		return open(t, "redis://pod:secret@"+r.Addr+"?prefix="+prefix)
	}
	for i, command := range []string{"hset", "hdel", "zadd", "zrem", "hmget", "time", "del", "publish", "set", "get", "hget"} {
		t.Run(command, func(t *testing.T) {
			prefix := fmt.Sprintf("p%d", i)
			s := user(t, prefix)
			first, second, third := create("a", epochDay, "one"), create("b", epochDay, "one"), create("c", epochDay, "one")
			first.New.Spec = []byte("spec")
			apply(t, s, first, second)
			recs, err := s.Get(t.Context(), core.GetQuery{Keys: []string{"a", "b"}, Spec: true})
			if err != nil {
				t.Fatal(err)
			}
			if err := admin.ACLSetUser(t.Context(), "pod", "-"+command).Err(); err != nil {
				t.Fatal(err)
			}
			third.Announce = true
			third.New.Spec = []byte("spec")
			move := update(recs[0], epochDay.Add(time.Second), "two")
			move.New.Spec, move.New.Queue = []byte("spec2"), "other"
			a, err := s.Apply(t.Context(), []core.Op{move, {Old: recs[1], Delete: true}, third})
			if err := admin.ACLSetUser(t.Context(), "pod", "+"+command).Err(); err != nil {
				t.Fatal(err)
			}
			for i, want := range []struct{ key, before, after string }{{"a", "one spec", "two spec2"}, {"b", "one ", " "}, {"c", " ", "one spec"}} {
				rec := get(t, s, want.key)
				state, done := string(rec.State)+" "+string(rec.Spec), err == nil && a.Results[i].Err == nil
				if done && state != want.after || !done && strings.Fields(state + " .")[0] != strings.Fields(want.before + " .")[0] {
					t.Errorf("%s: done %v, record is %q", want.key, done, state)
				}
			}
			if err != nil && errors.Is(err, core.ErrUncertain) {
				t.Errorf("denied %s: %v", command, err)
			}
			for _, result := range append(a.Results, core.Result{Err: err}) {
				if result.Err != nil && !errors.Is(result.Err, core.ErrRefused) {
					t.Errorf("denied %s is not reported as a refusal: %v", command, result.Err)
				}
			}
		})
	}
}

// aclCommands returns the commands that docs/operations/redis.md lists as required.
func aclCommands() []string {
	return []string{
		"info", "config|get", "ping", "eval", "evalsha", "time", "publish", "subscribe",
		"hget", "hmget", "hset", "hdel", "hexists", "hgetall", "get", "set", "del",
		"zadd", "zrem", "zcount", "zrange", "zrangebyscore", "zrangebylex", "zremrangebyrank",
	}
}

// aclRule returns the minimal ACL rule from docs/operations/redis.md, with a password and the given
// key prefix.
func aclRule(prefix string) []string {
	rule := []string{"reset", "resetchannels", "on", ">secret", "~" + prefix + ":*", "&" + prefix + ":{meta}:feed*"}
	for _, command := range aclCommands() {
		rule = append(rule, "+"+command)
	}
	return rule
}

// TestLeastPrivileges checks that the documented ACL rule covers every store operation.
func TestLeastPrivileges(t *testing.T) {
	r := proctest.StartRedis(t)
	if err := raw(t, r).ACLSetUser(t.Context(), "pod", aclRule("belfry")...).Err(); err != nil {
		t.Fatal(err)
	}
	s := open(t, "redis://pod:secret@"+r.Addr)
	heard := watch(t, s)
	op := create("a", epochDay, "one")
	op.New.Spec, op.Announce = []byte("s"), true
	op.History = []core.Entry{{Time: epochDay, Data: []byte("d"), Incident: true}}
	apply(t, s, op)
	next(t, heard)
	due := dueAll(t, s, epochDay, epochDay.Add(time.Second), 1)
	if len(due) != 1 || len(listAll(t, s, core.ListQuery{Limit: 1})) != 1 {
		t.Error("the record is not found")
	}
	for _, key := range []string{"", "a"} {
		if e, err := s.Log(t.Context(), core.LogQuery{Key: key, Limit: 5}); err != nil || len(e) != 1 {
			t.Errorf("log of %q: %v, %v", key, e, err)
		}
	}
	apply(t, s, core.Op{Old: due[0], Delete: true})
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	doc, err := os.ReadFile("../../docs/operations/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range aclRule("belfry")[4:] {
		if !strings.Contains(string(doc), rule) {
			t.Errorf("docs/operations/redis.md does not tell of %s", rule)
		}
	}
}

// watch starts a Watch that runs until the test ends, and returns once it delivers changes.
func watch(t *testing.T, s *Store) <-chan core.Change {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ch := make(chan core.Change, 1000)
	done := make(chan error, 1)
	go func() { done <- s.Watch(ctx, func(c core.Change) { ch <- c }) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("watch: %v", err)
		}
	})
	// The subscription starts asynchronously, so publish until a message is received.
	listening(t, s, ch)
	return ch
}

// ringPrefix starts the keys of the messages that listening publishes.
const ringPrefix = "ring-"

// listening publishes a new key until it arrives on ch. More copies of the message may arrive later.
func listening(t *testing.T, s *Store, ch <-chan core.Change) {
	t.Helper()
	key := ringPrefix + rand.Text()
	waitfor.Condition(t, "the watch delivers a message", func() bool {
		_ = s.current().nodes[0].client.Publish(t.Context(), s.layout.feed(), key+"\x001\x00-\x00").Err()
		for len(ch) > 0 {
			if c := <-ch; c.Key == key {
				return true
			}
		}
		return false
	})
}
