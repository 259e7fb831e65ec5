package explain

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
)

// MigrationWait completes "the job is waiting" for a job with [core.JobStatus.AwaitsMigration].
const MigrationWait = "for a migration or a restore; belfry doctor shows its progress"

// The problem and the remedy of a migration with [admintype.Migration.Silent].
const (
	SilentSource       = "no pod of the old backend sends heartbeats, but their runs may still be in progress"
	SilentSourceRemedy = "reconnect the pods; if their processes have ended, run belfry migrate again with --assume-dead"
)

// MigrationProgress describes how far an unfinished migration has come.
func MigrationProgress(m *admintype.Migration) string {
	text := fmt.Sprintf("at least %d of %d jobs are done", m.Moved, m.Total)
	if len(m.Waiting) > 0 {
		text += "; waiting for " + strings.Join(m.Waiting, ", ")
	}
	return text
}
