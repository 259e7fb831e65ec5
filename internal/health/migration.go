package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// migrationStalled is how long a migration or a restore may report no progress before it counts as
// interrupted.
const migrationStalled = 15 * time.Second

const (
	movedRemedy     = "use that backend, and stop the pods of this one"
	evacuatedRemedy = "use that backend, and empty this one or repeat the move back once it has space"
)

// Migration describes a store's migration status as a problem. The problem is severe unless a command
// is working on the migration and can finish it.
func Migration(m *admintype.Migration, now time.Time) Problem {
	p := Problem{Kind: Migrating, Subject: string(Migrating), Severity: Notice, Since: m.Started}
	peer := cmp.Or(m.Peer, "another backend")
	command := "belfry migrate"
	switch m.Role {
	case admintype.MigrationStandby:
		p.Severity = Severe
		p.Cause = "the backend is on standby, so its jobs do not run"
		p.Remedy = Advise("run belfry migrate or belfry restore; to use the backend without either, run belfry migrate --abandon")
		return p
	case admintype.MigrationSource:
		if !m.Finished.IsZero() {
			p.Severity = Severe
			p.Cause = "the jobs have moved to " + peer
			p.Remedy = Advise(movedRemedy)
			return p
		}
		p.Cause = "the jobs are moving to " + peer
	case admintype.MigrationRestore:
		p.Cause = "the jobs are being restored from " + peer
		command = "belfry restore"
	default:
		p.Cause = "the jobs are arriving from " + peer
	}
	p.Cause += "; " + explain.MigrationProgress(m)
	p.Remedy = Advise("if ", command, " is not running, run it again with the arguments that it had last; until then, some jobs may not run")
	if silent := now.Sub(m.Updated); silent > migrationStalled {
		p.Severity = Severe
		p.Cause += fmt.Sprintf("; the command has reported no progress for %v", silent.Round(time.Second))
		if mayBeEvacuated(m) {
			p.Remedy = Advise(p.Remedy, "; but if this backend filled up and the move back to ", peer, " has finished, ", evacuatedRemedy)
		}
	} else if m.Silent {
		p.Severity = Severe
		p.Cause += "; " + explain.SilentSource
		p.Remedy = Advise(explain.SilentSourceRemedy)
	}
	return p
}

// mayBeEvacuated reports whether the store's jobs may all have moved back. A full store cannot record
// that, so its status looks like an interrupted migration.
func mayBeEvacuated(m *admintype.Migration) bool {
	if m.Reverses {
		return m.Role == admintype.MigrationSource
	}
	return m.Role == admintype.MigrationTarget
}
