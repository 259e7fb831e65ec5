package storeio_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// storeWithTies returns a store in which the record "a" has one incident for each slot. Each element
// of ties is a number of consecutive incidents that have the same time.
func storeWithTies(t *testing.T, ties ...int) (store core.Store, entries int) {
	t.Helper()
	op := core.Op{Old: core.Record{Key: "a"}, New: core.Record{State: []byte("{}")}}
	for second, tied := range ties {
		for range tied {
			slot := len(op.History)
			at := time.Unix(int64(second+1), 0).UTC()
			op.History = append(op.History, core.Entry{Slot: slot, Time: at, Data: []byte(strconv.Itoa(slot)), Incident: true})
		}
	}
	store = memory.New()
	applied, err := store.Apply(t.Context(), []core.Op{op})
	if err != nil || applied.Results[0].Err != nil {
		t.Fatal(applied, err)
	}
	return store, len(op.History)
}

func TestLogPagesReturnEachTiedEntryOnce(t *testing.T) {
	store, entries := storeWithTies(t, 1, 7, 1, 1, 3, 12, 2)
	for _, key := range []string{"a", ""} {
		for limit := 1; limit <= entries+1; limit++ {
			var slots []int
			for page, err := range storeio.LogPages(t.Context(), store.Log, core.LogQuery{Key: key, Limit: limit}) {
				if err != nil {
					t.Fatal(err)
				}
				for _, entry := range page {
					slots = append(slots, entry.Slot)
				}
			}
			slices.Sort(slots)
			if len(slots) != entries || len(slices.Compact(slices.Clone(slots))) != entries {
				t.Errorf("log %q in pages of %d: got the slots %v, want each of %d once", key, limit, slots, entries)
			}
		}
	}
}

func TestSmallHistoryNeedsOneRead(t *testing.T) {
	store, entries := storeWithTies(t, 3, 3)
	reads := 0
	history, err := storeio.History(t.Context(), func(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
		reads++
		return store.Log(ctx, q)
	}, "a")
	if err != nil || len(history) != entries || reads != 1 {
		t.Errorf("got %d of %d entries in %d reads: %v", len(history), entries, reads, err)
	}
}
