package table_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

const (
	benchStripes = 64
	million      = 1_000_000
)

// These constants model a job as the scheduler stores it: a 16-byte ID, a 30-byte payload, a
// 15-byte schedule and a 6-byte handler name. The three states are for a job that has never run, a
// job that runs rarely, and a job that runs every few seconds.
const (
	benchSpec = `{"rev":1795526585202068,"id":"job-%012d","handler":"record",` +
		`"payload":{"account":12345,"kind":"bill"},"schedule":"every 10m12.75s"}`
	freshState  = `{"f":1,"r":1795526585202068,"e":"k3v9q2xa","c":1795526590000000,"n":[]}`
	seldomState = `{"f":1,"r":1795526585202068,"e":"k3v9q2xa","c":1795526590000000,` +
		`"l":1795526585000000,"cl":1,"n":[1,1]}`
	busyState = `{"f":1,"r":1795526585202068,"e":"k3v9q2xa","c":1795526620000000,"l":1795526615000000,` +
		`"b":1795526615000000,"t":1795526614995708,"cl":6,"s":6,` +
		`"o":[[1795526595000,1],[5000,1],[5000,1],[5000,1],[5000,1,1]],"n":[6,6]}`
)

// benchJobs returns a job record for each number. All are due within an hour.
func benchJobs(numbers []int, state string) []core.Record {
	recs := make([]core.Record, len(numbers))
	for i, number := range numbers {
		key := fmt.Sprintf("job/job-%012d", number)
		recs[i] = core.Record{
			Key:    key,
			Queue:  "default",
			Stripe: core.StripeOf(key, benchStripes),
			Due:    start.Add(time.Duration(rand.IntN(3600)) * time.Second),
			State:  []byte(state),
			Spec:   fmt.Appendf(nil, benchSpec, number),
		}
	}
	return recs
}

// jobs returns a table of n jobs inserted in random order, and their records without Specs.
func jobs(tb testing.TB, n int, state string) (*table.Table, []core.Record) {
	tb.Helper()
	tab := table.New()
	all := make([]core.Record, 0, n)
	for numbers := range slices.Chunk(rand.Perm(n), core.MaxBatch) {
		recs := benchJobs(numbers, state)
		create(tb, tab, recs)
		all = append(all, recs...)
	}
	return tab, all
}

// create inserts recs into the table. It sets their versions and clears their Specs.
func create(tb testing.TB, tab *table.Table, recs []core.Record) {
	tb.Helper()
	ops := make([]core.Op, len(recs))
	for i, r := range recs {
		ops[i] = core.Op{Old: core.Record{Key: r.Key, Stripe: r.Stripe}, New: r}
	}
	results, err := tab.Apply(ops, start)
	if err != nil {
		tb.Fatal(err)
	}
	for i := range results {
		recs[i].Version, recs[i].Spec = results[i].Version, nil
	}
}

// move postpones the due time of each record by an hour.
func move(tb testing.TB, tab *table.Table, recs []core.Record, ops []core.Op) {
	tb.Helper()
	for i, r := range recs {
		ops[i].Old, ops[i].New = r, r
		ops[i].New.Due = r.Due.Add(time.Hour)
	}
	results, err := tab.Apply(ops[:len(recs)], start)
	if err != nil {
		tb.Fatal(err)
	}
	for i, res := range results {
		recs[i].Version, recs[i].Due = res.Version, ops[i].New.Due
	}
}

// BenchmarkMove postpones random jobs by an hour, in batches of 128. One op is one job.
func BenchmarkMove(b *testing.B) {
	for _, n := range []int{100_000, million} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			tab, recs := jobs(b, n, busyState)
			const batch = 128
			ops := make([]core.Op, batch)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if i%batch > 0 {
					continue // already handled in the previous batch
				}
				from := rand.IntN(n - batch)
				move(b, tab, recs[from:from+batch], ops)
			}
		})
	}
}

// BenchmarkDue reads the first 256 records due in a one-second range. One op is one page.
func BenchmarkDue(b *testing.B) {
	tab, _ := jobs(b, million, busyState)
	stripes := make([]int, benchStripes/4)
	for i := range stripes {
		stripes[i] = i * 4
	}
	for i := 0; b.Loop(); i++ {
		from := start.Add(time.Duration(i%60) * time.Second)
		q := core.DueQuery{Queue: "default", Stripes: stripes, From: from, To: from.Add(time.Second), Limit: 256}
		if _, err := tab.Due(q); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCreateDelete creates and deletes one job among a million, and lists a page after each
// change. Sessions use the table this way.
func BenchmarkCreateDelete(b *testing.B) {
	tab, _ := jobs(b, million, freshState)
	key := "job/job-000000500000/x"
	for b.Loop() {
		results, err := tab.Apply([]core.Op{{Old: core.Record{Key: key}}}, start)
		if err != nil {
			b.Fatal(err)
		}
		old := core.Record{Key: key, Version: results[0].Version}
		if _, err := tab.List(core.ListQuery{Prefix: key, Limit: 10}); err != nil {
			b.Fatal(err)
		}
		if _, err := tab.Apply([]core.Op{{Old: old, Delete: true}}, start); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkGrow creates a million jobs in random order, in batches of a thousand, and reports the
// slowest batch.
func BenchmarkGrow(b *testing.B) {
	for b.Loop() {
		tab := table.New()
		var worst time.Duration
		for numbers := range slices.Chunk(rand.Perm(million), core.MaxBatch) {
			b.StopTimer()
			recs := benchJobs(numbers, freshState)
			b.StartTimer()
			began := time.Now()
			create(b, tab, recs)
			worst = max(worst, time.Since(began))
		}
		b.ReportMetric(worst.Seconds()*1e3, "ms-worst")
	}
}

// BenchmarkSnapshot writes a snapshot of a million jobs while they are updated concurrently in
// batches of a thousand. It reports the duration of Freeze, the slowest batch including its lock
// wait, and the number of batches.
func BenchmarkSnapshot(b *testing.B) {
	tab, recs := jobs(b, million, busyState)
	ops := make([]core.Op, core.MaxBatch)
	var mu sync.RWMutex
	var wg sync.WaitGroup
	var frozen, worst time.Duration
	runtime.GC()
	for b.Loop() {
		began := time.Now()
		mu.Lock()
		image := tab.Freeze(mu.RLocker())
		mu.Unlock()
		frozen = max(frozen, time.Since(began))
		done := make(chan int64)
		wg.Go(func() {
			n, err := image.WriteTo(io.Discard)
			if err != nil {
				b.Error(err)
			}
			done <- n
		})
		for batches := 0; ; batches++ {
			select {
			case n := <-done:
				b.SetBytes(n)
				b.ReportMetric(frozen.Seconds()*1e3, "ms-freeze")
				b.ReportMetric(worst.Seconds()*1e3, "ms-worst")
				b.ReportMetric(float64(batches), "batches")
			default:
				from := rand.IntN(million - core.MaxBatch)
				began := time.Now()
				mu.Lock()
				move(b, tab, recs[from:from+core.MaxBatch], ops)
				mu.Unlock()
				worst = max(worst, time.Since(began))
				continue
			}
			break
		}
		wg.Wait()
	}
}

// BenchmarkWrite writes a snapshot of a million jobs without concurrent updates.
func BenchmarkWrite(b *testing.B) {
	tab, _ := jobs(b, million, busyState)
	for b.Loop() {
		if err := tab.Snapshot(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkRestore reads a snapshot of a million jobs.
func BenchmarkRestore(b *testing.B) {
	tab, _ := jobs(b, million, busyState)
	var snap bytes.Buffer
	if err := tab.Snapshot(&snap); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(snap.Len()))
	for b.Loop() {
		if _, err := table.Restore(bytes.NewReader(snap.Bytes())); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkMemory reports the heap usage per job in a table of a million jobs. The total includes
// the key, Spec, State, record and all indexes. It also reports how much of the total is overhead
// and how long a garbage collection takes. The sub-benchmarks vary the length of the State.
func BenchmarkMemory(b *testing.B) {
	for _, state := range []string{freshState, seldomState, busyState} {
		b.Run(fmt.Sprint(len(state)), func(b *testing.B) {
			own := benchJobs([]int{1}, state)[0]
			for b.Loop() {
				var before, after runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&before)
				tab, _ := jobs(b, million, state)
				runtime.GC()
				runtime.ReadMemStats(&after)
				began := time.Now()
				runtime.GC()
				b.ReportMetric(time.Since(began).Seconds()*1e3, "ms-gc")
				perJob := float64(after.HeapAlloc-before.HeapAlloc) / million
				b.ReportMetric(perJob, "B/job")
				b.ReportMetric(perJob-float64(len(own.Key)+len(own.Spec)+len(own.State)), "B/job-overhead")
				runtime.KeepAlive(tab)
			}
		})
	}
}

// spaced returns a table of n jobs and their records in due order. Groups of the given size share a
// due time, and the groups are one millisecond apart.
func spaced(tb testing.TB, n, group int) (*table.Table, []core.Record) {
	tb.Helper()
	tab, recs := table.New(), benchJobs(rand.Perm(n), freshState)
	for i := range recs {
		recs[i].Due = start.Add(time.Duration(i/group) * time.Millisecond)
	}
	for batch := range slices.Chunk(recs, core.MaxBatch) {
		create(tb, tab, batch)
	}
	return tab, recs
}

// BenchmarkRecur postpones the earliest jobs, as a scheduler does. One op is one job.
func BenchmarkRecur(b *testing.B) {
	for _, n := range []int{100_000, million} {
		for _, group := range []int{1, n} {
			b.Run(fmt.Sprintf("jobs=%d/equal=%d", n, group), func(b *testing.B) {
				tab, recs := spaced(b, n, group)
				const batch = 100
				ops := make([]core.Op, batch)
				for i := 0; b.Loop(); i++ {
					if i%batch == 0 {
						move(b, tab, recs[i%n:][:batch], ops)
					}
				}
			})
		}
	}
}

// BenchmarkDueSeek reads a page of all stripes from a random cursor among a million records.
func BenchmarkDueSeek(b *testing.B) {
	for _, group := range []int{1, 5000} {
		tab, recs := spaced(b, million, group)
		for _, limit := range []int{16, 256, 1000} {
			b.Run(fmt.Sprintf("equal=%d/limit=%d", group, limit), func(b *testing.B) {
				q := core.DueQuery{Queue: "default", Stripes: rand.Perm(benchStripes), To: start.Add(time.Hour), Limit: limit}
				for b.Loop() {
					r := &recs[rand.IntN(million)]
					q.From, q.AfterKey = r.Due, r.Key
					if _, err := tab.Due(q); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
