package core

import (
	"context"
	"time"
)

// A migrationHost gives a migration, a backup or a restore access to a Scheduler's store.
type migrationHost struct{ s *Scheduler }

func (h migrationHost) Client() *storeCalls { return h.s.calls }

func (migrationHost) Authorize(ctx context.Context) error { return requireAdmin(ctx) }

func (h migrationHost) Connect(ctx context.Context) (epoch string, err error) {
	_, env, err := h.s.clientEnv(ctx)
	return env.Epoch, err
}

func (h migrationHost) Space(ctx context.Context) (Space, error) { return h.s.Space(ctx) }

func (h migrationHost) Audit(ctx context.Context, did, detail string) error {
	return h.s.auditOther(ctx, AuditBackend, "", did, detail)
}

func (h migrationHost) RefreshCalendar(ctx context.Context, rec *Record) error {
	calendar, err := decodeCalendar(rec)
	if err != nil {
		return err
	}
	_, err = h.s.PutCalendar(ctx, calendar)
	return err
}

func (migrationHost) ValidToken(rec *Record, now time.Time) bool {
	token, err := decodeShared[storedToken](rec, nil)
	return err == nil && token.Valid(now)
}
