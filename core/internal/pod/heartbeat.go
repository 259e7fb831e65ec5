package pod

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/runner"
)

// A heartbeat holds what the event loop contributes to the pod's heartbeats.
type heartbeat struct {
	opts     *Options
	clock    *clock.Clock
	handlers []string
	started  clock.Micros // set by the first heartbeat, when the store's time is known

	status   atomic.Pointer[podStatus]
	flows    fleet.FlowMeter
	activity activityLog
}

// A podStatus is a snapshot of the event loop's state.
type podStatus struct {
	urgentStatus

	running    int
	busySince  clock.Micros
	finishing  []string // see core.Pod.Finishing
	isolating  bool
	neededHelp clock.Micros
}

// An urgentStatus is the part of a podStatus whose changes the other pods must learn of at once.
type urgentStatus struct {
	full, backlog bool         // see fleet.Info
	claimsUntil   clock.Micros // 0 if the pod is not draining
	admission     *admission.Status
	overrides     uint64 // the version that the pod obeys
}

// describe returns the contents of the pod's next heartbeat. Only the session manager may call it.
func (h *heartbeat) describe() fleet.Info {
	now := h.clock.StoreTime()
	h.started = cmp.Or(h.started, now)
	status := cmp.Or(h.status.Load(), &podStatus{})
	info := fleet.Info{
		Started:           h.started,
		Version:           h.opts.Version,
		Queues:            h.opts.Queues,
		Handlers:          h.handlers,
		Features:          jobdef.SupportedFeatures(),
		Labels:            h.opts.Labels,
		Slots:             h.opts.Concurrency,
		Format:            format.Version,
		AssignmentVersion: assign.Version,
		Flows:             h.flows.Read(now),
		Running:           status.running,
		Free:              h.opts.Concurrency - status.running,
		Full:              status.full,
		Backlog:           status.backlog,
		BusySince:         status.busySince,
		Draining:          status.claimsUntil != 0,
		ClaimsUntil:       status.claimsUntil,
		Finishing:         status.finishing,
		Isolating:         status.isolating,
		NeededHelp:        status.neededHelp,
		Overrides:         status.overrides,
	}
	if status.admission != nil {
		info.Failures = status.admission.Failures
		info.Suspects = status.admission.Suspects
	}
	if list := h.activity.published.Load(); list != nil {
		info.Activity = *list
	}
	return info
}

// publishStatus updates the snapshot, and requests a heartbeat if its urgent part has changed.
func (pod *Pod) publishStatus(load *plan.Load, now clock.Reading) {
	// Briefly waiting for short runs to finish does not make the pod full.
	stalled := load.NoBudget && load.Behind || load.Free <= 0 && pod.feed.Stalled() || pod.feed.Isolating()
	status := &podStatus{
		full:        stalled && pod.session.id != "" && !pod.session.clockOff,
		backlog:     pod.feed.Backlogged(),
		claimsUntil: pod.session.drain.at,
		admission:   pod.admission.Status(),
		overrides:   pod.overrides.version,
		running:     pod.runner.Working(),
		finishing:   pod.runs.finishingQueues(pod.filter, pod.runner),
		isolating:   pod.feed.Isolating(),
		neededHelp:  pod.feed.NeededHelp(),
	}
	old := cmp.Or(pod.heartbeat.status.Load(), status)
	if status.full || status.backlog {
		status.busySince = cmp.Or(old.busySince, now.Store)
	}
	pod.heartbeat.status.Store(status)
	if status.urgentStatus != old.urgentStatus {
		pod.sessions.RequestHeartbeat()
	}
}

// finishingQueues returns the queues in which the pod still has runs that a hold or a cordon would not let
// start. A handler can outlast its claim, and a claim lasts until the outcome is stored.
func (r heldRuns) finishingQueues(filter *runnable.Filter, calls *runner.Runner) (queues []string) {
	if !filter.HoldsAny() {
		return nil
	}
	add := func(spec *jobdef.Spec) {
		if !slices.Contains(queues, spec.QueueName()) && filter.HoldsBack(spec) {
			queues = append(queues, spec.QueueName())
		}
	}
	for _, held := range r {
		add(held.Spec)
	}
	for _, call := range calls.Lingering() {
		add(call.Spec)
	}
	slices.Sort(queues)
	return queues
}
