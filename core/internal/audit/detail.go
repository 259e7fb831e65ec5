package audit

import "github.com/belfry-io/belfry/internal/base/textutil"

// maxAuditDetail limits the bytes of [admintype.AuditEntry.Detail]. The entry fits in a record even if JSON
// escapes every byte.
const maxAuditDetail = 10_000

// LimitDetail shortens a detail that is too long, and marks it as shortened.
func LimitDetail(detail string) string {
	const mark = " (truncated)"
	if len(detail) <= maxAuditDetail {
		return detail
	}
	return textutil.Head(detail, maxAuditDetail-len(mark)) + mark
}

// WithTerms joins the reason for a change and its terms, either of which may be empty.
func WithTerms(reason, terms string) string {
	if reason == "" || terms == "" {
		return reason + terms
	}
	return reason + " (" + terms + ")"
}
