package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// migrationStalled is how long a migration or a restore may report no progress before it counts as
// interrupted.
const migrationStalled = 15 * time.Second

// Migration describes a store's migration status as a finding. The finding is severe unless a command
// is working on the migration and can finish it.
func Migration(m *core.Migration, now time.Time) core.Finding {
	f := core.Finding{Setting: "migration"}
	peer := cmp.Or(m.Peer, "another backend")
	command := "belfry migrate"
	switch m.Role {
	case core.MigrationStandby:
		f.Severe = true
		f.Problem = "the backend is on standby, so its jobs do not run"
		f.Remedy = "run belfry migrate or belfry restore; to use the backend without either, run belfry migrate --abandon"
		return f
	case core.MigrationSource:
		if !m.Finished.IsZero() {
			f.Severe = true
			f.Problem = "the jobs have moved to " + peer
			f.Remedy = "use that backend, and stop the pods of this one"
			return f
		}
		f.Problem = "the jobs are moving to " + peer
	case core.MigrationRestore:
		f.Problem = "the jobs are being restored from " + peer
		command = "belfry restore"
	default:
		f.Problem = "the jobs are arriving from " + peer
	}
	f.Problem += "; " + explain.MigrationProgress(m)
	f.Remedy = "if " + command + " is not running, run it again with the arguments that it had last; until then, some jobs may not run"
	if silent := now.Sub(m.Updated); silent > migrationStalled {
		f.Severe = true
		f.Problem += fmt.Sprintf("; the command has reported no progress for %v", silent.Round(time.Second))
	} else if m.Silent {
		f.Severe = true
		f.Problem += "; " + explain.SilentSource
		f.Remedy = explain.SilentSourceRemedy
	}
	return f
}
