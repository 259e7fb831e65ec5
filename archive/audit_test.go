package archive

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestAuditCombinesStoreAndArchive archives some entries that the store has, and some that it lacks.
func TestAuditCombinesStoreAndArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		var only []core.AuditEntry
		for i := range 10 {
			check(t, f.s.Put(core.WithActor(t.Context(), "ann"), core.Job{ID: fmt.Sprint("a/", i), Handler: "quiet", Schedule: core.Manual()}))
			<-time.After(time.Second)
			only = append(only, core.AuditEntry{ID: fmt.Sprint("old-", i), Time: time.Now(), Kind: core.AuditJob, Name: fmt.Sprint("b/", i)})
			<-time.After(time.Second)
		}
		check(t, f.w.KeepAudit(t.Context(), append(only, collect(t, f.s.Audit(t.Context(), core.AuditQuery{Limit: 5}))...)))
		all := collect(t, Audit(t.Context(), f.s, f.Archive, core.AuditQuery{}))
		for i := range all {
			if want := fmt.Sprintf("%c/%d", "ba"[i%2], 9-i/2); all[i].Name != want {
				t.Errorf("entry %d is about %s, want %s", i, all[i].Name, want)
			}
		}
		scoped := core.WithAccess(t.Context(), core.Access{{Role: core.RoleViewer, Prefixes: []string{"a/"}}})
		if n := len(collect(t, Audit(scoped, f.s, f.Archive, core.AuditQuery{}))); len(all) != 20 || n != 10 {
			t.Errorf("%d entries, of which %d are in the scope", len(all), n)
		}
	})
}
