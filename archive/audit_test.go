package archive

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestAuditCombinesStoreAndArchive archives some entries that the store has, and some that it lacks.
func TestAuditCombinesStoreAndArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		var only []admintype.AuditEntry
		for i := range 10 {
			check(t, f.s.Put(core.WithActor(t.Context(), "ann"), core.Job{ID: fmt.Sprint("a/", i), Handler: "quiet", Schedule: core.Manual()}))
			<-time.After(time.Second)
			only = append(only, admintype.AuditEntry{ID: fmt.Sprint("old-", i), Time: time.Now(), Kind: admintype.AuditJob, Name: fmt.Sprint("b/", i)})
			<-time.After(time.Second)
		}
		check(t, f.w.KeepAudit(t.Context(), append(only, collect(t, admin.New(f.s).Audit(t.Context(), admintype.AuditQuery{Limit: 5}))...)))
		all := collect(t, Audit(t.Context(), f.s, f.Archive, admintype.AuditQuery{}))
		for i := range all {
			if want := fmt.Sprintf("%c/%d", "ba"[i%2], 9-i/2); all[i].Name != want {
				t.Errorf("entry %d is about %s, want %s", i, all[i].Name, want)
			}
		}
		scoped := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"a/"}}})
		if n := len(collect(t, Audit(scoped, f.s, f.Archive, admintype.AuditQuery{}))); len(all) != 20 || n != 10 {
			t.Errorf("%d entries, of which %d are in the scope", len(all), n)
		}
	})
}
