// Package runnable decides which jobs a pod may run, from its handlers, queues and labels, and from the
// holds and cordons that it obeys. DESIGN.md explains the rule.
package runnable

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Config describes a pod.
type Config struct {
	Name     string
	Queues   []string
	Labels   map[string]string
	Handlers []string // sorted
	Client   *storeio.Client
	Logger   *slog.Logger
	Declines func(*jobdef.Spec) bool // the program leaves the job to other pods
}

// A Filter selects the jobs that one pod may run. It is safe for concurrent use, and lets no job pass
// until Read has succeeded.
type Filter struct {
	config      Config
	handlers    map[string]bool
	outdated    chan struct{}
	maintenance atomic.Pointer[records.Maintenance]
	move        atomic.Pointer[meta.Move]
}

// New returns the filter of a pod.
func New(config Config) *Filter {
	f := &Filter{config: config, handlers: map[string]bool{}, outdated: make(chan struct{}, 1)}
	for _, name := range config.Handlers {
		f.handlers[name] = true
	}
	return f
}

// CanRun reports whether the pod has the handler, features, queue and labels that a job requires, and
// whether the job is neither on hold nor declined.
func (f *Filter) CanRun(spec *jobdef.Spec) bool {
	return f.Supports(spec.QueueName(), spec.QualifiedHandler()) && !f.HoldsBack(spec) &&
		spec.MatchesPod(f.config.Labels) && !f.config.Declines(spec)
}

// Supports reports whether the pod serves the queue and has the handler.
func (f *Filter) Supports(queue, handler string) bool {
	return f.HasHandler(handler) && slices.Contains(f.config.Queues, queue)
}

// HasHandler reports whether the pod has a handler, and the features with which its name is qualified.
func (f *Filter) HasHandler(name string) bool {
	handler, needs := jobdef.SplitHandler(name)
	return f.handlers[handler] && jobdef.CheckFeatures(needs) == nil
}

// Handlers yields each of the pod's handlers with each combination of features.
func (f *Filter) Handlers(yield func(qualified string) bool) {
	for _, name := range f.config.Handlers {
		for handler := range jobdef.HandlerVariants(name) {
			if !yield(handler) {
				return
			}
		}
	}
}

// OnHold reports whether the pod must start no runs from the queue, except possibly those of
// monitoring jobs.
func (f *Filter) OnHold(queue string) bool {
	maintenance := f.maintenance.Load()
	if maintenance == nil || maintenance.Cordoned(f.config.Name) {
		return true
	}
	return len(maintenance.Holds) > 0 && maintenance.OnHold(queue, f.config.Client.Clock.StoreTime())
}

// OnlyMonitors reports whether the queue is on hold for this pod, except for its monitoring jobs.
func (f *Filter) OnlyMonitors(queue string) bool {
	maintenance := f.maintenance.Load()
	if maintenance == nil || maintenance.Cordoned(f.config.Name) || !f.OnHold(queue) {
		return false
	}
	return !maintenance.OnStrictHold(queue, f.config.Client.Clock.StoreTime()) && slices.Contains(f.config.Queues, queue)
}

// HoldsAny reports whether there is a hold or a cordon that may concern the pod.
func (f *Filter) HoldsAny() bool {
	maintenance := f.maintenance.Load()
	return maintenance == nil || len(maintenance.Holds) > 0 || maintenance.Cordoned(f.config.Name)
}

// HoldsBack reports whether a hold or a cordon stops the pod from starting a job. It usually does not read
// the definition, which is rarely in the CPU cache.
func (f *Filter) HoldsBack(spec *jobdef.Spec) bool {
	return f.HoldsAny() && f.OnHold(spec.QueueName()) && (!spec.IsMonitoring() || !f.OnlyMonitors(spec.QueueName()))
}

// GroupOnHold reports whether a job's group is on hold.
func (f *Filter) GroupOnHold(spec *jobdef.Spec, now clock.Micros) bool {
	maintenance := f.maintenance.Load()
	return maintenance != nil && len(maintenance.Overrides) > 0 && maintenance.Overrides.OfGroup(spec.Group, now).Hold
}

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
	info.Full = info.Full || info.Cordoned // the other pods bypass a full pod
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
