package web

import (
	"errors"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// An auditList is one page of the audit log.
type auditList struct {
	Entries []admintype.AuditEntry `json:"entries"`
	After   string                 `json:"after,omitempty"` // cursor of the next page
}

func (q *request) auditLog() (any, error) {
	limit, badLimit := q.limit(50, 200)
	since, badSince := q.instant("since")
	at, err := parseCursor(q.query.Get("after"))
	if err := errors.Join(badLimit, badSince, err); err != nil {
		return nil, err
	}
	want := admintype.AuditQuery{Job: q.query.Get("job"), By: q.query.Get("by"), Since: since, Until: at.until()}
	entries, after, err := pageAfter(at, limit, q.api.s.Audit(q.Context(), want), func(e *admintype.AuditEntry) time.Time { return e.Time })
	return &auditList{Entries: entries, After: after}, err
}

// A rollbackBody selects the edit to undo.
type rollbackBody struct {
	Entry string `json:"entry,omitempty"` // ID of an entry in the audit log; if absent, the latest edit
}

// A rollbackResponse holds the restored definition.
type rollbackResponse struct {
	Definition core.Job `json:"definition"`
	Warnings   []string `json:"warnings,omitempty"` // a deleted job was restored without its counts
}

func (q *request) rollback(in rollbackBody) (any, error) {
	job, err := q.api.s.Rollback(q.Context(), q.id(), in.Entry)
	if err != nil {
		return nil, err
	}
	_, warnings := explain.Rollback(q.Context(), q.api.s, job.ID)
	return &rollbackResponse{Definition: job, Warnings: warnings}, nil
}
