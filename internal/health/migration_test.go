package health

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
)

func TestOnlyTheNewBackendMayBeEmptiedAfterAMoveBack(t *testing.T) {
	t.Parallel()
	for m, want := range map[*admintype.Migration]bool{
		{Role: admintype.MigrationTarget}:                 true,
		{Role: admintype.MigrationSource, Reverses: true}: true,
		{Role: admintype.MigrationSource}:                 false,
		{Role: admintype.MigrationTarget, Reverses: true}: false,
		{Role: admintype.MigrationRestore}:                false,
	} {
		if p := Migration(m, m.Updated.Add(time.Minute)); strings.Contains(p.Remedy.String(), "empty this one") != want {
			t.Errorf("%+v: the remedy is %q", m, p.Remedy)
		}
	}
}
