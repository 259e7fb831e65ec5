package etcd

import (
	"errors"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// refusedFor checks that both empty and non-empty batches fail with an error that contains why, and
// change nothing.
func refusedFor(t *testing.T, s *Store, why string) {
	t.Helper()
	for _, ops := range [][]core.Op{creations("refused", 1, 1), nil, creations("refused", 1, 1)} {
		_, err := s.Apply(t.Context(), ops)
		if !errors.Is(err, core.ErrEpoch) || !strings.Contains(err.Error(), why) {
			t.Fatalf("a batch of %d: got %v, want %v: %s", len(ops), err, core.ErrEpoch, why)
		}
	}
	got, err := s.Get(t.Context(), core.GetQuery{Keys: []string{"refused-0000"}})
	if err != nil || got[0].Version != 0 {
		t.Fatalf("after the refusals there is %+v, %v", got, err)
	}
}

// follows makes adopter adopt the store, and checks that other is rejected at most once more.
func follows(t *testing.T, adopter, other *Store) {
	t.Helper()
	id, err := adopter.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, err = other.Apply(t.Context(), nil)
	if !errors.Is(err, core.ErrEpoch) {
		t.Errorf("the first batch after somebody's adoption: %v", err)
	}
	for _, s := range []*Store{adopter, other} {
		a, err := s.Apply(t.Context(), creations(id[:20]+s.markName(), 1, 1))
		if err != nil || a.Results[0].Err != nil || a.Epoch != id {
			t.Errorf("after the adoption: %+v, %v", a, err)
		}
	}
}

// TestRestored restores a backup while two clients are connected. A third client then writes until
// the revision exceeds every revision that the first two have seen.
func TestRestored(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, other := open(t, e.URL("")), open(t, e.URL(""))
	apply(t, s, creations("a", 1, 1))
	saved := e.Snapshot()
	apply(t, s, creations("b", 1, 1))
	apply(t, other, creations("c", 1, 1))
	e.Restore(saved)
	awaitReconnect(t, s, other)
	late := open(t, e.URL(""))
	for range 10 {
		_, recs := apply(t, late, creations("d", 1, 1))
		apply(t, late, []core.Op{{Old: recs[0], Delete: true}})
	}
	refusedFor(t, s, "gone back")
	refusedFor(t, other, "gone back")
	apply(t, late, creations("e", 1, 1)) // this client never saw the lost data
	follows(t, s, other)
	follows(t, other, s)
}

// TestRestoredRevision checks that a client that has only read detects a restore from the lower
// revision.
func TestRestoredRevision(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, writer := open(t, e.URL("")), open(t, e.URL(""))
	_, recs := apply(t, writer, creations("a", 1, 1))
	if _, err := s.Apply(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	saved := e.Snapshot()
	apply(t, writer, creations("b", 1, 1))
	requireRecords(t, s, recs)
	e.Restore(saved)
	awaitReconnect(t, s)
	if a, err := s.Apply(t.Context(), nil); err != nil { // this client has no mark, so this call only observes the revision
		t.Fatalf("the batch that notices: %+v, %v", a, err)
	}
	refusedFor(t, s, "gone back from revision")
}

// TestRestoredAhead restores a backup with a bumped revision, as etcd recommends for clusters with
// watchers.
func TestRestoredAhead(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, late := open(t, e.URL("")), open(t, e.URL(""))
	apply(t, s, creations("a", 1, 1))
	saved := e.Snapshot()
	apply(t, s, creations("b", 1, 1))
	apply(t, late, creations("c", 1, 1)) // this client's mark is not in the snapshot
	e.Restore(saved, "--bump-revision", "1000000", "--mark-compacted")
	awaitReconnect(t, s, late)
	refusedFor(t, s, "gone back")
	refusedFor(t, late, "gone back")
	follows(t, s, late)
}

// TestRestoredAsAnother restores a backup with a different cluster ID.
func TestRestoredAsAnother(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, other := open(t, e.URL("")), open(t, e.URL(""))
	apply(t, s, creations("a", 1, 1))
	apply(t, other, creations("b", 1, 1))
	saved := e.Snapshot()
	server, err := s.Apply(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	apply(t, s, creations("c", 1, 1))
	e.Restore(saved, "--initial-cluster-token", "another")
	awaitReconnect(t, s, other)
	if _, err := s.Get(t.Context(), core.GetQuery{Keys: []string{"a"}}); err != nil {
		t.Fatal(err)
	}
	refusedFor(t, s, "the etcd cluster ID is")
	follows(t, s, other)
	after, err := s.Apply(t.Context(), nil)
	if err != nil || after.Server == server.Server {
		t.Errorf("another cluster is %q, %v, as the former one", after.Server, err)
	}
	op := creations("d", 1, 1)
	op[0].Server = server.Server
	if a, err := s.Apply(t.Context(), op); err != nil || !errors.Is(a.Results[0].Err, core.ErrMoved) {
		t.Errorf("an operation for the former cluster: %+v, %v", a.Results, err)
	}
}

// TestEmptied deletes either all keys or only the epoch key. A new client starts a new epoch, and
// existing clients are rejected until the store is adopted.
func TestEmptied(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	for name, from := range map[string]string{"all": "all/", "the epoch": "the epoch/e"} {
		url := e.URL("prefix=" + strings.ReplaceAll(name, " ", "."))
		from := strings.ReplaceAll(from, " ", ".")
		s, other := open(t, url), open(t, url)
		apply(t, s, creations("a", 1, 1))
		apply(t, other, creations("b", 1, 1))
		if _, err := e.Client(t).Delete(t.Context(), from, clientv3.WithPrefix()); err != nil {
			t.Fatal(err)
		}
		refusedFor(t, s, "empty")
		apply(t, open(t, url), creations("c", 1, 1))
		refusedFor(t, s, "but it had epoch")
		follows(t, s, other)
	}
}

// TestMuchDeleted checks that deleting and compacting everything a client wrote is not mistaken for
// a rollback.
func TestMuchDeleted(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, other := open(t, e.URL("")), open(t, e.URL(""))
	for range 3 {
		_, recs := apply(t, s, creations("a", 20, 1))
		for i := range recs {
			_, _ = apply(t, other, []core.Op{{Old: recs[i], Delete: true}})
		}
		if _, err := e.Client(t).Compact(t.Context(), revisionOf(t, other)); err != nil {
			t.Fatal(err)
		}
	}
	apply(t, s, creations("b", 1, 1))
}

// TestConcurrentInit checks that clients that open a new store concurrently agree on the epoch.
func TestConcurrentInit(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	const clients = 10
	ids := make(chan string, clients)
	for range clients {
		s := open(t, e.URL(""))
		go func() {
			a, err := s.Apply(t.Context(), creations(s.markName(), 1, 1))
			if err != nil {
				t.Error(err)
			}
			ids <- a.Epoch
		}()
	}
	first := <-ids
	for range clients - 1 {
		if id := <-ids; id != first {
			t.Errorf("epochs %q and %q", first, id)
		}
	}
}

// TestNewerStore opens a store that has a newer format version.
func TestNewerStore(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	write(t, e.Client(t), s.keys.format(), "2")
	if _, err := s.Apply(t.Context(), creations("a", 1, 1)); !errors.Is(err, core.ErrFormat) {
		t.Errorf("a store of format 2: %v", err)
	}
	if _, err := s.Adopt(t.Context()); !errors.Is(err, core.ErrFormat) {
		t.Errorf("adoption of a store of format 2: %v", err)
	}
}

// TestReplacedEpochs checks the limit on the number of replaced epochs that an epoch lists.
func TestReplacedEpochs(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, other := open(t, e.URL("")), open(t, e.URL(""))
	apply(t, other, creations("a", 1, 1))
	apply(t, s, creations("b", 1, 1))
	for range maxReplacedEpochs {
		if _, err := s.Adopt(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := other.Apply(t.Context(), nil); !errors.Is(err, core.ErrEpoch) || !strings.Contains(err.Error(), "replaced epoch") {
		t.Errorf("after %d adoptions: %v", maxReplacedEpochs, err)
	}
	apply(t, other, creations("c", 1, 1))
	for range maxReplacedEpochs + 1 {
		if _, err := s.Adopt(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	refusedFor(t, other, "but it had epoch")
}

// TestSharedMark makes two clients that share a mark write concurrently.
func TestSharedMark(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, other := open(t, e.URL("")), open(t, e.URL(""))
	other.tracker.slot = s.tracker.slot
	done := make(chan struct{})
	write := func(s *Store, prefix string) {
		defer func() { done <- struct{}{} }()
		for i := range 100 {
			a, err := s.Apply(t.Context(), creations(prefix+time.UnixMicro(int64(i)).String(), 2, 1))
			if err != nil || a.Results[0].Err != nil {
				t.Error(err, a.Results)
				return
			}
		}
	}
	for n, s := range []*Store{s, other, s, other} {
		go write(s, string(rune('a'+n)))
	}
	for range 4 {
		<-done
	}
}

// TestLateAnswer checks that responses to requests from before an adoption are not mistaken for a
// rollback.
func TestLateAnswer(t *testing.T) {
	header := func(cluster uint64, revision int64) *pb.ResponseHeader {
		return &pb.ResponseHeader{ClusterId: cluster, Revision: revision}
	}
	for _, tc := range []struct {
		name string
		late *pb.ResponseHeader
	}{
		{"from the new life", header(2, 60)},
		{"from the old life", header(1, 100)},
	} {
		var l epochTracker
		l.reset(epoch{ID: "a"}, "a", header(1, 100))
		asked := l.snapshot()
		l.reset(epoch{ID: "b", Replaced: []string{"a"}}, "b", header(2, 50))
		l.observe(tc.late, asked)
		l.observe(header(2, 61), l.snapshot())
		if g, ask := l.guard(); ask || g.maxRevision != 61 || g.cluster != 2 {
			t.Errorf("%s: asks: %t, knows %+v, lost %v", tc.name, ask, g, l.rollback)
		}
	}

	var l epochTracker
	l.reset(epoch{ID: "a"}, "a", header(1, 100))
	l.observe(header(1, 99), l.snapshot())
	if !errors.Is(l.rollback, core.ErrEpoch) {
		t.Errorf("a store that has gone back is trusted: %v", l.rollback)
	}
}
