package storage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/base/percentile"
)

// BenchmarkAppendDuringTruncation reports the latency of appends while 64 MiB of the log are deleted.
func BenchmarkAppendDuringTruncation(b *testing.B) {
	for _, size := range []int{200, 8 << 10, 256 << 10} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			d := mustOpen(b, b.TempDir())
			d.logSize.background.Store(true)
			var last uint64
			store := func(count, size int) {
				entries := make([]*hraft.Log, count)
				for i := range entries {
					last++
					entries[i] = &hraft.Log{Index: last, Term: 1, Data: make([]byte, size)}
				}
				if err := d.LogStore().StoreLogs(entries); err != nil {
					b.Fatal(err)
				}
			}

			var waits []time.Duration
			for b.Loop() {
				b.StopTimer()
				for range 64 {
					store(1<<20/size, size)
				}
				covered := last
				d.logSize.recordSnapshot(covered, 0)
				b.StartTimer()

				done := make(chan error, 1)
				go func() { done <- d.LogStore().DeleteRange(1, covered) }()
				for len(done) == 0 {
					began := time.Now()
					store(1, 200)
					waits = append(waits, time.Since(began))
				}
				if err := <-done; err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(percentile.Of(waits, 99).Seconds()*1000, "ms/p99-append")
			b.ReportMetric(slices.Max(waits).Seconds()*1000, "ms/slowest-append")
		})
	}
}
