package transfer_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// The merge is killed once it has begun, and repeated without the option.
func TestMergeBringsBackOnlyJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, core.Options{Name: "p"}).start()
		s.put(job("tick", core.Every(time.Second), ""), job("unchanged", core.Manual(), ""), job("deleted", core.Manual(), ""))
		s.put(job("running", core.Every(time.Second), "hang"))
		time.Sleep(2 * time.Second)
		must(t, errors.Join(s.Hold(ctx, admintype.Hold{Reason: "backup"}), s.Cordon(ctx, "p", "")))
		file := s.backup()
		_, err := s.DeleteAll(ctx, "deleted", "running")
		must(t, errors.Join(err, s.EndHold(ctx, ""), s.Uncordon(ctx, "p")))

		_, err = transfer.Restore(ctx, dyingAfter(s.store, 1), bytes.NewReader(file), transfer.RestoreOptions{Merge: true})
		wantError(t, err, core.ErrClosed, "")
		r, err := s.restore(file, transfer.RestoreOptions{})
		must(t, err)
		before := len(s.ran("tick"))
		time.Sleep(5 * time.Second)
		if n := len(s.ran("tick")) - before; n < 4 || r.Jobs != 4 || r.Kept != 2 {
			t.Errorf("%d runs in five seconds after the merge: %+v", n, r)
		}
		if want := "hold \"backup\" on the whole fleet\ncordon of pod p"; r.Omitted != want {
			t.Errorf("the merge has omitted %q, want %q", r.Omitted, want)
		}
		s.job("deleted")
		if j := s.job("running"); len(j.Pending) != 1 || len(s.ran("running")) != 1 {
			t.Errorf("the job that was deleted during a run has started %d runs: %+v", len(s.ran("running")), j)
		}
	})
}

// The backend has only a sealed copy of the token, which was revoked after the backup.
func TestMergeDoesNotRenewARevokedToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, core.Options{})
		secret, err := s.CreateToken(ctx, admintype.Token{Name: "leaked", Role: admintype.RoleAdmin})
		must(t, err)
		file := s.backup()
		must(t, errors.Join(s.RevokeToken(ctx, "leaked"), s.migrateTo(newSite(t, core.Options{}))))
		_, err = s.restore(file, transfer.RestoreOptions{Merge: true})
		must(t, err)
		if _, err = s.Authenticate(ctx, secret); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("the revoked token gives %v", err)
		}
	})
}

func TestMergedJobIsPrunedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, s, jobs := t.Context(), newSite(t, core.Options{}).start(), []core.Job{job("a", core.Manual(), ""), job("b", core.Manual(), "")}
		_, err := s.Sync(ctx, "set", jobs, nil)
		must(t, err)
		file := s.backup()
		time.Sleep(time.Minute)
		_, err = s.Sync(ctx, "set", jobs[:1], nil)
		must(t, err)
		_, err = s.restore(file, transfer.RestoreOptions{Merge: true})
		must(t, err)
		if r, err := s.Sync(ctx, "set", jobs[:1], nil); err != nil || !slices.Equal(r.Removed, []string{"b"}) {
			t.Errorf("Sync removed %v: %v", r.Removed, err)
		}
	})
}

func TestTransfersAreAudited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, a, b, c := core.WithActor(t.Context(), "ann"), newSite(t, core.Options{}), newSite(t, core.Options{}), newSite(t, core.Options{})
		a.put(job("a", core.Manual(), ""))
		for _, merge := range []bool{false, true} {
			_, err := transfer.Restore(ctx, b.store, bytes.NewReader(a.backup()), transfer.RestoreOptions{Merge: merge})
			must(t, err)
		}
		_, err := transfer.Migrate(ctx, b.store, c.store, core.MigrateOptions{AllowUnserved: true})
		must(t, err)
		_, err = transfer.Abandon(ctx, b.Store())
		must(t, err)
		for s, want := range map[*site]string{b: "abandoned merged restored", c: "migrated merged restored"} {
			var did []string
			for e, err := range s.Audit(ctx, admintype.AuditQuery{By: "ann"}) {
				must(t, err)
				did = append(did, e.Did)
			}
			if got := strings.Join(did, " "); got != want {
				t.Errorf("the audit log has %q, want %q", got, want)
			}
		}
	})
}
