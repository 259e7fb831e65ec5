package admin

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/authz"
)

// ChangeArchive calls change, which changes the archive at location, if ctx has the access of an
// administrator. It then adds an entry to the audit log, in which did is a verb such as "forgot".
func (c *Client) ChangeArchive(ctx context.Context, location, did string, change func() error) error {
	if err := authz.RequireAdmin(ctx); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	return c.audit.Add(ctx, admintype.AuditBackend, "archive", did, location)
}

// Audit returns an iterator over the audit log, newest entry first. The iteration stops after the
// first error.
//
// The log records the changes that were made with an actor (see [core.WithActor]) or by
// [core.Scheduler.Sync]. It does not record single tasks. The store keeps entries for 90 days, and for each job
// at most the latest 50 edits and 50 other operations. See [Client.ArchiveAudit] for older
// entries.
func (c *Client) Audit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error] {
	return c.audit.Entries(ctx, q)
}

// AuditVisible reports whether the [Access] of ctx may read the entry. Use it for entries from another
// source, such as an archive.
func AuditVisible(ctx context.Context, e *admintype.AuditEntry) bool { return audit.Visible(ctx, e) }

// ActorOf returns the name that [core.WithActor] has added to ctx, or "".
func ActorOf(ctx context.Context) string { return authz.ActorOf(ctx) }
