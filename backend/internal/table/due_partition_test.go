package table_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Leaves split and merge as the index grows and shrinks. Paging must return every record in order at
// each size, whether few or most records share a due time.
func TestDueOrderInAGrowingAndShrinkingIndex(t *testing.T) {
	t.Parallel()
	for _, times := range []int{1, 3, 100, 3600} {
		checkDueOrder(t, times)
	}
}

// checkDueOrder runs the test with the given number of distinct due times.
func checkDueOrder(t *testing.T, times int) {
	t.Helper()
	tab, random := table.New(), rand.New(rand.NewPCG(1, 2))
	var recs []core.Record
	write := func(r *core.Record) {
		next := *r
		next.Due = start.Add(time.Duration(random.IntN(times)) * time.Second)
		next.Version = put(t, tab, core.Op{Old: *r, New: next}, start)
		*r = next
	}
	for _, size := range []int{190, 4000, 1000, 10, 1500} {
		for len(recs) < size {
			recs = append(recs, core.Record{Key: fmt.Sprint(random.Uint64()), Queue: "q", Stripe: random.IntN(3)})
			write(&recs[len(recs)-1])
		}
		if size == 1000 { // a restore builds the leaves differently
			var snapshot bytes.Buffer
			err := tab.Snapshot(&snapshot)
			if err == nil {
				tab, err = table.Restore(&snapshot)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		random.Shuffle(len(recs), func(a, b int) { recs[a], recs[b] = recs[b], recs[a] })
		for _, r := range recs[size:] {
			put(t, tab, core.Op{Old: r, Delete: true}, start)
		}
		recs = recs[:size]
		for i := range size / 2 {
			write(&recs[i])
		}
		slices.SortFunc(recs, func(a, b core.Record) int { return cmp.Or(a.Due.Compare(b.Due), strings.Compare(a.Key, b.Key)) })
		q := core.DueQuery{Queue: "q", Stripes: []int{0, 1, 2}, From: start, To: start.Add(time.Hour), Limit: 97}
		for want := range slices.Chunk(recs, q.Limit) {
			page, err := tab.Due(q)
			if err != nil || !slices.EqualFunc(page, want, func(a, b core.Record) bool { return a.Key == b.Key }) {
				t.Fatalf("%d records: wrong page after %q: %v", size, q.AfterKey, err)
			}
			bounded := q
			bounded.To = want[random.IntN(len(want))].Due
			n := slices.IndexFunc(want, func(r core.Record) bool { return r.Due.Equal(bounded.To) })
			if part, err := tab.Due(bounded); err != nil || len(part) != n {
				t.Fatalf("%d records: got %d before %v, want %d: %v", size, len(part), bounded.To, n, err)
			}
			q.From, q.AfterKey = page[len(page)-1].Due, page[len(page)-1].Key
		}
	}
}
