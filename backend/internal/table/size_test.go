package table_test

import (
	"testing"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// TestSize checks that the size covers the contents after random batches and after a restore, and
// that deletions give all of it back.
func TestSize(t *testing.T) {
	for seed := range uint64(10) {
		d, original := newDriver(seed), table.New()
		for range 100 {
			if err := d.apply(original); err != nil {
				t.Fatal(err)
			}
		}
		for _, tab := range []*table.Table{original, restored(t, original)} {
			var contents int64
			var deletions []core.Op
			for key, rec := range d.model {
				contents += int64(len(key) + len(rec.Spec) + len(rec.State))
				deletions = append(deletions, core.Op{Old: rec, Delete: true})
				if got := tab.SpecLen(key); got != len(rec.Spec) {
					t.Errorf("seed %d: the spec of %s has %d bytes, want %d", seed, key, got, len(rec.Spec))
				}
			}
			if size := tab.Size(); size < contents || size > 2*contents+500*int64(tab.Len()) {
				t.Errorf("seed %d: the size is %d for %d bytes in %d records", seed, size, contents, tab.Len())
			}
			if _, err := tab.Apply(deletions, d.now); err != nil || tab.Size() != 0 {
				t.Errorf("seed %d: the size of the emptied table is %d; error %v", seed, tab.Size(), err)
			}
		}
	}
}
