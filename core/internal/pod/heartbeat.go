package pod

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/backloghint"
)

// sessionHooks returns the functions through which the session manager reaches the event loop.
func (pod *Pod) sessionHooks() fleet.Hooks {
	// By the first heartbeat, the store's time is known.
	started := sync.OnceValue(func() clock.Micros { return pod.clock.Now().Store })
	handlers := jobdef.WithCapabilities(slices.Sorted(maps.Keys(pod.handlers)))
	return fleet.Hooks{
		Self:         func() fleet.Info { return pod.describe(started(), handlers) },
		OnStoreError: pod.markStoreDown,
		OnWrongClock: func(err error) { pod.host.Emit(Event{Kind: EventClock, Err: err}) },
		OnPeerDeath:  func(session string, err error) { pod.host.Emit(Event{Kind: EventPod, Session: session, Err: err}) },
		OnView: func(v *fleet.View) {
			pod.inbox.call(func(now clock.Reading) { pod.setView(v, now) })
		},
		OnServer: func(server, epoch string) {
			pod.inbox.call(func(now clock.Reading) { pod.noteServer(server, epoch, now) })
		},
		OnOpen: func(session storetype.Session) {
			pod.inbox.call(func(now clock.Reading) {
				pod.newSession(session, now) // first, so that a listener can already take a lock
				pod.host.Emit(Event{Kind: EventSession, Session: session.ID})
			})
		},
		OnLost: func(session string, err error) {
			pod.inbox.call(func(now clock.Reading) {
				pod.loseSession(session, err, now)
				pod.host.Emit(Event{Kind: EventSession, Session: session, Err: err})
			})
		},
	}
}

// describe returns the contents of the pod's next heartbeat.
func (pod *Pod) describe(started clock.Micros, handlers []string) fleet.Info {
	info := fleet.Info{
		Started:           started,
		Version:           pod.opts.Version,
		Queues:            pod.opts.Queues,
		Handlers:          handlers,
		Features:          jobdef.SupportedFeatures(),
		Labels:            pod.opts.Labels,
		Slots:             pod.opts.Concurrency,
		Free:              pod.opts.Concurrency,
		Format:            format.Version,
		AssignmentVersion: assign.Version,
		ReadLead:          pod.shared.requiredLead(),
		Sticky:            pod.shared.stickyRequest(),
		Flows:             pod.self.flows.Read(pod.clock.StoreTime()),
		Stuck:             *pod.runs.stuck.Load(),
	}
	info.SetCurrentGeneration()
	if status := pod.self.published.Load(); status != nil {
		info.Running = status.busy
		info.Free -= status.busy
		info.Full = status.full
		info.Backlog = status.backlog
		info.BusySince = status.busySince
		info.Draining = status.claimsUntil != 0
		info.ClaimsUntil = status.claimsUntil
		info.Finishing = status.finishing
		info.SetFailures(status.admission.Failures)
		info.Suspects = status.admission.Suspects
		info.Isolating = status.isolating
		info.NeededHelp = status.neededHelp
	}
	if list := pod.self.activity.published.Load(); list != nil {
		info.Activity = *list
	}
	pod.addMaintenance(&info)
	pod.host.Describe(&info)
	return info
}

// publishLoad records whether the pod is short of workers. A change of that or of its admission
// status triggers a heartbeat, so that the other pods learn of it immediately.
func (pod *Pod) publishLoad(load *plan.Load, now clock.Reading) {
	noWorker, noBudget := load.Free <= 0, load.NoBudget
	workWaits := load.JobsWait || pod.lanes.Count(dispatch.Loaded) > 0
	pod.inbox.awaitingCompletions.Store(noBudget || noWorker && workWaits || pod.lanes.waiting())

	// Briefly waiting for short runs to finish does not make the pod full.
	jobsStalled := noBudget && load.Behind
	tasksStalled := noWorker && pod.lanes.stalled(now.Mono) || pod.isolating()
	full := (jobsStalled || tasksStalled) && pod.session.id != "" && !pod.self.clockOff
	backlog := pod.lanes.backlogged(now.Mono)
	if backlog {
		backloghint.Report()
	}
	if pod.self.full != full || pod.self.backlog != backlog {
		pod.self.full = full
		pod.self.backlog = backlog
		pod.self.busySince = cmp.Or(pod.self.busySince, now.Store)
		if !full && !backlog {
			pod.self.busySince = 0
		}
		pod.publishStatus()
		pod.fleet.sessions.RequestHeartbeat()
	}
	if status := pod.admission.Status(); status != pod.self.admission {
		pod.self.admission = status
		pod.publishStatus()
		pod.fleet.sessions.RequestHeartbeat()
	}
}

func (pod *Pod) publishStatus() {
	pod.self.published.Store(&podStatus{
		busy:        pod.runs.needingWorkers(),
		backlog:     pod.self.backlog,
		busySince:   pod.self.busySince,
		full:        pod.self.full,
		claimsUntil: pod.drainState.at,
		finishing:   pod.finishingQueues(),
		admission:   pod.admission.Status(),
		isolating:   pod.isolating(),
		neededHelp:  pod.neededHelp(pod.lastWake),
	})
}

// A selfReport is the status that the pod publishes in its heartbeats.
type selfReport struct {
	published atomic.Pointer[podStatus]
	flows     fleet.FlowMeter
	activity  activityLog
	admission *admission.Status // for which the pod has last requested a heartbeat
	busySince clock.Micros
	full      bool // all worker slots are in use
	backlog   bool // see fleet.Info.Backlog
	clockOff  bool // the pod's clock is unreliable; see clock.Clock.Unreliable
}

// A podStatus is a snapshot of the pod's status that the event loop passes to the session manager.
type podStatus struct {
	busy        int
	full        bool
	backlog     bool
	busySince   clock.Micros
	claimsUntil clock.Micros // 0 if the pod is not draining
	finishing   []string     // see core.Pod.Finishing
	admission   *admission.Status
	isolating   bool
	neededHelp  clock.Micros
}
