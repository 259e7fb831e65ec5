package core

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
)

// An Upgrade describes the store's level, which is the version of its format. An empty store starts
// at the latest level, and an existing store gets there only through [Scheduler.FinishUpgrade].
type Upgrade struct {
	Level     int      `json:"level"`
	Latest    int      `json:"latest"`               // the highest level that this version supports
	OlderPods []string `json:"older_pods,omitempty"` // the pods with a session that are too old for Latest
}

// Upgrade returns the status of the store's upgrade.
func (s *Scheduler) Upgrade(ctx context.Context) (Upgrade, error) {
	settings, err := s.client.SettingsWithin(ctx, 0)
	if err != nil {
		return Upgrade{}, fmt.Errorf("cannot read the store's level: %w", err)
	}
	if settings.Stripes == 0 { // the store is empty
		settings.Upgrade()
	}
	u := Upgrade{Level: settings.CurrentLevel(), Latest: meta.LatestFormat}
	peers, err := fleet.ListPeers(ctx, s.store)
	for _, peer := range peers {
		if !peer.Status.Supports(meta.LatestFormat) {
			u.OlderPods = append(u.OlderPods, peer.Pod)
		}
	}
	return u, err
}

// FinishUpgrade raises the store to the latest level while pods and clients keep working. It needs
// [RoleAdmin], and returns [ErrConflict] while a pod that is too old for that level has a session.
func (s *Scheduler) FinishUpgrade(ctx context.Context) error {
	if err := requireAdmin(ctx); err != nil {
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
	u, err := s.Upgrade(ctx)
	if err != nil {
		return err
	}
	if len(u.OlderPods) > 0 {
		return olderPodsError("cannot finish the upgrade while pods of an older version have a session: " + strings.Join(u.OlderPods, ", ") +
			"; upgrade or stop them, and try again when belfry pods no longer lists the older sessions")
	}
	if changed, err := s.client.Upgrade(ctx); err != nil || !changed {
		return err
	}
	return s.auditOther(ctx, AuditBackend, "level", "upgraded", fmt.Sprint("to level ", u.Latest))
}

// checkPeers returns an [olderPodsError] if a pod is running that this version cannot work with. A check
// that has passed is not repeated, because it can take seconds.
func (s *Scheduler) checkPeers(ctx context.Context, progressed func()) error {
	if s.peersChecked.Load() {
		return nil
	}
	pods, err := fleet.UnsupportedPods(ctx, s.store, s.clock, progressed)
	if err != nil {
		return err
	}
	if len(pods) > 0 {
		return olderPodsError("cannot start while pods older than belfry 0.6.0 are running: " + strings.Join(pods, ", ") +
			"; upgrade them to 0.6.0 first, or stop them")
	}
	s.peersChecked.Store(true)
	return nil
}

// An olderPodsError is a refusal that names the pods that are too old.
type olderPodsError string

func (e olderPodsError) Error() string { return string(e) }

func (olderPodsError) Unwrap() error { return ErrConflict }
