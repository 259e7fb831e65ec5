package explain

import (
	"context"
	"iter"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
)

// An Auditor reads the audit log, as [core.Scheduler] does.
type Auditor interface {
	Audit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error]
}

// Rollback returns the audit entry of a job's rollback that has just succeeded, and the warnings
// about it. It returns nothing if the log is unreadable or the job's latest edit is not a rollback.
func Rollback(ctx context.Context, log Auditor, id string) (entry *admintype.AuditEntry, warnings []string) {
	for e, err := range log.Audit(ctx, admintype.AuditQuery{Job: id, Edits: true, Limit: 1}) {
		if err != nil || !strings.HasPrefix(e.Detail, "rollback of") {
			break
		}
		entry = &e
	}
	if entry != nil && entry.Before == nil {
		warnings = append(warnings, "the deleted job is restored; its counts start at zero, also for max_runs")
	}
	return entry, warnings
}
