package table_test

import (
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

// The heap changes its ordering when it grows and when it shrinks. Paging must return every record
// in order at each size, even if most records have the same due time.
func TestDueOrderInAGrowingAndShrinkingHeap(t *testing.T) {
	t.Parallel()
	tab, random := table.New(), rand.New(rand.NewPCG(1, 2))
	var recs []core.Record
	write := func(r *core.Record) {
		next := *r
		next.Due = start.Add(time.Duration(random.IntN(3)) * time.Second)
		next.Version = put(t, tab, core.Op{Old: *r, New: next}, start)
		*r = next
	}
	for _, size := range []int{2047, 2048, 6000, 3000, 100, 2500} {
		for len(recs) < size {
			recs = append(recs, core.Record{Key: fmt.Sprint(random.Uint64()), Queue: "q"})
			write(&recs[len(recs)-1])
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
		q := core.DueQuery{Queue: "q", Stripes: []int{0}, From: start, To: start.Add(time.Hour), Limit: 97}
		for want := range slices.Chunk(recs, q.Limit) {
			page, err := tab.Due(q)
			if err != nil || !slices.EqualFunc(page, want, func(a, b core.Record) bool { return a.Key == b.Key }) {
				t.Fatalf("%d records: wrong page after %q: %v", size, q.AfterKey, err)
			}
			q.From, q.AfterKey = page[len(page)-1].Due, page[len(page)-1].Key
		}
	}
}
