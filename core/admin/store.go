package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/request"
)

// Migration returns the store's migration status. It returns nil for a store in normal operation,
// which includes a store that has received all of its jobs.
func (c *Client) Migration(ctx context.Context) (*admintype.Migration, error) {
	move, err := c.client.CurrentMove(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the migration status: %w", err)
	}
	return meta.MigrationOf(move), nil
}

// An Upgrade describes the store's level, which is the version of its format. An empty store starts
// at the latest level, and an existing store gets there only through [Client.FinishUpgrade].
type Upgrade struct {
	Level     int      `json:"level"`
	Latest    int      `json:"latest"`               // the highest level that this version supports
	OlderPods []string `json:"older_pods,omitempty"` // the pods with a session that are too old for Latest
}

// Upgrade returns the status of the store's upgrade.
func (c *Client) Upgrade(ctx context.Context) (Upgrade, error) {
	settings, err := c.client.SettingsWithin(ctx, 0)
	if err != nil {
		return Upgrade{}, fmt.Errorf("cannot read the store's level: %w", err)
	}
	if settings.Stripes == 0 { // the store is empty
		settings.Upgrade()
	}
	u := Upgrade{Level: settings.CurrentLevel(), Latest: meta.LatestFormat}
	peers, err := fleet.ListPeers(ctx, c.store)
	for _, peer := range peers {
		if !peer.Status.Supports(meta.LatestFormat) {
			u.OlderPods = append(u.OlderPods, peer.Pod)
		}
	}
	return u, err
}

// FinishUpgrade raises the store to the latest level while pods and clients keep working. It needs
// [admintype.RoleAdmin], and returns [core.ErrConflict] while a pod that is too old for that level has a session.
func (c *Client) FinishUpgrade(ctx context.Context) error {
	if err := authz.RequireAdmin(ctx); err != nil {
		return err
	}
	if _, err := c.client.Initialize(ctx); err != nil {
		return err
	}
	move, err := c.client.CurrentMove(ctx)
	if err != nil {
		return err
	}
	if move.Outgoing() {
		return move.MigratedError()
	}
	u, err := c.Upgrade(ctx)
	if err != nil {
		return err
	}
	if len(u.OlderPods) > 0 {
		return request.OlderPodsError("cannot finish the upgrade while pods of an older version have a session: " + strings.Join(u.OlderPods, ", ") +
			"; upgrade or stop them, and try again when belfry pods no longer lists the older sessions")
	}
	if changed, err := c.client.Upgrade(ctx); err != nil || !changed {
		return err
	}
	return c.audit.Add(ctx, admintype.AuditBackend, "level", "upgraded", fmt.Sprint("to level ", u.Latest))
}

// HoldsJob reports whether a record, such as one in a backup, is a job or a task that has not been deleted.
func HoldsJob(rec *core.Record) bool { return migrate.HoldsJob(rec) }
