package transfer_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
	"github.com/belfry-io/belfry/transfer"
)

// The migration is killed at each write of either store. It is then resumed or reversed.
func TestHeavy_MigrateKeepsEverything(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		original := newSite(t, core.Options{}).start()
		original.fill()
		file, want := original.backup(), original.contents()
		for variant := range 4 {
			for writes, finished := 0, false; !finished; writes++ {
				a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
				_, err := a.restore(file, transfer.RestoreOptions{})
				must(t, err)
				stores := []core.Store{a.store, b.store}
				stores[variant%2] = dyingAfter(stores[variant%2], writes)
				_, err = transfer.Migrate(t.Context(), stores[0], stores[1], core.MigrateOptions{AllowUnserved: true})
				if finished = err == nil; variant >= 2 {
					a, b = b, a
				}
				must(t, a.migrateTo(b))
				wantSame(t, b.contents(), want)
			}
		}
	})
}

func TestOldBackendRejectsWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, a, b := t.Context(), newSite(t, core.Options{}).start(), newSite(t, core.Options{}).start()
		a.put(job("a", core.Manual(), ""))
		must(t, a.migrateTo(b))
		_, run := a.RunNow(ctx, "a")
		_, runWith := a.RunWith(ctx, "a", core.Payload{})
		_, task := a.Enqueue(ctx, core.Task{Handler: "work"})
		_, calendar := a.PutCalendar(ctx, core.Calendar{Name: "c"})
		_, declared := a.Sync(ctx, "set", []core.Job{job("b", core.Manual(), "")}, nil)
		_, lock := a.TryLock(ctx, "l")
		_, read := a.Job(ctx, "a")
		_, backup := transfer.Backup(ctx, a.store, io.Discard, transfer.BackupOptions{})
		many := a.Put(ctx, job("c", core.Manual(), ""), job("d", core.Manual(), ""))
		for _, err := range []error{run, runWith, task, calendar, declared, lock, read, backup, many, a.Delete(ctx, "a"), a.Put(ctx, job("a", core.Manual(), "x"))} {
			wantError(t, err, core.ErrMigrated, "use new")
		}
	})
}

// A client stalls between its check and its write for longer than the migration takes.
func TestLateWriteIsReportedAndCollected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
		a.put(job("a", core.Manual(), ""))
		var err error
		put := startCommand(stall{write: writeOf("job/late"), arrives: true}, func(connect func(core.Store) core.Store) {
			var client *core.Scheduler
			if client, err = core.New(connect(a.store), nil); err == nil {
				err = client.Put(t.Context(), job("late", core.Manual(), ""))
			}
		})
		put.wantStalled(t)
		must(t, a.migrateTo(b))
		put.wake()
		wantError(t, err, core.ErrMigrated, "run belfry migrate again")
		must(t, a.migrateTo(b))
		b.job("late")
		b.job("a")
	})
}

// Jobs that were deleted in the new backend do not come back with the move back.
func TestMoveBackKeepsDeletions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{}).start()
		a.put(job("kept", core.Every(time.Minute), ""), job("deleted", core.Every(time.Minute), ""))
		must(t, a.migrateTo(b))
		must(t, b.Delete(t.Context(), "deleted"))
		time.Sleep(30 * time.Minute)
		must(t, b.migrateTo(a))
		time.Sleep(10 * time.Minute)
		recs, err := a.store.List(t.Context(), core.ListQuery{Prefix: "job/", Limit: 10})
		must(t, err)
		if len(recs) != 1 || len(a.ran("kept")) != 10 || len(b.ran("kept")) != 30 || len(a.ran("deleted"))+len(b.ran("deleted")) != 0 {
			t.Errorf("%d records; %d and %d runs", len(recs), len(a.runs), len(b.runs))
		}
	})
}

func TestChecks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Queues: []string{"other"}}).start()
		a.put(job("a", core.Every(time.Hour), ""))
		check := func(to core.Store, kind error, text string) {
			t.Helper()
			_, err := transfer.Migrate(t.Context(), a.store, to, core.MigrateOptions{})
			wantError(t, err, kind, text)
			if m, err := a.Migration(t.Context()); m != nil || err != nil {
				t.Fatalf("a failed check has started a migration: %v", err)
			}
		}
		check(a.store.Connect(), core.ErrInvalid, "the same store")
		check(b.store, core.ErrRefused, "handler work in queue default")
		check(aheadStore{b.store}, core.ErrRefused, "differ by 3s")
		b.put(job("a", core.Every(time.Hour), ""))
		check(b.store, core.ErrRefused, "exist in both backends")
	})
}

type aheadStore struct{ core.Store }

func (s aheadStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.Store.Apply(ctx, ops)
	a.Now = a.Now.Add(3 * time.Second)
	return a, err
}

// The standby pods declare a newer list of jobs and a newer calendar than the old pods.
func TestStandbyChangesApplyToArrivingJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, a, b := t.Context(), newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true})
		noon := job("noon", core.Cron("0 12 * * *", "UTC"), "")
		noon.DaysOff = []string{"c"}
		_, err := a.PutCalendar(ctx, core.Calendar{Name: "c"})
		must(t, err)
		a.put(noon)
		_, err = a.Sync(ctx, "set", []core.Job{job("both", core.Every(time.Second), "old"), job("removed", core.Manual(), "")}, nil)
		must(t, err)
		time.Sleep(time.Second)
		_, err = b.PutCalendar(ctx, core.Calendar{Name: "c", Days: []core.DayOff{{Day: 10957}}}) // today
		must(t, err)
		_, err = b.Sync(ctx, "set", []core.Job{job("both", core.Every(time.Second), "new"), job("added", core.Every(time.Second), "")}, nil)
		must(t, err)
		b.start()
		time.Sleep(10 * time.Second)
		wantError(t, b.Pause(ctx, "both", "", time.Time{}), core.ErrMigrating, "cannot be used in this backend yet")
		if len(b.runs) > 0 {
			t.Fatalf("a job ran on standby: %v", b.runs)
		}
		must(t, a.migrateTo(b))
		time.Sleep(time.Minute)
		synctest.Wait() // a run that is due at this instant would change the counts while they are compared
		_, err = b.Job(ctx, "removed")
		wantError(t, err, core.ErrNotFound, "")
		both := b.job("both")
		if both.Labels["does"] != "new" || int(both.Counts.Fires) != len(a.ran("both"))+len(b.ran("both")) || len(b.ran("added")) < 60 || b.job("added").Counts.SkippedMisfire != 11 || b.job("noon").Next.Day() != 2 {
			t.Errorf("both: %v, %+v; added ran %d times; noon fires at %v", both.Labels, both.Counts, len(b.ran("added")), b.job("noon").Next)
		}
	})
}

// A long run keeps the migration unfinished. Then one of the two backends is lost.
func TestAbandon(t *testing.T) {
	for _, keepOld := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			a, b := newSite(t, core.Options{Name: "p"}).start(), newSite(t, core.Options{}).start()
			a.put(job("long", core.At(time.Now().Add(time.Second)), "hang"), job("short", core.Every(time.Second), ""))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := transfer.Migrate(ctx, a.store, b.store, core.MigrateOptions{})
			wantError(t, err, context.DeadlineExceeded, "")
			m, err := b.Migration(t.Context())
			if err != nil || m.Moved != 1 || m.Total != 2 || len(m.Waiting) != 1 || m.Waiting[0] != "job long on pod p" {
				t.Fatalf("%+v, %v", m, err)
			}
			_, err = transfer.Backup(t.Context(), b.store, io.Discard, transfer.BackupOptions{})
			wantError(t, err, core.ErrMigrating, "may not have all jobs")

			kept, lost, want := b, a, 0
			if keepOld {
				kept, lost, want = a, b, 1
			}
			lost.stop()
			n, err := transfer.Abandon(t.Context(), kept.Store())
			must(t, err)
			kept.put(job("new", core.Every(time.Second), ""))
			time.Sleep(5 * time.Second)
			seen := map[time.Time]bool{}
			for _, r := range append(a.ran("short"), b.ran("short")...) {
				if seen[r.Fire] {
					t.Errorf("%v ran twice", r.Trigger)
				}
				seen[r.Fire] = true
			}
			if runs := kept.ran("short"); n != want || len(kept.ran("new")) < 4 || time.Since(runs[len(runs)-1].Fire) > time.Second {
				t.Errorf("%d jobs were taken back; the last run was %v", n, runs[len(runs)-1].Trigger)
			}
		})
	}
}

// The old pods were killed, so no pod is left to declare them dead.
func TestMigrateFromDeadPods(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{}).start()
		store := a.store
		a.store = store.Connect()
		a.start()
		a.put(job("long", core.At(time.Now().Add(time.Second)), "hang"))
		time.Sleep(2 * time.Second)
		must(t, store.Close())
		must(t, a.migrateFromDeadPods(b))
		time.Sleep(time.Minute)
		if c := b.job("long").Counts; c.Lost != 1 || len(b.runs) > 0 {
			t.Errorf("%+v", c)
		}
	})
}

// A pod is presumed dead, and its job moves while the handler keeps running.
func TestRunOfAMovedJobEndsWithItsPod(t *testing.T) {
	for name, cancelled := range map[string]bool{"the handler returns": false, "the pod stops": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a, b := newSite(t, core.Options{}), newSite(t, core.Options{}).start()
				var down atomic.Bool
				store, done := faultstore.Wrap(a.store.Connect(), partition(&down)), make(chan struct{})
				var ended, refused atomic.Bool
				pod, err := core.New(store, &core.Options{Drain: time.Second, Logger: slog.New(slog.DiscardHandler), OnEvent: func(e core.Event) {
					refused.CompareAndSwap(false, e.Kind == core.EventRefused)
				}})
				must(t, err)
				pod.Handle("work", func(ctx context.Context, _ core.Run) error {
					defer ended.Store(true)
					select {
					case <-ctx.Done():
					case <-done:
					}
					return nil
				})
				a.Client = admin.New(pod)
				a.start().put(job("long", core.At(time.Now().Add(time.Second)), ""))
				time.Sleep(2 * time.Second)
				down.Store(true)
				must(t, a.migrateFromDeadPods(b))
				down.Store(false)
				if time.Sleep(time.Minute); ended.Load() {
					t.Error("the run did not survive the partition")
				}
				if cancelled {
					defer close(done)
					a.stop()
				} else {
					close(done)
				}
				time.Sleep(time.Minute)
				if c := b.job("long").Counts; !ended.Load() || !refused.Load() || c.Lost != 1 {
					t.Errorf("ended: %v, outcome reported as refused: %v, counts: %+v", ended.Load(), refused.Load(), c)
				}
			})
		})
	}
}

// A backend that the jobs have left keeps the only other copy of them.
func TestSealedCopiesAreProtected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b, c, empty := newSite(t, core.Options{}), newSite(t, core.Options{}), newSite(t, core.Options{}), newSite(t, core.Options{})
		a.put(job("a", core.Manual(), ""))
		must(t, a.migrateTo(b))
		must(t, b.migrateTo(c))
		wantError(t, empty.migrateTo(a), core.ErrRefused, "run belfry migrate --abandon on the target")
		_, err := a.restore(empty.backup(), transfer.RestoreOptions{})
		wantError(t, err, core.ErrMigrated, "sealed copies")
		must(t, c.migrateTo(a))
		a.job("a")
	})
}

// The standby copies of jobs get no state from the old backend, but they must not repeat its runs.
func TestStandbyCopiesRepeatNothing(t *testing.T) {
	for name, end := range map[string]func(a, b *site) error{
		"deleted": func(a, b *site) error {
			_, err := a.DeleteAll(a.t.Context(), "often", "once")
			return errors.Join(err, a.migrateTo(b))
		},
		"abandoned": func(a, b *site) error {
			a.stop()
			_, err := transfer.Abandon(a.t.Context(), b.Store())
			return err
		},
		"restored": func(a, b *site) error {
			a.stop()
			_, err := b.restore(newSite(a.t, core.Options{}).backup(), transfer.RestoreOptions{})
			return err
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
			often, once := job("often", core.Every(time.Second), ""), job("once", core.At(time.Now().Add(time.Second)), "")
			often.Misfire.Mode = core.MisfireAll
			a.put(often, once)
			b.put(often, once)
			time.Sleep(10*time.Second + 100*time.Millisecond)
			must(t, end(a, b))
			time.Sleep(5 * time.Second)
			if old, next := a.ran("often"), b.ran("often"); len(b.ran("once")) > 0 || !next[0].Fire.After(old[len(old)-1].Fire) {
				t.Errorf("%s: the old backend ran %v, and the new one %v", name, a.runs, b.runs)
			}
		})
	}
}

// A coldStore delays its responses during its first two seconds.
type coldStore struct {
	core.Store

	warm time.Time
}

func (s coldStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.Store.Apply(ctx, ops)
	if time.Now().Before(s.warm) {
		<-time.After(time.Second)
	}
	return a, err
}

func TestSlowResponseIsNotClockSkew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
		a.put(job("a", core.Manual(), ""))
		_, err := transfer.Migrate(t.Context(), a.store, coldStore{b.store, time.Now().Add(2 * time.Second)}, core.MigrateOptions{AllowUnserved: true})
		must(t, err)
		b.job("a")
	})
}

func TestMigrationWaitsForTheLockOfAClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
		a.put(job("a", core.Manual(), ""))
		first, err := a.Lock(t.Context(), "l")
		must(t, err)
		migrated := make(chan error, 1)
		go func() { migrated <- a.migrateTo(b) }()

		time.Sleep(time.Minute)
		if _, err := b.TryLock(t.Context(), "l"); !errors.Is(err, core.ErrLocked) || first.Context().Err() != nil {
			t.Errorf("TryLock in the new store returned %v, and the holder has the error %v", err, first.Context().Err())
		}
		must(t, first.Unlock(t.Context()))
		second, err := b.Lock(t.Context(), "l")
		must(t, err)
		if second.Token() <= first.Token() {
			t.Errorf("the token went from %d to %d", first.Token(), second.Token())
		}
		must(t, second.Unlock(t.Context()))
		must(t, <-migrated)
	})
}
