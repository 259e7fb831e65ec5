package cmdutil

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
)

func TestWarningOfAnInterruptedMigration(t *testing.T) {
	m := &admintype.Migration{Role: admintype.MigrationSource, Updated: time.Unix(1000, 0)}
	for silence, interrupted := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		text := migrationWarning(m, m.Updated.Add(silence))
		if !strings.Contains(text, "jobs in transit") || strings.Contains(text, "run it again") != interrupted {
			t.Errorf("after %v without progress, the warning is %q", silence, text)
		}
	}
}
