package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// allStripes returns the stripes 0 to n-1.
func allStripes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// wholeDue reads pages of due records until it gets an empty page.
func wholeDue(t *testing.T, s *Store, q core.DueQuery) (all []core.Record) {
	t.Helper()
	for range 1000 {
		page, err := s.Due(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		if len(page) == 0 {
			return all
		}
		if len(page) > q.Limit {
			t.Fatalf("a page of %d records, the limit is %d", len(page), q.Limit)
		}
		all = append(all, page...)
		q.From, q.AfterKey = page[len(page)-1].Due, page[len(page)-1].Key
	}
	t.Fatal("after 1,000 pages there is no end")
	return nil
}

// TestDuePages reads due records with various page sizes, from many small stripes and one large
// stripe.
func TestDuePages(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	var ops []core.Op
	for i, op := range creations("a", core.MaxBatch, 50) {
		if op.Old.Stripe = i * 4 % 4096; i%3 == 0 {
			op.Old.Stripe = 77
		}
		op.New.Due = time.UnixMicro(int64(2_000_000_000_000_000 + i/10))
		ops = append(ops, op)
	}
	_, want := apply(t, s, ops)
	slices.SortFunc(want, func(a, b core.Record) int { return cmp.Or(a.Due.Compare(b.Due), strings.Compare(a.Key, b.Key)) })
	for _, limit := range []int{64, 500, 999, 1000, 10000} {
		got := wholeDue(t, s, core.DueQuery{Queue: "q", Stripes: allStripes(4096), To: time.UnixMicro(1 << 60), Limit: limit})
		if len(got) != len(want) {
			t.Fatalf("in pages of %d: %d records of %d", limit, len(got), len(want))
		}
		for i := range got {
			if got[i].Key != want[i].Key || got[i].Version != want[i].Version || !got[i].Due.Equal(want[i].Due) {
				t.Fatalf("in pages of %d: place %d is %q at %v, want %q at %v", limit, i, got[i].Key, got[i].Due, want[i].Key, want[i].Due)
			}
		}
	}
}

// TestStrayEntries checks that Due skips stale index entries and a corrupt record, and returns the
// records after them.
func TestStrayEntries(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, c := open(t, e.URL("")), e.Client(t)
	ops := creations("z", 1, 10)
	ops = append(ops, creations("newer", 1, 10)...)
	_, recs := apply(t, s, ops)
	for i := range 300 {
		write(t, c, s.keys.due("q", 0, time.UnixMicro(int64(1000+i)), fmt.Sprint("none-", i)), "")
	}
	write(t, c, s.keys.due("q", 0, time.UnixMicro(5000), recs[0].Key), "") // a stale entry for an existing record
	write(t, c, s.keys.record(recs[1].Key), string([]byte{format + 1}))
	got := wholeDue(t, s, core.DueQuery{Queue: "q", Stripes: []int{0}, To: time.UnixMicro(1 << 60), Limit: 10})
	if len(got) != 1 || got[0].Key != recs[0].Key {
		t.Errorf("due are %+v, want one record", got)
	}
	if _, err := s.Get(t.Context(), core.GetQuery{Keys: []string{recs[1].Key}}); !errors.Is(err, core.ErrFormat) {
		t.Errorf("get of a newer format: %v", err)
	}
	if _, err := s.List(t.Context(), core.ListQuery{Limit: 10}); !errors.Is(err, core.ErrFormat) {
		t.Errorf("list of a newer format: %v", err)
	}
}

func write(t *testing.T, c *clientv3.Client, key, value string) {
	t.Helper()
	if _, err := c.Put(t.Context(), key, value); err != nil {
		t.Fatal(err)
	}
}

// TestDueAmidCompaction reads while every revision is compacted immediately.
func TestDueAmidCompaction(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, writer, c := open(t, e.URL("")), open(t, e.URL("")), e.Client(t)
	_, recs := apply(t, s, creations("a", 200, 10))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		done <- func() error {
			r := recs[0]
			for ctx.Err() == nil {
				a, err := writer.Apply(t.Context(), []core.Op{{Old: r, New: r}})
				if err != nil {
					return err
				}
				r.Version = a.Results[0].Version
				if _, err := c.Compact(t.Context(), int64(r.Version)); err != nil {
					return err
				}
			}
			return nil
		}()
	}()
	for range 50 {
		got := wholeDue(t, s, core.DueQuery{Queue: "q", Stripes: allStripes(64), To: time.UnixMicro(1 << 60), Limit: 100})
		if len(got) != len(recs) {
			t.Errorf("%d records are due of %d", len(got), len(recs))
			break
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestSlowPage checks that List requests fewer records after a large page times out.
func TestSlowPage(t *testing.T) {
	f := startFake(t, "3.6.0")
	withGrowingTimeout(t, "a new store lists a page", func(timeout time.Duration) error {
		f.most.Store(0)
		s := open(t, "etcd://"+f.addr)
		setTimeout(s, timeout)
		f.most.Store(table.PageBytes / core.MaxSpec)
		_, err := s.List(t.Context(), core.ListQuery{Limit: 200, Spec: true})
		return err
	})
}

// TestTrim exceeds the incident limit. The oldest incidents must be deleted and the newest 10,000
// kept.
func TestTrim(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, c := open(t, e.URL("")), e.Client(t)
	count := func() int64 {
		r, err := c.Get(t.Context(), s.keys.incidents(), clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			t.Fatal(err)
		}
		return r.Count
	}
	const written = 12_000
	for i := 0; i < written; {
		ops := creations(fmt.Sprint("a", i), 20, 10)
		for k := range ops {
			for slot := range core.MaxEntries {
				ops[k].History = append(ops[k].History, core.Entry{Slot: slot, Time: time.UnixMicro(int64(i)), Incident: true})
				i++
			}
		}
		apply(t, s, ops)
		s.calls.Wait() // the store starts no trim while an earlier trim is running
	}
	waitfor.Condition(t, "the oldest incidents are removed", func() bool { return count() < trimThreshold+20*core.MaxEntries })
	if n := count(); n < 10_000 {
		t.Errorf("%d incidents are left", n)
	}
	page, err := s.Log(t.Context(), core.LogQuery{Limit: core.MaxPage})
	if err != nil || len(page) != core.MaxPage {
		t.Fatalf("%d incidents can be read, %v", len(page), err)
	}
	for i := range page[1:] {
		if d := page[i].Time.Sub(page[i+1].Time); d != time.Microsecond {
			t.Fatalf("incident %d is %v older than the one before", i+1, d)
		}
	}
}

// TestTrimByMany checks that some short-lived clients start a trim even if each writes only a few
// incidents.
func TestTrimByMany(t *testing.T) {
	op := core.Op{History: make([]core.Entry, core.MaxEntries)}
	for i := range op.History {
		op.History[i].Incident = true
	}
	b := &batch{Ops: []core.Op{op}, Applied: core.Applied{Results: make([]core.Result, 1)}}
	looks := 0
	for range 200 {
		if s := newStore(Settings{}); s.trimState.due(b, &part{positions: []int{0}}) {
			looks++
		}
	}
	if looks == 0 {
		t.Errorf("nobody looked, and %d incidents were written", 200*core.MaxEntries)
	}
}
