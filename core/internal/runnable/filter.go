// Package runnable decides which jobs a pod may run, from its handlers, queues and labels, and from the
// holds and cordons that it obeys. DESIGN.md explains the rule.
package runnable

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/clock"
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
// whether the job is not on hold.
func (f *Filter) CanRun(spec *jobdef.Spec) bool {
	return f.Supports(spec.QueueName(), spec.QualifiedHandler()) && !f.HoldsBack(spec) && spec.MatchesPod(f.config.Labels)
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
	if maintenance == nil || len(maintenance.Holds) == 0 || maintenance.Cordoned(f.config.Name) {
		return false
	}
	now := f.config.Client.Clock.StoreTime()
	return maintenance.OnHold(queue, now) && !maintenance.OnStrictHold(queue, now) && slices.Contains(f.config.Queues, queue)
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
