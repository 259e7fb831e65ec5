package transfer_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/quota"
	"github.com/belfry-io/belfry/transfer"
)

// The design note has one table of what each operation does to each kind of record and of waiting work.
// The tests in the matrix files are generated from that table.
const (
	matrixPage    = "../core/internal/migrate/DESIGN.md"
	matrixHeading = "## What each operation keeps"
)

const (
	waitingTime = 5 * time.Minute // how long the waiting work of the fixtures waits
	settleTime  = 6 * time.Minute // long enough for all of that work to run
)

// readMatrix returns the cells of the table, by row and column.
func readMatrix(t *testing.T) map[string]map[string]string {
	t.Helper()
	page, err := os.ReadFile(matrixPage)
	must(t, err)
	_, section, _ := strings.Cut(string(page), matrixHeading)
	section, _, _ = strings.Cut(section, "\n## ")
	var columns []string
	matrix := map[string]map[string]string{}
	for line := range strings.Lines(section) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		switch {
		case !strings.HasPrefix(line, "| "):
		case columns == nil:
			columns = cells
		default:
			results := map[string]string{}
			for i, column := range columns[1:] {
				results[column] = cells[i+1]
			}
			for item := range strings.SplitSeq(cells[0], "; ") { // rows with the same results share a line
				row := strings.ToUpper(item[:1]) + item[1:]
				if matrix[row] != nil {
					t.Errorf("the table lists %q twice", row)
				}
				matrix[row] = results
			}
		}
	}
	return matrix
}

// An operation is one way to carry out a column of the table.
type operation struct {
	column, name string

	// run starts while the work of origin is waiting. It lets the original records run that work before
	// any copy of them comes into use. It returns the site that has the jobs in the end.
	run func(origin, other *site) *site

	inPlace bool // the operation returns the jobs to a store that has kept all other records
	partial bool // only some of the work has been copied, so the rest cannot run again
}

func operations() []operation {
	all := []operation{
		{column: "Restore", name: "into a standby", run: restoreElsewhere(transfer.RestoreOptions{})},
		{column: "Merge", name: "into another backend", run: restoreElsewhere(transfer.RestoreOptions{Merge: true})},
		{column: "Merge", name: "after a deletion", run: mergeAfterDeletion, inPlace: true},
		{column: "Migration", name: "finished", run: migrateFully},
		{column: "Reversal", name: "finished", run: reverseAfter(-1)},
		{column: "Reversal", name: "from a full backend", run: reverseFromFull},
		{column: "Abandonment", name: "finished", run: abandonAfter(-1)},
	}
	for _, writes := range []int{1, 2, 4, 8} {
		name := fmt.Sprintf("killed after %d writes", writes)
		all = append(all,
			operation{column: "Reversal", name: name, run: reverseAfter(writes)},
			operation{column: "Abandonment", name: name, run: abandonAfter(writes), partial: true},
		)
	}
	return all
}

func restoreElsewhere(o transfer.RestoreOptions) func(origin, other *site) *site {
	return func(origin, other *site) *site {
		file := origin.backup()
		<-time.After(settleTime)
		origin.stop()
		_, err := other.restore(file, o)
		must(other.t, err)
		return other
	}
}

func mergeAfterDeletion(origin, _ *site) *site {
	ctx, file := origin.t.Context(), origin.backup()
	<-time.After(settleTime)
	recs, err := origin.store.List(ctx, core.ListQuery{Prefix: "job/", Limit: core.MaxBatch})
	must(origin.t, err)
	for i := range recs {
		if err := origin.Delete(ctx, strings.TrimPrefix(recs[i].Key, "job/")); !errors.Is(err, core.ErrNotFound) {
			must(origin.t, err)
		}
	}
	_, err = origin.restore(file, transfer.RestoreOptions{Merge: true})
	must(origin.t, err)
	return origin
}

func migrateFully(origin, other *site) *site {
	must(origin.t, origin.migrateTo(other))
	return other
}

// migratePartly kills a migration after a number of writes to the target. If the number is negative,
// the migration finishes.
func migratePartly(origin, other *site, writes int) {
	if writes < 0 {
		migrateFully(origin, other)
		return
	}
	_, err := transfer.Migrate(origin.t.Context(), origin.store, dyingAfter(other.store, writes), core.MigrateOptions{AllowUnserved: true})
	wantError(origin.t, err, core.ErrClosed, "")
}

func reverseAfter(writes int) func(origin, other *site) *site {
	return func(origin, other *site) *site {
		migratePartly(origin, other, writes)
		return migrateFully(other, origin)
	}
}

// reverseFromFull moves back from a backend that accepts only deletions from the migrator.
func reverseFromFull(origin, other *site) *site {
	migratePartly(origin, other, 12)
	source := quota.New(other.store)
	source.Full.Store(true)
	_, err := transfer.Migrate(origin.t.Context(), source, origin.store, core.MigrateOptions{AllowUnserved: true})
	must(origin.t, err)
	return origin
}

func abandonAfter(writes int) func(origin, other *site) *site {
	return func(origin, other *site) *site {
		migratePartly(origin, other, writes)
		<-time.After(settleTime)
		other.stop()
		_, err := transfer.Abandon(origin.t.Context(), origin.Store())
		must(origin.t, err)
		return origin
	}
}

// A trial is the result of one operation on a site that had every fixture.
type trial struct {
	operation

	origin, other, final *site
}

// checkRecord checks a cell in a row that describes stored data.
func (r *trial) checkRecord(present func(*site) bool, cell string) error {
	switch {
	case r.inPlace:
	case cell == "yes" && !present(r.final):
		return errors.New("the record is missing")
	case cell != "yes" && present(r.other): // the origin keeps a record that it does not hand over
		return errors.New("the record was copied")
	}
	return nil
}

// checkWork checks a cell in a row that describes waiting work, by the runs that the handlers have seen.
func (r *trial) checkWork(work waitingWork, cell string) error {
	allowed := map[string][]int{"never": {0}, "once": {1}, "again": {2}, "again on a live pod": {1}}
	if r.partial {
		allowed["again"] = []int{1, 2}
	}
	if r.inPlace {
		allowed["again on a live pod"] = []int{2}
	}
	runs := slices.Concat(r.origin.ran(work.job), r.other.ran(work.job))
	if work.prepares != nil {
		runs = slices.DeleteFunc(runs, work.prepares)
	}
	if !slices.Contains(allowed[cell], len(runs)) {
		return fmt.Errorf("the work started %d times", len(runs))
	}
	return nil
}

// TestHeavy_Matrix gives one site all kinds of records and of waiting work, carries out an operation, and
// checks each cell in the operation's column.
func TestHeavy_Matrix(t *testing.T) {
	t.Parallel()
	matrix := readMatrix(t)
	for _, op := range operations() {
		t.Run(op.column+" "+op.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				r := &trial{operation: op, origin: newSite(t, core.Options{}).start(), other: newSite(t, core.Options{Standby: true}).start()}
				checks := r.createFixtures()
				time.Sleep(15 * time.Second)
				r.final = op.run(r.origin, r.other)
				time.Sleep(settleTime)
				for _, row := range slices.Sorted(maps.Keys(checks)) {
					cell := matrix[row][op.column]
					if err := checks[row](cell); err != nil {
						t.Errorf("%s: the table says %q, but %v", row, cell, err)
					}
				}
			})
		})
	}
}

// createFixtures adds every fixture to the origin, and returns the function that checks a cell of each row.
// The records come first, because creating them takes a while.
func (r *trial) createFixtures() map[string]func(cell string) error {
	checks, records, work := map[string]func(string) error{}, recordFixtures(), workFixtures()
	for _, row := range slices.Sorted(maps.Keys(records)) {
		present := records[row].create(r.origin)
		checks[row] = func(cell string) error { return r.checkRecord(present, cell) }
	}
	for _, row := range slices.Sorted(maps.Keys(work)) {
		waiting := work[row].create(r.origin)
		checks[row] = func(cell string) error { return r.checkWork(waiting, cell) }
	}
	return checks
}
