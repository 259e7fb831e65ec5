package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func (f *teamFleet) audit(q admintype.AuditQuery) (all []admintype.AuditEntry) {
	f.t.Helper()
	for e, err := range f.Audit(f.t.Context(), q) {
		f.check(err)
		all = append(all, e)
	}
	return all
}

func TestHeavy_AuditAndRollback(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startTeamFleet(t, nil)
		as := func(name string) context.Context {
			<-time.After(time.Second)
			return core.WithActor(t.Context(), name)
		}
		f.check(f.Put(as("ann"), teamJob("x", core.Manual(), "v1")), f.Put(as("bob"), teamJob("x", core.Manual(), "v2")), f.Put(as("ci"), teamJob("x", core.Manual(), "v2")))
		for range 500 {
			_, run := f.RunNow(as("eve"), "x")
			_, task := f.Enqueue(as("service"), core.Task{Handler: "work"})
			f.check(run, task)
		}
		<-time.After(5 * time.Minute)
		edits := f.audit(admintype.AuditQuery{Job: "x", Edits: true})
		if len(edits) != 2 || edits[0].By != "bob" || !slices.Equal(edits[0].Changes, []admintype.FieldChange{{Field: "labels.does", Old: `"v1"`, New: `"v2"`}}) {
			t.Fatalf("the edits are %+v", edits)
		}
		if n := len(f.audit(admintype.AuditQuery{})); n != 52 {
			t.Errorf("the log has %d entries, want 2 edits and 50 runs", n)
		}
		rollback := func(entry, want string) {
			t.Helper()
			_, err := f.Rollback(as("ann"), "x", entry)
			j, missing := f.Job(t.Context(), "x")
			if f.check(err, missing); j.Labels["does"] != want {
				t.Errorf("the rollback has restored %v, want %s", j.Labels, want)
			}
		}
		f.check(f.Delete(as("eve"), "x"))
		rollback("", "v2")
		rollback(edits[0].ID, "v1")
		rollback("", "v2")
		if _, err := f.Rollback(as("ann"), "x", edits[1].ID); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("the rollback of the creation: %v", err)
		}
	})
}

// TestHeavy_AuditKeepsEntriesUntilTheyAreArchived makes ten times as many edits as the store keeps.
func TestHeavy_AuditKeepsEntriesUntilTheyAreArchived(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		kept, up := map[string]bool{}, time.Now().Add(30*time.Minute)
		f := startTeamFleet(t, func(s *core.Scheduler) {
			admin.New(s).ArchiveAudit(func(_ context.Context, entries []admintype.AuditEntry) error {
				if time.Now().Before(up) {
					return errors.New("the archive is down")
				}
				mu.Lock()
				defer mu.Unlock()
				for i := range entries {
					kept[entries[i].ID] = true
				}
				return nil
			})
		})
		for i := range 500 {
			f.check(f.Put(core.WithActor(t.Context(), "ann"), teamJob("x", core.Manual(), fmt.Sprint(i))))
			<-time.After(time.Second)
		}
		if n := len(f.audit(admintype.AuditQuery{Job: "x"})); n != 500 {
			t.Errorf("%d entries are left while the archive is down", n)
		}
		<-time.After(2 * time.Hour)
		left := f.audit(admintype.AuditQuery{Job: "x"})
		mu.Lock()
		defer mu.Unlock()
		if len(left) != 50 || len(kept) != 450 || left[0].Changes[0].New != `"499"` {
			t.Errorf("%d entries are in the store and %d in the archive", len(left), len(kept))
		}
	})
}

func TestHeavy_RestoredJobKeepsItsPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, ctx := startTeamFleet(t, nil), core.WithActor(t.Context(), "ann")
		f.check(f.Put(ctx, teamJob("x", core.Every(time.Minute), "")), f.Pause(ctx, "x", "dangerous", time.Time{}), f.Delete(ctx, "x"))
		_, err := f.Rollback(ctx, "x", "")
		j, missing := f.Job(ctx, "x")
		if f.check(err, missing); len(f.during(time.Hour)) > 0 || j.Paused == nil || j.Paused.Reason != "dangerous" {
			t.Errorf("the restored job has the pause %+v", j.Paused)
		}
	})
}

// A declared job is deleted, manually or by its set, and rolled back. The next Sync without it removes it.
func TestRolledBackJobIsPrunedAgain(t *testing.T) {
	for name, remove := range map[string]func(context.Context, *teamFleet) error{
		"deleted": func(ctx context.Context, f *teamFleet) error { return f.Delete(ctx, "b") },
		"pruned": func(ctx context.Context, f *teamFleet) error {
			_, err := f.Sync(ctx, "set", declared("a"), nil)
			return err
		},
	} {
		for _, earlierEdit := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", earlier edit: ", earlierEdit), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					f, ctx := startTeamFleet(t, nil), core.WithActor(t.Context(), "ann")
					f.check(f.Put(ctx, teamJob("b", core.Manual(), "v1")))
					_, err := f.Sync(ctx, "set", declared("a b"), nil)
					entry := ""
					if f.check(err); earlierEdit {
						entry = f.audit(admintype.AuditQuery{Job: "b", Edits: true})[0].ID
					}
					f.check(remove(ctx, f))
					time.Sleep(2 * time.Minute)
					_, err = f.Rollback(ctx, "b", entry)
					f.check(err)
					r, err := f.Sync(ctx, "set", declared("a"), nil)
					if f.check(err); !slices.Equal(r.Removed, []string{"b"}) {
						t.Errorf("Sync removed %v", r.Removed)
					}
				})
			})
		}
	}
}
