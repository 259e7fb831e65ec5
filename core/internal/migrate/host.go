package migrate

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Host is one store of a migration, a backup or a restore.
type Host struct{ requests *request.Client }

// NewHost returns the Host for the store of a client.
func NewHost(requests *request.Client) Host { return Host{requests} }

// audit adds an entry about the whole store to its audit log.
func (h Host) audit(ctx context.Context, did, detail string) error {
	return h.requests.Audit().Add(ctx, admintype.AuditBackend, "", did, detail)
}

// refreshCalendar copies the dates of a stored calendar into the jobs that use it.
func (h Host) refreshCalendar(ctx context.Context, name string) error {
	if _, err := h.requests.RefreshExcludedDates(ctx, name); err != nil {
		return fmt.Errorf("update the jobs that use calendar %q: %w", name, err)
	}
	return nil
}

// validToken reports whether a record holds a token that is valid at the given time.
func validToken(rec *storetype.Record, now time.Time) bool {
	token, err := records.DecodeShared[admintype.Token](rec, nil)
	return err == nil && token.Valid(now)
}
