package cmdutil

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// warnOfMigration prints a warning if a command may have seen only some of the jobs.
func (env *Env) warnOfMigration(ctx context.Context, s client.Client) {
	m, err := s.Migration(ctx)
	if err != nil || m == nil {
		return
	}
	now, err := s.Now(ctx)
	if err != nil {
		now = m.Updated
	}
	fmt.Fprintln(env.Stderr, "warning:", explain.Printable(migrationWarning(m, now)))
}

// migrationWarning describes a migration, and adds the remedy if the migration needs attention.
func migrationWarning(m *admintype.Migration, now time.Time) string {
	p := health.Migration(m, now)
	text := p.Cause
	if m.Role != admintype.MigrationStandby && m.Finished.IsZero() {
		text += "; no list shows the jobs in transit"
	}
	if p.Severity == health.Severe {
		text += "; " + p.Remedy.String()
	}
	return text
}
