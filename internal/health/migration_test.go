package health

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestOnlyTheNewBackendMayBeEmptiedAfterAMoveBack(t *testing.T) {
	t.Parallel()
	for m, want := range map[*core.Migration]bool{
		{Role: core.MigrationTarget}:                 true,
		{Role: core.MigrationSource, Reverses: true}: true,
		{Role: core.MigrationSource}:                 false,
		{Role: core.MigrationTarget, Reverses: true}: false,
		{Role: core.MigrationRestore}:                false,
	} {
		if p := Migration(m, m.Updated.Add(time.Minute)); strings.Contains(p.Remedy.String(), "empty this one") != want {
			t.Errorf("%+v: the remedy is %q", m, p.Remedy)
		}
	}
}
