package core

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/cliptext"
)

// maxAuditDetail limits the bytes of [AuditEntry.Detail]. The entry fits in a record even if JSON
// escapes every byte.
const maxAuditDetail = 10_000

// limitDetail shortens a detail that is too long, and marks it as shortened.
func limitDetail(detail string) string {
	const mark = " (truncated)"
	if len(detail) <= maxAuditDetail {
		return detail
	}
	return cliptext.Head(detail, maxAuditDetail-len(mark)) + mark
}

// auditDetail describes in JSON who has which access through the token, and until when.
func (t *Token) auditDetail() string {
	return string(format.MarshalPlain(struct {
		Role     Role      `json:"role"`
		Expires  time.Time `json:"expires,omitzero"`
		Users    []string  `json:"users,omitempty"`
		Groups   []string  `json:"groups,omitempty"`
		Prefixes []string  `json:"prefixes,omitempty"`
		Queues   []string  `json:"queues,omitempty"`
		Handlers []string  `json:"handlers,omitempty"`
	}{t.Role, t.Expires.UTC(), t.Users, t.Groups, t.Prefixes, t.Queues, t.Handlers}))
}

// auditDetail returns the hold's reason, followed by its end and strictness if it has them.
func (h *Hold) auditDetail() string {
	var terms []string
	if h.Strict {
		terms = append(terms, "strict")
	}
	if !h.Until.IsZero() {
		terms = append(terms, "until "+auditTimeText(clock.FromTime(h.Until)))
	}
	return withTerms(h.Reason, strings.Join(terms, ", "))
}

// auditDetail returns the override's reason, followed by its settings and their end.
func (o *Override) auditDetail(settings []records.Override) string {
	terms := describeSettings(settings)
	if !o.Until.IsZero() {
		terms += ", until " + auditTimeText(clock.FromTime(o.Until))
	}
	return withTerms(o.Reason, terms)
}

// eventDetail returns the reason of a request, followed by the period that it covers.
func eventDetail(event *step.Event) string {
	switch {
	case event.Type == step.EventBackfill:
		return fmt.Sprintf("from %s to %s", auditTimeText(event.From), auditTimeText(event.To))
	case event.Until != 0:
		return withTerms(event.Reason, "until "+auditTimeText(event.Until))
	}
	return event.Reason
}

func withTerms(reason, terms string) string {
	if reason == "" || terms == "" {
		return reason + terms
	}
	return reason + " (" + terms + ")"
}

func auditTimeText(t clock.Micros) string { return t.Time().UTC().Format(time.RFC3339) }
