package core_test

import (
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// BenchmarkPut stores 1,000 new jobs in a memory store, so it mostly measures the client's work.
func BenchmarkPut(b *testing.B) {
	all := clustertest.Jobs(1000, false)
	b.ReportAllocs()
	for b.Loop() {
		store := memory.New()
		s, err := core.New(store, nil)
		if err != nil {
			b.Fatal(err)
		}
		if err := s.Put(b.Context(), all...); err != nil {
			b.Fatal(err)
		}
		if err := store.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
