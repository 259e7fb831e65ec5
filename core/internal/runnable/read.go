package runnable

import (
	"context"
	"log/slog"
	"reflect"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
)

// Read reads the maintenance state and the store's latest migration. It reports whether a known state has changed.
func (f *Filter) Read(ctx context.Context) (changed bool, err error) {
	maintenance, move, err := records.ReadMaintenance(ctx, f.config.Client)
	if err != nil {
		return false, err
	}
	f.logMove(ctx, f.move.Swap(move), move)
	old := f.maintenance.Swap(&maintenance)
	return old != nil && !reflect.DeepEqual(*old, maintenance), nil
}

// Invalidate records that the stored state may have changed.
func (f *Filter) Invalidate() { clock.Signal(f.outdated) }

// Outdated receives a value after Invalidate.
func (f *Filter) Outdated() <-chan struct{} { return f.outdated }

// Maintenance returns the state that the filter obeys, or nil before the first read.
func (f *Filter) Maintenance() *records.Maintenance { return f.maintenance.Load() }

// Move returns the store's latest migration, or nil if there was none.
func (f *Filter) Move() *meta.Move { return f.move.Load() }

// Describe adds the holds and the cordon that the pod obeys to its heartbeat.
func (f *Filter) Describe(info *fleet.Info) {
	maintenance, now := f.maintenance.Load(), f.config.Client.Clock.StoreTime()
	info.Held = slices.DeleteFunc(slices.Clone(f.config.Queues), func(queue string) bool { return !maintenance.OnHold(queue, now) })
	info.HeldStrictly = slices.DeleteFunc(slices.Clone(info.Held), func(queue string) bool { return !maintenance.OnStrictHold(queue, now) })
	info.Cordoned = maintenance.Cordoned(f.config.Name)
	info.Full = info.Full || info.Cordoned // pods of every version bypass a full pod
}

// logMove logs a change of the store's role.
func (f *Filter) logMove(ctx context.Context, old, move *meta.Move) {
	if move == nil {
		return
	}
	if old.IDOrZero() == move.ID && old.Active() == move.Active() {
		return
	}

	log := f.config.Logger
	peer := slog.String("peer", move.Peer)
	switch {
	case move.Gone():
		log.WarnContext(ctx, "all jobs have moved to another backend; this pod can be stopped", peer)
	case move.Outgoing():
		log.InfoContext(ctx, "the jobs are moving to another backend", peer)
	case move.Role == meta.RoleStandby:
		log.InfoContext(ctx, "the backend is on standby; its jobs wait for belfry migrate or belfry restore")
	case move.Active():
		log.InfoContext(ctx, "jobs are arriving from another backend or a backup", peer)
	case old.Active():
		log.InfoContext(ctx, "all jobs have arrived", peer)
	}
}
