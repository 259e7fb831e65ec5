package faults_test

import (
	"flag"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

var (
	tableFile = flag.String("table", "", "write the results to the marked tables in this file; rows of faults that did not run are kept")
	together  = flag.Int("together", 4, "number of faults to run in parallel")
)

// redisFaults returns the faults of the Redis table.
func redisFaults() []fault {
	return slices.Concat(
		killFaults(), freezeFaults(), serverFaults(), refusalFaults(), networkFaults(), lostResponseFaults(), clockFaults(), drainFaults(), logFaults(), failoverFaults(), sentinelFaults(),
	)
}

// TestRelease_Faults injects each fault into real pods that run 120 triggers per second on Redis,
// etcd or Raft. No trigger may be executed twice or be unaccounted for, fencing tokens must increase,
// and every job must run again after the fault. The speed of the recovery is reported as a figure.
func TestRelease_Faults(t *testing.T) { //nolint:tparallel // the -together flag limits the parallelism of the subtests
	t.Parallel()
	if testing.Short() {
		t.Skip("real pods on real servers take many minutes")
	}
	bins := map[bool]string{true: proctest.BuildBelfry(t), false: proctest.BuildFaultPod(t)} // keyed by fault.realBinary
	var (
		all     sync.WaitGroup
		writing sync.Mutex
		turns   = make(chan struct{}, *together) // semaphore shared by all tables, so that no slot stays idle
	)
	for _, table := range tables() {
		all.Go(func() {
			t.Run(table.mark, func(t *testing.T) {
				results := table.perform(t, bins, turns)
				if *tableFile == "" || t.Failed() || !slices.ContainsFunc(results, func(r *result) bool { return r != nil }) {
					return // publish results only if faults ran and all of them passed
				}
				writing.Lock()
				defer writing.Unlock()
				if err := table.write(*tableFile, results); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
	all.Wait()
}

// perform runs the faults of the table and returns their results, with nil for each fault that the
// -run flag excludes. The semaphore turns limits how many run in parallel.
func (table *table) perform(t *testing.T, bins map[bool]string, turns chan struct{}) []*result {
	t.Helper()
	results := make([]*result, len(table.faults))
	var all sync.WaitGroup
	for i := range table.faults {
		f := &table.faults[i]
		all.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			t.Run(f.name, func(t *testing.T) { results[i] = f.perform(t, bins[f.realBinary]) })
		})
	}
	all.Wait()
	return results
}

// TestTablesOfFaults checks that the tables in README.md list exactly the
// faults that this package defines.
func TestTablesOfFaults(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables() {
		if err := table.compare(string(text)); err != nil {
			t.Error(err)
		}
	}
}
