package transfer_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

func TestTransferCarriesTokensAuditAndMaintenance(t *testing.T) {
	for _, how := range []string{"restore", "migrate"} {
		t.Run(how, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx := core.WithActor(t.Context(), "ann")
				a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{}).start()
				must(t, a.Hold(ctx, admintype.Hold{Reason: "upgrade"}))
				<-time.After(time.Second)
				must(t, a.Put(ctx, job("tick", core.Every(time.Second), ""), job("gone", core.Manual(), "x")))
				must(t, a.Delete(ctx, "gone"))
				valid, err := a.CreateToken(ctx, admintype.Token{Name: "valid", Role: admintype.RoleViewer})
				must(t, err)
				revoked, err := a.CreateToken(ctx, admintype.Token{Name: "revoked", Role: admintype.RoleAdmin})
				must(t, err)
				must(t, a.RevokeToken(ctx, "revoked"))
				if how == "migrate" {
					err = a.migrateTo(b)
				} else {
					_, err = b.restore(a.backup(), transfer.RestoreOptions{})
				}
				must(t, err)
				<-time.After(time.Minute)

				_, err = b.Authenticate(ctx, valid)
				must(t, err)
				_, err = b.Authenticate(ctx, revoked)
				wantError(t, err, core.ErrNotFound, "token")
				entries := 0
				for _, err := range b.Audit(ctx, admintype.AuditQuery{By: "ann"}) {
					must(t, err)
					entries++
				}
				if ran := len(a.ran("tick")) + len(b.ran("tick")); ran > 0 || entries != 7 {
					t.Errorf("%d runs started during the hold, and the audit log has %d entries", ran, entries)
				}
				_, err = b.Rollback(ctx, "gone", "")
				must(t, err)
				must(t, b.EndHold(ctx, ""))
				if <-time.After(5 * time.Second); len(b.ran("tick")) < 4 || b.job("gone").Labels["does"] != "x" {
					t.Errorf("%d runs after the hold; the restored job is %+v", len(b.ran("tick")), b.job("gone"))
				}
			})
		})
	}
}
