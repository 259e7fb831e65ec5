package redis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestRelease_ClusterContract(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	var count atomic.Int64
	backendtest.Run(t, func(*testing.T) backendtest.Place {
		prefix := fmt.Sprintf("place%d", count.Add(1))
		return backendtest.Place{
			Connect: func(ctx context.Context) (core.Store, error) { return tryOpen(ctx, c.URL("prefix="+prefix)) },
			Empty: func(ctx context.Context) error {
				for _, r := range c.Primaries {
					if err := erase(ctx, r, prefix); err != nil {
						return err
					}
				}
				return nil
			},
		}
	})
}

// admin returns a direct client for one node.
func admin(t testing.TB, s *Store, n *nodePool) *goredis.Client {
	t.Helper()
	c := goredis.NewClient(s.settings.nodeOptions(n.addr))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// keyPerShard returns one record key for each shard, in shard order.
func keyPerShard() []string {
	keys := make([]string, shards)
	for i, left := 0, shards; left > 0; i++ {
		key := fmt.Sprintf("job/%d", i)
		if n := shardOf(key); keys[n] == "" {
			keys[n] = key
			left--
		}
	}
	return keys
}

// createAll creates a record in each shard.
func createAll(t testing.TB, s *Store) core.Applied {
	t.Helper()
	var ops []core.Op
	for _, key := range keyPerShard() {
		ops = append(ops, create(key, epochDay, "one"))
	}
	return apply(t, s, ops...)
}

// suspendEpochChecks waits for the store's background checks of the epochs and prevents new ones,
// because they run at times that the test does not control. The store must have no running Watch.
func suspendEpochChecks(s *Store) {
	s.mu.Lock()
	s.epochCheck.lastCheck = time.Now().Add(time.Hour)
	s.mu.Unlock()
	s.calls.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.epochCheck.pending = nil // a slow check can end after the test has seen the error of an earlier one
}

// clusterContents returns the sorted contents of all nodes under the store's prefix.
func clusterContents(t *testing.T, s *Store) []string {
	t.Helper()
	var all []string
	for _, n := range s.current().nodes {
		keys, err := admin(t, s, n).Keys(t.Context(), s.layout.prefix+":*").Result()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, keys...)
	}
	slices.Sort(all)
	return all
}

func TestRelease_ClusterLayout(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	s := open(t, c.URL("prefix=bells"))
	if got := len(s.current().nodes); got != len(c.Primaries) {
		t.Fatalf("%d nodes", got)
	}
	key := "job/digest"
	op := create(key, epochDay, "one")
	op.New.Spec = []byte("every 5s")
	op.History = []core.Entry{{Slot: 3, Time: epochDay, Data: []byte("exit 1"), Incident: true}}
	a := apply(t, s, op)
	tag := s.layout.tag(shardOf(key))
	want := []string{
		tag + "due:default", tag + "incidents", tag + "keys", tag + "log:" + key, tag + "spec", tag + "state",
	}
	for shard := range shards {
		want = append(want, s.layout.tag(shard)+"epoch")
	}
	slices.Sort(want)
	if got := clusterContents(t, s); !slices.Equal(got, want) {
		t.Errorf("keys are %q, want %q", got, want)
	}
	if a.Epoch != s.knownEpoch(0).id || a.Epoch != s.knownEpoch(63).id {
		t.Errorf("epoch is %s, those of shards %s and %s", a.Epoch, s.knownEpoch(0).id, s.knownEpoch(63).id)
	}
	for tag := metaTag; tag < shards; tag++ {
		name := s.layout.feed()
		if tag != metaTag {
			name = s.layout.state(tag)
		}
		want, err := raw(t, c.Primaries[0]).ClusterKeySlot(t.Context(), name).Result()
		if err != nil || int64(slotOf(tag)) != want {
			t.Errorf("slot of %s is %d, the server says %d, %v", name, slotOf(tag), want, err)
		}
	}
	// A record whose stripe differs from its shard is found together with the shard's other
	// records.
	stray := create("stray", epochDay, "one")
	stray.Old.Stripe = 4000
	apply(t, s, stray)
	q := core.DueQuery{Queue: "default", Stripes: []int{4000, shardOf(key)}, From: epochDay, To: epochDay.Add(time.Second), Limit: 5}
	due, err := s.Due(t.Context(), q)
	if err != nil || len(due) != 2 || due[1].Stripe != 4000 {
		t.Errorf("due: %+v, %v", due, err)
	}
	q.Stripes = []int{4001}
	if due, err := s.Due(t.Context(), q); err != nil || len(due) != 0 {
		t.Errorf("due in another stripe: %+v, %v", due, err)
	}
	// An operation that has only the correct version still replaces the right index entry.
	blind := create("stray", epochDay.Add(time.Minute), "two")
	blind.Old.Stripe, blind.Old.Version = 4000, getWithoutSpec(t, s, "stray").Version
	apply(t, s, blind)
	q.Stripes, q.To = []int{4000}, epochDay.Add(time.Hour)
	if due, err := s.Due(t.Context(), q); err != nil || len(due) != 1 || string(due[0].State) != "two" {
		t.Errorf("due after a move: %+v, %v", due, err)
	}
}

// TestRelease_ClusterNodeEmptied empties one node of a cluster. A client that knew the lost data is
// rejected at its first write to that node, or shortly afterwards if it only writes to other nodes.
func TestRelease_ClusterNodeEmptied(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	s, other := open(t, c.URL("")), open(t, c.URL(""))
	suspendEpochChecks(s)
	before := createAll(t, s)
	apply(t, other)
	keys := keyPerShard()
	v := s.current()
	lost := v.nodes[1]
	var gone, kept []string
	for n, key := range keys {
		if v.of(n) == lost {
			gone = append(gone, key)
		} else {
			kept = append(kept, key)
		}
	}
	recs := map[string]core.Record{}
	for _, key := range keys {
		recs[key] = get(t, s, key)
	}
	if err := admin(t, s, lost).FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Apply(t.Context(), []core.Op{update(recs[gone[0]], epochDay, "two")}); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("a change on the node: %v", err)
	}
	for _, ops := range [][]core.Op{nil, {update(recs[kept[0]], epochDay, "two")}} {
		if _, err := s.Apply(t.Context(), ops); !errors.Is(err, core.ErrEpoch) {
			t.Errorf("%d changes elsewhere after a refusal: %v", len(ops), err)
		}
	}
	waitfor.Success(t, "a client that changes other nodes only is refused", func() error {
		a, err := other.Apply(t.Context(), []core.Op{update(get(t, other, kept[1]), epochDay, "again")})
		if errors.Is(err, core.ErrEpoch) {
			return nil
		}
		return fmt.Errorf("it is answered: %+v, %v", a.Results, err) //nolint:errorlint // err may be nil
	})
	fresh := open(t, c.URL(""))
	suspendEpochChecks(fresh)
	suspendEpochChecks(other)
	if a := apply(t, fresh); a.Epoch == before.Epoch || a.Epoch == "" {
		t.Errorf("a new client is told of epoch %q, before it was %q", a.Epoch, before.Epoch)
	}
	if _, err := s.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("begun anew by another client: %v", err)
	}
	adopted, err := s.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if a := apply(t, s, update(recs[kept[0]], epochDay, "three")); a.Epoch != adopted {
		t.Errorf("after adoption the epoch is %s, not %s", a.Epoch, adopted)
	}
	for name, c := range map[string]*Store{"one that knew the old epoch": other, "one that knew the new one": fresh} {
		if _, err := c.Apply(t.Context(), []core.Op{create(gone[0], epochDay, "x")}); !errors.Is(err, core.ErrEpoch) {
			t.Errorf("%s: %v", name, err)
		}
		if a, err := c.Apply(t.Context(), []core.Op{update(get(t, c, kept[2]), epochDay, "x")}); err != nil || a.Epoch != adopted {
			t.Errorf("%s goes on in epoch %s, %v", name, a.Epoch, err)
		}
	}
}

// TestRelease_ClusterAdoptionIsReported checks that every other client gets ErrEpoch once after an
// adoption, even if its background check saw the new epoch first.
func TestRelease_ClusterAdoptionIsReported(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	s, other := open(t, c.URL("")), open(t, c.URL(""))
	suspendEpochChecks(s)
	suspendEpochChecks(other)
	createAll(t, s)
	rec := get(t, other, keyPerShard()[5])
	apply(t, other)
	adopted, err := s.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	other.checkEpochsInBackground(t.Context())
	if got := other.knownEpoch(5).id; got != adopted {
		t.Fatalf("the client knows epoch %s, not %s", got, adopted)
	}
	if _, err := other.Apply(t.Context(), []core.Op{update(rec, epochDay, "two")}); !errors.Is(err, core.ErrEpoch) {
		t.Errorf("a change computed before the adoption: %v", err)
	}
	if a := apply(t, other, update(rec, epochDay, "two")); a.Epoch != adopted {
		t.Errorf("epoch is %s, not %s", a.Epoch, adopted)
	}
}

func TestRelease_ClusterNodeRestarted(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t, "--appendonly", "yes", "--appendfsync", "always")
	s := open(t, c.URL("durability=always"))
	before := createAll(t, s)
	keys := keyPerShard()
	v := s.current()
	n := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == v.of(0).addr })
	here, elsewhere := get(t, s, keys[0]), get(t, s, keys[slices.IndexFunc(v.at[1:], func(at int) bool { return at != *v.at.tag(0) })])
	c.Primaries[n].Kill()
	// Records on another node can still be written. Writes to the stopped node definitely fail.
	a, err := s.Apply(t.Context(), []core.Op{update(here, epochDay, "two"), update(elsewhere, epochDay, "two")})
	if err != nil || a.Results[0].Err == nil || errors.Is(a.Results[0].Err, core.ErrUncertain) || a.Results[1].Err != nil {
		t.Fatalf("while a node is down: %+v, %v", a.Results, err)
	}
	if a, err := s.Apply(t.Context(), nil); err != nil || a.Epoch != before.Epoch || a.Server != before.Server {
		t.Errorf("a question while a node is down: %+v, %v", a, err)
	}
	c.Primaries[n].Start()
	c.Up()
	op := update(here, epochDay, "two")
	op.Server = before.Server
	a, err = s.Apply(t.Context(), []core.Op{op})
	if err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("an op of the node before: %+v, %v", a.Results, err)
	}
	if a.Server == before.Server || a.Epoch != before.Epoch {
		t.Errorf("server %s, epoch %s; before %s, %s", a.Server, a.Epoch, before.Server, before.Epoch)
	}
	if got := get(t, s, here.Key); !same(got, here) {
		t.Errorf("record is %+v, was %+v", got, here)
	}
	op.Server = a.Server
	apply(t, s, op)
}

func TestRelease_ClusterReplicaPromoted(t *testing.T) {
	t.Parallel()
	c := proctest.StartReplicatedCluster(t)
	s := open(t, c.URL(""))
	before := createAll(t, s)
	heard := watch(t, s)
	v := s.current()
	shard := slices.IndexFunc(v.at[1:], func(node int) bool { return v.nodes[node] == v.of(metaTag) })
	key := keyPerShard()[shard]
	n := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == v.of(shard).addr })
	rec := get(t, s, key)
	c.InSync()
	c.Primaries[n].Kill()
	op := update(rec, epochDay, "two")
	op.Server = before.Server
	if _, err := s.Apply(t.Context(), []core.Op{op}); err == nil || errors.Is(err, core.ErrUncertain) {
		t.Errorf("while the primary is down: %v", err)
	}
	c.Promoted(n)
	var a core.Applied
	waitfor.Success(t, "the replica answers", func() (err error) {
		a, err = s.Apply(t.Context(), []core.Op{op})
		return err
	})
	if !errors.Is(a.Results[0].Err, core.ErrMoved) || a.Server == before.Server || a.Epoch != before.Epoch {
		t.Errorf("an op of the former primary: %+v; server %s, was %s; epoch %s, was %s", a.Results[0], a.Server, before.Server, a.Epoch, before.Epoch)
	}
	op.Server = a.Server
	apply(t, s, op)
	if got := get(t, s, key); string(got.State) != "two" || got.Version <= rec.Version {
		t.Errorf("record is %+v, was %+v", got, rec)
	}
	listening(t, s, heard)
	// The old primary rejoins as a replica and must not receive writes.
	c.Primaries[n].Start()
	c.Up()
	if b := apply(t, s, update(get(t, s, key), epochDay, "three")); b.Server != a.Server {
		t.Errorf("server is %s, was %s", b.Server, a.Server)
	}
}

// TestRelease_ClusterReplicaBehind checks that promoting a replica that lacks the latest writes is detected
// as a rollback.
func TestRelease_ClusterReplicaBehind(t *testing.T) {
	t.Parallel()
	c := proctest.StartReplicatedCluster(t)
	s := open(t, c.URL(""))
	createAll(t, s)
	keys := keyPerShard()
	n := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == s.current().of(0).addr })
	c.InSync()
	c.Replicas[n].Pause()
	if err := admin(t, s, s.current().of(0)).Do(t.Context(), "client", "kill", "type", "replica").Err(); err != nil {
		t.Fatal(err) // later writes to the primary do not reach the replica
	}
	apply(t, s, update(get(t, s, keys[0]), epochDay, "two"))
	c.Primaries[n].Kill()
	c.Replicas[n].Resume()
	c.Promoted(n)
	waitfor.Success(t, "the lost change is noticed", func() error {
		_, err := s.Apply(t.Context(), nil)
		if errors.Is(err, core.ErrEpoch) {
			return nil
		}
		return fmt.Errorf("apply: %v", err) //nolint:errorlint // err may be nil
	})
}

// TestRelease_ClusterSlotMigrates moves a slot back and forth while writers update records in that slot and
// in others. Each successful write must be applied exactly once, and each rejected write must not
// be applied.
func TestRelease_ClusterSlotMigrates(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	first := open(t, c.URL(""))
	createAll(t, first)
	v := first.current()
	migrating := 0 // the shard whose slot is migrated
	from := c.Primaries[slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == v.of(migrating).addr })]
	to := c.Primaries[slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr != from.Addr })]
	keys := []string{}
	for i := 0; len(keys) < 8; i++ {
		if key := fmt.Sprintf("migrating/%d", i); shardOf(key) == migrating {
			keys = append(keys, key)
			op := create(key, epochDay, "0")
			op.History = []core.Entry{{Time: epochDay, Data: []byte("d")}}
			apply(t, first, op)
		}
	}
	for _, key := range keyPerShard()[1:9] { // keys in other shards
		apply(t, first, update(get(t, first, key), epochDay, "0"))
		keys = append(keys, key)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	writers := make([]*writer, 4)
	for i := range writers {
		w := &writer{store: open(t, c.URL("")), keys: keys, done: make(map[string]int)}
		writers[i] = w
		wg.Go(func() { w.run(ctx) })
	}
	progress := func() int {
		n := 0
		for _, w := range writers {
			n += int(w.count.Load())
		}
		return n
	}
	for range 2 {
		c.Migrate(slotOf(migrating), from, to, func() {
			before := progress()
			waitfor.Success(t, "the writers go on", func() error {
				if progress() == before {
					return errors.New("no change is carried out")
				}
				return nil
			})
		})
		from, to = to, from
		waitfor.Success(t, "the shard can be changed", func() error {
			a, err := first.Apply(t.Context(), []core.Op{update(get(t, first, keyPerShard()[migrating]), epochDay, "again")})
			if err != nil {
				return err
			}
			return a.Results[0].Err
		})
	}
	cancel()
	wg.Wait()
	want := make(map[string]int)
	for _, w := range writers {
		if w.err != nil {
			t.Error(w.err)
		}
		for key, n := range w.done {
			want[key] += n
		}
	}
	for _, key := range keys {
		if got := string(get(t, first, key).State); got != strconv.Itoa(want[key]) {
			t.Errorf("%s was changed %s times, the writers were told of %d", key, got, want[key])
		}
	}
	due := dueAll(t, first, epochDay, epochDay.Add(1000*time.Hour), 100)
	if len(due) != shards+8 {
		t.Errorf("%d records are due, not %d", len(due), shards+8)
	}
	if want := apply(t, first).Server; want != v.name {
		t.Errorf("server is %s, was %s: no process has changed", want, v.name)
	}
}

// TestRelease_ClusterDeleteWhileSlotMigrates checks that a deletion during a slot migration removes either
// the record with its whole history, or nothing.
func TestRelease_ClusterDeleteWhileSlotMigrates(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	s := open(t, c.URL(""))
	v := s.current()
	from := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == v.of(shardOf("a")).addr })
	to := (from + 1) % len(c.Primaries)
	apply(t, s, create("a", epochDay, "before"))
	apply(t, s, core.Op{Old: get(t, s, "a"), Delete: true})
	for _, part := range []string{"log:a", "spec"} {
		// Every key of the deletion exists, so only the migrated key can cause the refusal.
		op := create("a", epochDay, "one")
		op.New.Queue = ""
		op.New.Spec = []byte("spec")
		op.History = []core.Entry{{Time: epochDay, Data: []byte("d"), Incident: true}}
		apply(t, s, op)
		rec := get(t, s, "a")
		tried := false
		c.MigrateFirst(slotOf(shardOf("a")), c.Primaries[from], c.Primaries[to], s.layout.tag(shardOf("a"))+part, func() {
			a, err := s.Apply(t.Context(), []core.Op{{Old: rec, Delete: true}})
			if err == nil || errors.Is(err, core.ErrUncertain) {
				t.Errorf("a deletion without %s: %+v, %v", part, a.Results, err)
			}
			tried = true
		})
		if !tried {
			t.Fatal("nothing was tried")
		}
		if got := get(t, s, "a"); !same(got, rec) {
			t.Errorf("record is %+v, was %+v", got, rec)
		}
		waitfor.Success(t, "the record is deleted", func() error {
			a, err := s.Apply(t.Context(), []core.Op{{Old: rec, Delete: true}})
			if err != nil {
				return err
			}
			return a.Results[0].Err
		})
		apply(t, s, create("a", epochDay, "anew"))
		if got := get(t, s, "a"); len(got.Spec) != 0 {
			t.Errorf("the deleted spec is back: %q", got.Spec)
		}
		if e, err := s.Log(t.Context(), core.LogQuery{Key: "a", Limit: 5}); err != nil || len(e) != 0 {
			t.Errorf("the deleted history is back: %v, %v", e, err)
		}
		apply(t, s, core.Op{Old: get(t, s, "a"), Delete: true})
		from, to = to, from
	}
}

// A writer increments a counter in the State of records and counts its successful writes.
type writer struct {
	store *Store
	keys  []string
	done  map[string]int
	count atomic.Int64
	err   error
}

func (w *writer) run(ctx context.Context) {
	versions := make(map[string]uint64)
	for ctx.Err() == nil && w.err == nil {
		recs, err := w.store.Get(ctx, core.GetQuery{Keys: w.keys})
		if err != nil {
			continue // reads may fail briefly, but never return wrong data
		}
		for _, r := range recs {
			if r.Version < versions[r.Key] {
				w.err = fmt.Errorf("%s: version %d after %d", r.Key, r.Version, versions[r.Key])
			}
			versions[r.Key] = r.Version
			w.change(r)
		}
	}
}

// change increments the counter of one record. It tolerates conflicts and temporary rejections by
// the shard.
func (w *writer) change(r core.Record) {
	n, err := strconv.Atoi(string(r.State))
	if err != nil {
		w.err = fmt.Errorf("%s: %w", r.Key, err)
		return
	}
	op := update(r, r.Due.Add(time.Microsecond), strconv.Itoa(n+1))
	a, err := w.store.Apply(context.Background(), []core.Op{op})
	if err == nil {
		err = a.Results[0].Err
	}
	for _, wrong := range []error{core.ErrUncertain, core.ErrEpoch, core.ErrMoved} { // these errors require a server failure, and no server has failed
		if errors.Is(err, wrong) {
			w.err = fmt.Errorf("%s: %w", r.Key, err)
		}
	}
	if err == nil {
		w.done[r.Key]++
		w.count.Add(1)
	}
}

// TestRelease_ClusterNodeHangs checks that a hung node makes only the writes to that node uncertain.
func TestRelease_ClusterNodeHangs(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	var short shortTimeout
	s := openWithDeadlines(t, c.URL(""), short.replace)
	suspendEpochChecks(s) // a background check could take the only connection
	createAll(t, s)
	v := s.current()
	r := c.Primaries[slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == v.of(0).addr })]
	var ops []core.Op
	for _, key := range keyPerShard() {
		ops = append(ops, update(get(t, s, key), epochDay, "two"))
	}
	r.Pause()
	short.enable(r.Addr)
	a, err := s.Apply(t.Context(), ops)
	short.disable()
	r.Resume()
	if err != nil {
		t.Fatal(err)
	}
	for n := range ops {
		switch err := a.Results[n].Err; {
		case v.of(n) == v.of(0) && !errors.Is(err, core.ErrUncertain):
			t.Errorf("shard %d of the node that hangs: %v", n, err)
		case v.of(n) != v.of(0) && err != nil:
			t.Errorf("shard %d of another node: %v", n, err)
		}
	}
	if a.Server != v.name || a.Epoch != s.knownEpoch(0).id || a.Now.IsZero() != (v.of(0) == v.of(metaTag)) {
		t.Errorf("the batch was answered at %v by %s, epoch %s", a.Now, a.Server, a.Epoch)
	}
	c.Up()
	waitfor.Success(t, "the uncertain change has a definite answer", func() error {
		a, err := s.Apply(t.Context(), ops[:1])
		if err != nil {
			return err
		}
		if got := a.Results[0]; !errors.Is(got.Err, core.ErrConflict) || string(got.Current.State) != "two" {
			return fmt.Errorf("sent again: %+v", got)
		}
		return nil
	})
}

func TestRelease_ClusterScriptIsLoadedAgain(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	s := open(t, c.URL(""))
	createAll(t, s)
	if err := admin(t, s, s.current().of(0)).ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	var ops []core.Op
	for _, key := range keyPerShard() {
		ops = append(ops, update(get(t, s, key), epochDay, "two"))
	}
	apply(t, s, ops...)
	for _, key := range keyPerShard() {
		if got := get(t, s, key); string(got.State) != "two" {
			t.Errorf("%s is %q", key, got.State)
		}
	}
}

// TestRelease_ClusterCheck checks the findings for individual nodes, which must include the node's address,
// and for the whole cluster.
func TestRelease_ClusterCheck(t *testing.T) {
	t.Parallel()
	c := proctest.StartReplicatedCluster(t, "--appendonly", "yes", "--appendfsync", "always")
	s := open(t, c.URL(""))
	find := func(setting, node string) bool {
		t.Helper()
		var found []core.Finding
		waitfor.Success(t, "the cluster can be checked", func() (err error) {
			found, err = s.Check(t.Context())
			return err
		})
		return slices.ContainsFunc(found, func(f core.Finding) bool {
			return f.Setting == setting && strings.HasPrefix(f.Problem, node+": ")
		})
	}
	primary, replica := c.Primaries[1], c.Replicas[2]
	for _, tc := range []struct {
		node                    *proctest.Redis
		setting, value, finding string
	}{
		{primary, "maxmemory-policy", "allkeys-lru", "maxmemory-policy"},
		{primary, "cluster-require-full-coverage", "no", "cluster-require-full-coverage"},
		{replica, "appendfsync", "no", "appendfsync"},
		{replica, "maxmemory-policy", "allkeys-lru", "maxmemory-policy"},
	} {
		if find(tc.finding, tc.node.Addr) {
			t.Errorf("%s of %s is found too early", tc.finding, tc.node.Addr)
		}
		if err := raw(t, tc.node).ConfigSet(t.Context(), tc.setting, tc.value).Err(); err != nil {
			t.Fatal(err)
		}
		// The cluster takes a moment to list a new replica.
		waitfor.Condition(t, tc.finding+" of "+tc.node.Addr+" is found", func() bool { return find(tc.finding, tc.node.Addr) })
	}
	if _, err := tryOpen(t.Context(), c.URL("")); err == nil || !strings.Contains(err.Error(), "node "+primary.Addr+": maxmemory-policy") {
		t.Errorf("open with a node that evicts: %v", err)
	}
	if find("replicas", primary.Addr) {
		t.Error("a primary with a replica is said to have none")
	}
	down := c.Replicas[1]
	if find("replica", down.Addr) {
		t.Error("a replica that is up is said to be down")
	}
	down.Kill()
	if !find("replica", down.Addr) {
		t.Error("a replica that is down is not told of")
	}
	c.DetectFailures()
	waitfor.Success(t, "a primary without replicas is told of", func() error {
		if !find("replicas", primary.Addr) {
			return errors.New("it is not")
		}
		return nil
	})
	waitfor.Success(t, "all nodes have given the replica up", func() error {
		for _, r := range c.Primaries {
			text, err := raw(t, r).ClusterNodes(t.Context()).Result()
			if err != nil {
				return err
			}
			if len(parseFailedNodes(text)) == 0 {
				return fmt.Errorf("by the word of %s none has failed:\n%s", r.Addr, text)
			}
		}
		return nil
	})
	if !find("replica", down.Addr) {
		t.Error("a replica that is down for long is told of no more")
	}
	down.Start()
	waitfor.Success(t, "the replica is told of no more", func() error {
		if find("replica", down.Addr) || find("replicas", primary.Addr) {
			return errors.New("it is")
		}
		return nil
	})
}

func TestParseFailedNodes(t *testing.T) {
	text := "a1 127.0.0.1:7000@17000 myself,master - 0 0 1 connected 0-5460\n" +
		"b2 127.0.0.1:7001@17001 slave,fail a1 1700000000000 1700000000000 1 connected\n" +
		"c3 127.0.0.1:7002@17002,n3.example master,fail - 1700000000000 1700000000000 2 disconnected\n" +
		"d4 127.0.0.1:7003@17003 slave,fail? a1 1700000000000 1700000000000 1 connected\n" +
		"e5 [::1\n"
	want := []failedNode{{"b2", "127.0.0.1:7001"}, {"c3", "127.0.0.1:7002"}}
	if got := parseFailedNodes(text); !slices.Equal(got, want) {
		t.Errorf("failed are %v, want %v", got, want)
	}
}

func TestRelease_ClusterOpenRefuses(t *testing.T) {
	t.Parallel()
	c, single := proctest.StartCluster(t), proctest.StartRedis(t)
	for _, tc := range []struct{ url, want string }{
		{c.Primaries[0].URL(""), "use redis+cluster://"},
		{"redis+cluster://" + single.Addr, "use redis://"},
	} {
		if _, err := tryOpen(t.Context(), tc.url); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("open %s: %v, want %q", tc.url, err, tc.want)
		}
	}
	// One reachable node is enough to discover the others.
	single.Kill()
	s := open(t, "redis+cluster://"+single.Addr+","+c.Primaries[2].Addr)
	if got := len(s.current().nodes); got != len(c.Primaries) {
		t.Errorf("%d nodes are found", got)
	}
	c.Primaries[1].Kill()
	if _, err := tryOpen(t.Context(), c.URL("")); err == nil || !strings.Contains(err.Error(), c.Primaries[1].Addr) {
		t.Errorf("open with a node that is down: %v", err)
	}
}

// TestRelease_ClusterLeastPrivileges checks that the documented ACL rule covers every store operation,
// including during a slot migration.
func TestRelease_ClusterLeastPrivileges(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t)
	rule := append(aclRule("belfry"), "+cluster|slots", "+cluster|info", "+cluster|nodes", "+asking")
	for _, r := range c.Primaries {
		if err := raw(t, r).ACLSetUser(t.Context(), "pod", rule...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	s := open(t, strings.Replace(c.URL(""), "://", "://pod:secret@", 1))
	createAll(t, s)
	key := keyPerShard()[0]
	from := slices.IndexFunc(c.Primaries, func(r *proctest.Redis) bool { return r.Addr == s.current().of(0).addr })
	c.Migrate(slotOf(0), c.Primaries[from], c.Primaries[(from+1)%len(c.Primaries)], func() {
		if got := get(t, s, key); string(got.State) != "one" {
			t.Errorf("in the midst of a migration the record is %+v", got)
		}
		if n := len(listAll(t, s, core.ListQuery{Limit: 1000})); n != shards {
			t.Errorf("in the midst of a migration %d records are listed", n)
		}
	})
	apply(t, s, core.Op{Old: get(t, s, key), Delete: true})
	if due := dueAll(t, s, epochDay, epochDay.Add(time.Second), 100); len(due) != shards-1 {
		t.Errorf("%d records are due", len(due))
	}
	if _, err := s.Log(t.Context(), core.LogQuery{Limit: 5}); err != nil {
		t.Error(err)
	}
	if _, err := s.Adopt(t.Context()); err != nil {
		t.Error(err)
	}
	if found, err := s.Check(t.Context()); err != nil || slices.Contains(settingsOf(found), "INFO") || slices.Contains(settingsOf(found), "CLUSTER NODES") {
		t.Errorf("findings are %+v, %v", found, err)
	}
	heard := watch(t, s)
	op := create(key, epochDay, "one")
	op.Announce = true
	apply(t, s, op)
	if got := next(t, heard); got.Key != key {
		t.Errorf("heard %+v", got)
	}
	doc, err := os.ReadFile("../../docs/operations/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	if more := strings.Join(rule[len(rule)-4:], " "); !strings.Contains(string(doc), more) {
		t.Errorf("docs/operations/redis.md does not tell of %s", more)
	}
	for _, r := range c.Primaries {
		if err := raw(t, r).ACLSetUser(t.Context(), "pod", "-cluster|nodes").Err(); err != nil {
			t.Fatal(err)
		}
	}
	if found, err := s.Check(t.Context()); err != nil || !slices.Contains(settingsOf(found), "CLUSTER NODES") {
		t.Errorf("without CLUSTER NODES findings are %+v, %v", found, err)
	}
}
