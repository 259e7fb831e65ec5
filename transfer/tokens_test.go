package transfer_test

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

func TestRestoreNamesTheTokensThatItRevives(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newSite(t, core.Options{})
		for _, name := range []string{"early", "late"} {
			_, err := s.CreateToken(ctx, admintype.Token{Name: name, Role: admintype.RoleAdmin})
			must(t, err)
		}
		must(t, s.RevokeToken(ctx, "early"))
		file := s.backup()
		must(t, s.RevokeToken(ctx, "late"))

		r, err := newSite(t, core.Options{}).restore(file, transfer.RestoreOptions{})
		must(t, err)
		if !strings.HasPrefix(r.TokenWarning, "these tokens are valid now: late;") {
			t.Errorf("the restore warns %q", r.TokenWarning)
		}
		r, err = newSite(t, core.Options{}).restore(file, transfer.RestoreOptions{Merge: true})
		must(t, err)
		if r.TokenWarning != "" {
			t.Errorf("the merge warns %q", r.TokenWarning)
		}
	})
}
