package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// openUnchecked connects to a cluster that Open would reject.
func openUnchecked(t *testing.T, url string) *Store {
	t.Helper()
	settings, err := ParseURL(url)
	if err == nil {
		err = settings.complete()
	}
	if err != nil {
		t.Fatal(err)
	}
	s := newStore(settings)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// creations returns operations that create n records, each with a State of the given size.
func creations(prefix string, n, state int) []core.Op {
	ops := make([]core.Op, n)
	for i := range ops {
		ops[i] = core.Op{
			Old: core.Record{Key: fmt.Sprintf("%s-%04d", prefix, i), Stripe: i % 64},
			New: core.Record{Queue: "q", Due: time.UnixMicro(int64(1_900_000_000_000_000 + i)), State: bytes.Repeat([]byte("x"), state), Spec: []byte("spec")},
		}
	}
	return ops
}

// apply applies ops and fails the test unless all of them succeed. It returns the number of
// transactions used and the resulting records.
func apply(t *testing.T, s *Store, ops []core.Op) (txns int64, recs []core.Record) {
	t.Helper()
	before := revisionOf(t, s)
	a, err := s.Apply(t.Context(), ops)
	if err != nil {
		t.Fatal(err)
	}
	for i, res := range a.Results {
		if res.Err != nil {
			t.Fatalf("operation %d of %d: %v", i, len(ops), res.Err)
		}
		r := ops[i].New
		r.Key, r.Stripe, r.Version = ops[i].Old.Key, ops[i].Old.Stripe, res.Version
		recs = append(recs, r)
	}
	return revisionOf(t, s) - before, recs
}

// revisionOf returns the store's revision, which counts the transactions that changed data.
func revisionOf(t *testing.T, s *Store) (revision int64) {
	t.Helper()
	if _, err := s.Apply(t.Context(), nil); err != nil { // creates the epoch if there is none
		t.Fatal(err)
	}
	err := s.read(t.Context(), func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Get(ctx, s.keys.epoch())
		if err == nil {
			revision = r.Header.GetRevision()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

// requireRecords reads the records in want and fails the test if the stored records differ.
func requireRecords(t *testing.T, s *Store, want []core.Record) {
	t.Helper()
	var keys []string
	for i := range want {
		keys = append(keys, want[i].Key)
	}
	got, err := s.Get(t.Context(), core.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		t.Fatal(err)
	}
	for i := range got {
		if got[i].Version != want[i].Version || !bytes.Equal(got[i].Spec, want[i].Spec) || !bytes.Equal(got[i].State, want[i].State) {
			t.Fatalf("record %d is %.200v, want %.200v", i, got[i], want[i])
		}
	}
}

// TestConflictIsOneMoment checks that a conflict returns a matching State and Spec while other
// clients write both.
func TestConflictIsOneMoment(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, writer := open(t, e.URL("")), open(t, e.URL(""))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var written atomic.Int64
	wg.Go(func() {
		r := core.Record{Key: "a"}
		for i := 0; ctx.Err() == nil; i++ {
			text := fmt.Appendf(nil, "%d", i)
			a, err := writer.Apply(t.Context(), []core.Op{{Old: r, New: core.Record{State: text, Spec: text}}})
			if err != nil || a.Results[0].Err != nil {
				t.Errorf("write %d: %v %+v", i, err, a.Results)
				return
			}
			r.Version = a.Results[0].Version
			written.Add(1)
		}
	})
	defer wg.Wait()
	defer cancel()
	waitfor.Condition(t, "something is written", func() bool { return written.Load() > 0 || t.Failed() })
	before := written.Load()
	for i := 0; (i < 200 || written.Load() < before+2) && !t.Failed(); i++ {
		a, err := s.Apply(t.Context(), []core.Op{{Old: core.Record{Key: "a", Version: 1 << 62}, New: core.Record{Spec: []byte("x")}}})
		if err != nil || !errors.Is(a.Results[0].Err, core.ErrConflict) {
			t.Fatalf("%v, %+v", err, a.Results)
		}
		if cur := a.Results[0].Current; len(cur.State) == 0 || !bytes.Equal(cur.State, cur.Spec) {
			t.Fatalf("the conflict has State %q and Spec %q", cur.State, cur.Spec)
		}
	}
}

// TestIndexStays checks that a write does not rewrite an unchanged due index entry.
func TestIndexStays(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	_, recs := apply(t, s, creations("a", 1, 10))
	at, begun := s.keys.due("q", 0, recs[0].Due, recs[0].Key), recs[0].Due
	for _, step := range []struct {
		later time.Duration
		moves bool
	}{{0, false}, {time.Second, true}, {time.Second + 999*time.Nanosecond, false}, {-time.Hour, true}} {
		op := core.Op{Old: recs[0], New: recs[0]}
		op.New.Due = begun.Add(step.later)
		before := entryRevision(t, e.Client(t), at)
		_, recs = apply(t, s, []core.Op{op})
		if after := entryRevision(t, e.Client(t), at); (after == 0) != step.moves || !step.moves && after != before {
			t.Errorf("due %v later: the entry was of revision %d and is of %d", step.later, before, after)
		}
		at = s.keys.due("q", 0, recs[0].Due, recs[0].Key)
		if entryRevision(t, e.Client(t), at) == 0 {
			t.Errorf("due %v later: there is no entry", step.later)
		}
	}
}

// entryRevision returns the revision at which a key was last written, or 0 if the key does not
// exist.
func entryRevision(t *testing.T, c *clientv3.Client, key string) int64 {
	t.Helper()
	r, err := c.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Kvs) == 0 {
		return 0
	}
	return r.Kvs[0].GetModRevision()
}
