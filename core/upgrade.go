package core

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/request"
)

// FinishUpgrade raises the store to the latest level of its format while pods and clients keep working. It
// needs [admintype.RoleAdmin], and returns [ErrConflict] while a pod that is too old for that level has a session.
func (s *Scheduler) FinishUpgrade(ctx context.Context) error {
	if err := authz.RequireAdmin(ctx); err != nil {
		return err
	}
	if _, err := s.client.Initialize(ctx); err != nil {
		return err
	}
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return err
	}
	if move.Outgoing() {
		return move.MigratedError()
	}
	older, err := s.requests.OlderPods(ctx)
	if err != nil {
		return err
	}
	if len(older) > 0 {
		return request.OlderPodsError("cannot finish the upgrade while pods of an older version have a session: " + strings.Join(older, ", ") +
			"; upgrade or stop them, and try again when belfry pods no longer lists the older sessions")
	}
	if changed, err := s.client.Upgrade(ctx); err != nil || !changed {
		return err
	}
	return s.audit.Add(ctx, admintype.AuditBackend, "level", "upgraded", fmt.Sprint("to level ", meta.LatestFormat))
}
