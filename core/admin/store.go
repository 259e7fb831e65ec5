package admin

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/migrate"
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
// at the latest level, and an existing store gets there only through [core.Scheduler.FinishUpgrade].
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
	u.OlderPods, err = c.requests.OlderPods(ctx)
	return u, err
}

// HoldsJob reports whether a record, such as one in a backup, is a job or a task that has not been deleted.
func HoldsJob(rec *core.Record) bool { return migrate.HoldsJob(rec) }
