package etcd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// TestRangeEnds pages through several key distributions in memory, using the estimated range ends.
// No key may be skipped, and far fewer keys must be visited than with unbounded ranges.
func TestRangeEnds(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	kinds := map[string]func(int) string{
		"numbers":  func(i int) string { return fmt.Sprintf("job/report-%06d", i) },
		"teams":    func(i int) string { return fmt.Sprintf("job/team-%d/report-%d", i%7, i) },
		"random":   func(int) string { return fmt.Sprintf("job/%x", rnd.Uint64()) },
		"anything": func(int) string { return "job/" + string(rune(1+rnd.IntN(0xd000))) + string(rune(1+rnd.IntN(100))) },
		"long":     func(i int) string { return "job/" + strings.Repeat("x", 400) + fmt.Sprint(i) },
	}
	for kind, key := range kinds {
		all := []string{"jo", "job", "job0", "zzz"}
		for i := range 20_000 {
			all = append(all, key(i))
		}
		slices.Sort(all)
		all = slices.Compact(all)
		for _, prefix := range []string{"job/", ""} {
			const limit = 200
			got, visited, requests := pageThrough(all, prefix, limit)
			want := slices.DeleteFunc(slices.Clone(all), func(k string) bool { return !strings.HasPrefix(k, prefix) })
			if !slices.Equal(got, want) {
				t.Errorf("%s under %q: %d keys of %d", kind, prefix, len(got), len(want))
			}
			if full := len(want) * len(want) / limit / 2; visited > full/3 || requests > 5*len(want)/limit+20 {
				t.Errorf("%s under %q: %d keys visited by %d requests, without ends it is %d by %d", kind, prefix, visited, requests, full, len(want)/limit)
			}
		}
	}
}

// pageThrough simulates Store.list on a sorted slice of keys.
func pageThrough(all []string, prefix string, limit int) (got []string, visited, requests int) {
	var l listHint
	for after := ""; ; {
		r := l.ends(prefix, after)
		from, end := prefix, r.next()
		if after != "" {
			from = nextKey(after)
		}
		var page []string
		for len(page) < limit {
			a, _ := slices.BinarySearch(all, from)
			b, _ := slices.BinarySearch(all, end)
			if end == "" {
				b = len(all)
				if prefix != "" {
					b, _ = slices.BinarySearch(all, prefixEnd(prefix))
				}
			}
			requests++
			visited += b - a
			some := all[a:min(b, a+limit-len(page))]
			page = append(page, some...)
			if len(page) == limit || end == "" {
				break
			}
			from, end = end, r.next()
		}
		if len(page) == 0 {
			return got, visited, requests
		}
		got = append(got, page...)
		after = page[len(page)-1]
		if len(page) == limit {
			l.record(page[0], after)
		}
	}
}

// TestBacklog reads due records page by page, like a pod that is catching up. Processed records
// leave the index while new records become due.
func TestBacklog(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	q := core.DueQuery{Queue: "q", Stripes: allStripes(64), To: time.UnixMicro(1 << 60), Limit: 50}
	due := make(map[string]core.Record)
	add := func(prefix string, gap int64) {
		ops := creations(prefix, 500, 10)
		for i := range ops {
			ops[i].New.Due = time.UnixMicro(1_900_000_000_000_000 + gap*int64(i)).UTC()
		}
		_, recs := apply(t, s, ops)
		for _, r := range recs {
			due[r.Key] = r
		}
	}
	add("even", 1_000_000)
	bounded := 0
	for round := 0; len(due) > 0; round++ {
		switch round {
		case 4:
			add("dense", 10)
		case 8:
			add("sparse", 1_000_000_000)
		}
		if _, ok := s.dueHints.estimateEnd(&q); ok {
			bounded++
		}
		page, err := s.Due(t.Context(), q)
		if err != nil || len(page) == 0 {
			t.Fatalf("round %d: %d of %d records, %v", round, len(page), len(due), err)
		}
		var ops []core.Op
		for _, r := range page {
			for _, other := range due {
				if other.Due.Before(r.Due) && !slices.ContainsFunc(page, func(p core.Record) bool { return p.Key == other.Key }) {
					t.Fatalf("round %d: %q at %v was left out before %q at %v", round, other.Key, other.Due, r.Key, r.Due)
				}
			}
			delete(due, r.Key)
			ops = append(ops, core.Op{Old: r, Delete: true})
		}
		apply(t, s, ops)
	}
	if bounded < 10 {
		t.Errorf("%d pages were looked for near the one before", bounded)
	}
	if got := wholeDue(t, s, q); len(got) != 0 {
		t.Errorf("%d records are left", len(got))
	}
	if len(s.dueHints.of) != 0 {
		t.Errorf("%+v is remembered of no backlog", s.dueHints.of)
	}
}

// TestDueInALargeQueue checks that ranges which end at the first stripe's page lose no records,
// even if many records share a due time.
func TestDueInALargeQueue(t *testing.T) {
	t.Parallel()
	s := open(t, etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL(""))
	ops := creations("task", 800, 1)
	for i := range ops {
		ops[i].Old.Stripe, ops[i].New.Due = i%3, time.UnixMicro(int64(1+i/150)<<32)
	}
	_, want := apply(t, s, ops)
	for _, limit := range []int{16, 1000} {
		got := wholeDue(t, s, core.DueQuery{Queue: "q", Stripes: allStripes(64), To: time.UnixMicro(1 << 53), Limit: limit})
		if !slices.EqualFunc(got, want, func(a, b core.Record) bool { return a.Key == b.Key }) {
			t.Errorf("limit %d: got %d records, want %d in order", limit, len(got), len(want))
		}
	}
	if s.dueHints.large["q"].IsZero() {
		t.Error("the queue was not recognized as large")
	}
}
