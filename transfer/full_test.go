package transfer_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/quota"
	"github.com/belfry-io/belfry/transfer"
)

// eachWrite runs test with the write numbers 1, 2 and so on, until test reports that its migrator did not
// get as far as that write.
func eachWrite(t *testing.T, test func(t *testing.T, n int64) (reached bool)) {
	t.Helper()
	for n, reached := int64(1), true; reached && !t.Failed(); n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			reached = false
			bubble.Test(t, func(t *testing.T) { reached = test(t, n) })
		})
	}
}

// fillAt runs a migration that fills the new backend at the given write. It reports whether the migration is
// unfinished, so that it must be possible to move back.
func (f *fullTarget) fillAt(n int64) (unfinished bool) {
	t := f.t
	t.Helper()
	err := f.migrate(f.new, n, 0)
	if err != nil {
		wantError(t, err, core.ErrFull, "free space in the target and run the command again")
	}
	m, statusErr := f.new.Migration(t.Context())
	must(t, statusErr)
	unfinished = m != nil && m.Role == admintype.MigrationTarget
	if unfinished && !strings.Contains(fmt.Sprint(err), "move back") {
		t.Errorf("the error does not offer the move back: %v", err)
	}
	return unfinished
}

// fillLate fills the new backend when all jobs have arrived there, but the migration is unfinished.
func (f *fullTarget) fillLate() {
	ctx, cancel := context.WithTimeout(f.t.Context(), 4*time.Second)
	defer cancel()
	_, err := transfer.Migrate(ctx, f.old.store, f.quota, core.MigrateOptions{AllowUnserved: true})
	wantError(f.t, err, context.DeadlineExceeded, "")
	f.quota.Full.Store(true)
}

func TestHeavy_MoveBackFromAFullTarget(t *testing.T) {
	for name, smallWrites := range map[string]bool{"only deletions": false, "small writes": true} {
		t.Run(name, func(t *testing.T) {
			eachWrite(t, func(t *testing.T, n int64) bool {
				f := newFullTarget(t, smallWrites)
				unfinished := f.fillAt(n)
				reached := f.quota.Full.Load()
				if unfinished {
					must(t, f.migrate(f.old, 0, 0))
					f.wantAllIn(f.old)
				}
				f.quota.Full.Store(false)
				must(t, f.migrate(f.new, 0, 0))
				f.wantAllIn(f.new)
				return reached
			})
		})
	}
}

func TestHeavy_ResumeOnceTheTargetHasRoom(t *testing.T) {
	eachWrite(t, func(t *testing.T, n int64) bool {
		f := newFullTarget(t, false)
		f.fillAt(n)
		reached := f.quota.Full.Swap(false)
		must(t, f.migrate(f.new, 0, 0))
		f.wantAllIn(f.new)
		return reached
	})
}

func TestHeavy_TargetFillsDuringTheMoveBack(t *testing.T) {
	eachWrite(t, func(t *testing.T, n int64) bool {
		f := newFullTarget(t, false)
		f.fillLate()
		f.quota.Full.Store(false)
		must(t, f.migrate(f.old, n, 0))
		reached := f.quota.Full.Load()
		f.wantAllIn(f.old)
		must(t, f.migrate(f.new, 0, 0))
		return reached
	})
}

// killMoveBack kills a move back at the given write. It returns false if the move back finishes first.
func (f *fullTarget) killMoveBack(killAt int64) (killed bool) {
	err := f.migrate(f.old, 0, killAt)
	if killed = errors.Is(err, core.ErrClosed); !killed {
		must(f.t, err)
	}
	return killed
}

// interruptMoveBack kills a move back at the given write and repeats it. With room, the new backend runs
// its jobs in between, for longer than it retains some of them.
func (f *fullTarget) interruptMoveBack(killAt int64, room bool) (killed bool) {
	killed = f.killMoveBack(killAt)
	_, err := f.old.Enqueue(f.t.Context(), core.Task{Handler: "work", ID: "both"}) // a duplicate, wherever the task is
	if !errors.Is(err, core.ErrMigrated) && !errors.Is(err, core.ErrMigrating) {
		must(f.t, err)
	}
	if room {
		f.quota.Full.Store(false)
		<-time.After(lastDue + 70*time.Second)
	}
	must(f.t, f.migrate(f.old, 0, 0))
	f.wantAllIn(f.old)
	return killed
}

func TestHeavy_InterruptedMoveBackFromAFullTarget(t *testing.T) {
	for name, room := range map[string]bool{"still full": false, "room in between": true} {
		t.Run(name, func(t *testing.T) {
			eachWrite(t, func(t *testing.T, n int64) bool {
				f := newFullTarget(t, false)
				f.fillLate()
				return f.interruptMoveBack(n, room)
			})
		})
	}
}

// The target fills at each write of the migration, and the move back is killed at each of its writes.
func TestRelease_InterruptedMoveBackFromAFullTarget(t *testing.T) {
	for variant := range 4 {
		smallWrites, room := variant&1 != 0, variant&2 != 0
		t.Run(fmt.Sprintf("smallWrites=%v,room=%v", smallWrites, room), func(t *testing.T) {
			for fillAt, reached := int64(1), true; reached && !t.Failed(); fillAt++ {
				t.Run(fmt.Sprint("fill=", fillAt), func(t *testing.T) {
					reached = false
					eachWrite(t, func(t *testing.T, killAt int64) bool {
						f := newFullTarget(t, smallWrites)
						unfinished := f.fillAt(fillAt)
						reached = reached || f.quota.Full.Load()
						return unfinished && f.interruptMoveBack(killAt, room)
					})
				})
			}
		})
	}
}

// The full backend is lost while its jobs move back. A task that exists only there is lost with it, unless it
// has been deleted there.
func TestHeavy_AbandonTheMoveBackFromAFullTarget(t *testing.T) {
	eachWrite(t, func(t *testing.T, n int64) bool {
		f := newFullTarget(t, false)
		f.enqueue(f.new, core.Task{At: time.Now().Add(time.Hour)})
		later := f.once[len(f.once)-1]
		f.fillLate()
		killed := f.killMoveBack(n)
		f.new.stop()
		if _, err := transfer.Abandon(t.Context(), f.old.Store()); !errors.Is(err, core.ErrNotFound) {
			must(t, err)
		}
		_, inOld := f.old.Job(t.Context(), later)
		if _, inNew := f.new.Job(t.Context(), later); inOld != nil && inNew != nil {
			t.Errorf("the task is in neither backend: %v", inOld)
		}
		ticks := len(f.old.ran("tick"))
		<-time.After(15 * time.Second)
		if len(f.old.ran("tick")) == ticks {
			t.Error("the old backend has not taken back its jobs")
		}
		f.wantNoRepeatedTick()
		return killed
	})
}

// A full backend cannot record the end of a run, so the run is handled as if its pod had died.
func TestRunsInAFullTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFullTarget(t, false)
		hang := map[string]string{"does": "hang"}
		f.enqueue(f.new, core.Task{Labels: hang, AtMostOnce: true})
		repeated, err := f.new.Enqueue(t.Context(), core.Task{Handler: "work", Labels: hang})
		must(t, err)
		f.fillLate()
		must(t, f.migrate(f.old, 0, 0))
		f.wantAllIn(f.old)
		if runs := f.old.ran(repeated.Job); len(runs) != 1 || runs[0].Attempt != 2 {
			t.Errorf("the old backend has run %+v, want the second attempt", runs)
		}
	})
}

// Only the move back knows how to finish an evacuation.
func TestMoveBackFromAFullTargetCannotBeReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFullTarget(t, false)
		backup := f.old.backup()
		f.enqueue(f.new, core.Task{Labels: map[string]string{"does": "hang"}, AtMostOnce: true})
		f.fillLate()
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		_, err := transfer.Migrate(ctx, f.quota, f.old.store, core.MigrateOptions{AllowUnserved: true})
		wantError(t, err, context.DeadlineExceeded, "")
		wantError(t, f.migrate(f.new, 0, 0), core.ErrRefused, "taking its jobs back")
		_, err = f.old.restore(backup, transfer.RestoreOptions{Merge: true})
		wantError(t, err, core.ErrMigrating, "finish that")
	})
}

// The move back would take the missing job for one that never arrived.
func TestArrivedJobCannotBeDeletedFromAFullTarget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFullTarget(t, false)
		f.fillLate()
		wantError(t, f.new.Delete(t.Context(), "tick"), core.ErrFull, "move the jobs back first")
	})
}

// The jobs that the target rejects keep running in the source, without a move back.
func TestRejectedJobsStayInTheSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, target := newSite(t, core.Options{}).start(), quota.New(memory.New())
		target.SmallWrites = true
		a.put(job("tick", core.Every(time.Second), ""))
		target.Full.Store(true)
		_, err := transfer.Migrate(t.Context(), a.store, target, core.MigrateOptions{AllowUnserved: true})
		wantError(t, err, core.ErrFull, "")
		time.Sleep(10*time.Second + 250*time.Millisecond)
		if runs := a.ran("tick"); time.Since(runs[len(runs)-1].Fire) > time.Second || a.job("tick").Counts.SkippedMisfire > 0 {
			t.Errorf("the runs are %v, and the counts are %+v", runs, a.job("tick").Counts)
		}
	})
}

// Histories and incidents come back too, and so does what has changed in the full backend.
func TestMoveBackFromAFullTargetKeepsEverything(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{}).start()
		b.fill()
		want := b.contents()
		p := pair{a, b}
		p.migrate(1, 3, 0, nil) // the start is recorded in both backends
		source := quota.New(b.store)
		source.Full.Store(true)
		plan, err := transfer.Migrate(t.Context(), source, a.store, core.MigrateOptions{AllowUnserved: true})
		must(t, err)
		wantSame(t, a.contents(), want)
		if !strings.Contains(fmt.Sprint(plan.Warnings), "the source is full") {
			t.Errorf("the warnings are %q", plan.Warnings)
		}
	})
}

// A backend that fills up after the migration is in normal operation, so nothing keeps its pods from
// declaring their jobs again. The move back must change nothing.
func TestFinishedMigrationNeedsRoomToMoveBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFullTarget(t, false)
		must(t, f.migrate(f.new, 0, 0))
		f.quota.Full.Store(true)
		wantError(t, f.migrate(f.old, 0, 0), core.ErrFull, "free space in the source")
		f.new.stop()
		if n, err := transfer.Abandon(t.Context(), f.old.Store()); n == 0 || err != nil {
			t.Errorf("%d jobs were taken back: %v", n, err)
		}
	})
}
