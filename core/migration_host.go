package core

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// A migrationHost gives a migration, a backup or a restore access to a Scheduler's store.
type migrationHost struct{ scheduler *Scheduler }

func (h migrationHost) Client() *storeio.Client { return h.scheduler.client }

func (migrationHost) Authorize(ctx context.Context) error { return requireAdmin(ctx) }

func (h migrationHost) Connect(ctx context.Context) (epoch string, err error) {
	_, env, err := h.scheduler.clientEnv(ctx)
	return env.Epoch, err
}

func (h migrationHost) Space(ctx context.Context) (migrate.Space, error) {
	space, err := h.scheduler.Space(ctx)
	return migrate.Space{Used: space.Used, Limit: space.Limit, Low: space.Low, Cost: migrate.SpaceCost(space.Cost)}, err
}

func (h migrationHost) Audit(ctx context.Context, did, detail string) error {
	return h.scheduler.auditOther(ctx, AuditBackend, "", did, detail)
}

func (h migrationHost) RefreshCalendar(ctx context.Context, name string) error {
	if _, err := h.scheduler.refreshExcludedDates(ctx, name); err != nil {
		return fmt.Errorf("update the jobs that use calendar %q: %w", name, err)
	}
	return nil
}

func (migrationHost) ValidToken(rec *Record, now time.Time) bool {
	token, err := records.DecodeShared[storedToken](rec, nil)
	return err == nil && token.Valid(now)
}
