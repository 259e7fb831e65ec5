package core

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
)

// An Upgrade describes the store's level, which decides the formats that are written. Pods of
// version 0.4.0 and earlier support only level 1. An empty store starts at the latest level, and an
// existing store gets there only through [Scheduler.FinishUpgrade].
type Upgrade struct {
	Level      int      `json:"level"`
	Latest     int      `json:"latest"`               // the highest level that this version supports
	Incomplete bool     `json:"incomplete,omitzero"`  // a change of the level is in progress or was interrupted
	OlderPods  []string `json:"older_pods,omitempty"` // the pods with a session that do not support Latest
}

// Upgrade returns the status of the store's upgrade.
func (s *Scheduler) Upgrade(ctx context.Context) (Upgrade, error) {
	level, complete, err := s.client.ReadLevel(ctx)
	if err != nil {
		return Upgrade{}, fmt.Errorf("cannot read the store's level: %w", err)
	}
	u := Upgrade{Level: level, Latest: meta.LatestLevel, Incomplete: !complete}
	peers, err := fleet.ListPeers(ctx, s.store)
	for _, peer := range peers {
		if peer.Status.Generation() < fleet.Version5 {
			u.OlderPods = append(u.OlderPods, peer.Pod)
		}
	}
	return u, err
}

// FinishUpgrade raises the store to the latest level while pods and clients keep working. If it is
// interrupted, call it again. It needs [RoleAdmin], and returns [ErrConflict] while an older pod has
// a session. Older clients can still enqueue tasks afterwards, but cannot read the tasks that newer
// clients enqueue.
func (s *Scheduler) FinishUpgrade(ctx context.Context) error {
	u, err := s.beginLevelChange(ctx)
	if err != nil {
		return err
	}
	if len(u.OlderPods) > 0 {
		return olderPodsError(strings.Join(u.OlderPods, ", "))
	}
	// The recorded level is never below that of the layout, because pods act on the record.
	if err := s.recordLevel(ctx, meta.LatestLevel, "upgraded", func(*meta.Settings) error { return nil }); err != nil {
		return err
	}
	return s.client.SetLayout(ctx, meta.LatestLevel)
}

// beginLevelChange checks that the caller and this version may change the level.
func (s *Scheduler) beginLevelChange(ctx context.Context) (Upgrade, error) {
	if err := requireAdmin(ctx); err != nil {
		return Upgrade{}, err
	}
	if _, err := s.client.Initialize(ctx); err != nil {
		return Upgrade{}, err
	}
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return Upgrade{}, err
	}
	if move.Outgoing() {
		return Upgrade{}, move.MigratedError()
	}
	u, err := s.Upgrade(ctx)
	if err == nil && u.Level > u.Latest {
		err = fmt.Errorf("the store has level %d, but this program supports only level %d and earlier: %w", u.Level, u.Latest, ErrFormat)
	}
	return u, err
}

// recordLevel stores the level and ends any undo, unless check rejects the current metadata.
func (s *Scheduler) recordLevel(ctx context.Context, level int, did string, check func(*meta.Settings) error) error {
	changed := false
	err := s.client.EditSettings(ctx, func(m *meta.Settings) error {
		if err := check(m); err != nil {
			return err
		}
		changed = changed || m.Level != level
		m.Level, m.Undo = level, ""
		return nil
	})
	if err != nil || !changed {
		return err
	}
	return s.auditOther(ctx, AuditBackend, "level", did, fmt.Sprint("to level ", level))
}

// An olderPodsError names the pods that prevent an upgrade.
type olderPodsError string

func (e olderPodsError) Error() string {
	return "cannot finish the upgrade while pods of an older version have a session: " + string(e) +
		"; upgrade or stop them, and try again when belfry pods no longer lists the older sessions"
}

func (olderPodsError) Unwrap() error { return ErrConflict }
