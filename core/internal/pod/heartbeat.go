package pod

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/storetype"
)

// sessionHooks returns the functions through which the session manager reaches the event loop.
func (g *Pod) sessionHooks() fleet.Hooks {
	started := sync.OnceValue(func() clock.Micros { return g.clock.Now().Store }) // by the first heartbeat, the store's time is known
	handlers := jobdef.WithCapabilities(slices.Sorted(maps.Keys(g.handlers)))
	return fleet.Hooks{
		Self:         func() fleet.Info { return g.describe(started(), handlers) },
		OnStoreError: g.markStoreDown,
		OnWrongClock: func(err error) { g.host.Emit(Event{Kind: EventClock, Err: err}) },
		OnPeerDeath:  func(session string, err error) { g.host.Emit(Event{Kind: EventPod, Session: session, Err: err}) },
		OnView: func(v *fleet.View) {
			g.inbox.call(func(now clock.Reading) { g.setView(v, now.Mono) })
		},
		OnServer: func(server, epoch string) {
			g.inbox.call(func(now clock.Reading) { g.noteServer(server, epoch, now) })
		},
		OnOpen: func(session storetype.Session) {
			g.inbox.call(func(now clock.Reading) {
				g.newSession(session, now) // first, so that a listener can already take a lock
				g.host.Emit(Event{Kind: EventSession, Session: session.ID})
			})
		},
		OnLost: func(session string, err error) {
			g.inbox.call(func(now clock.Reading) {
				g.loseSession(session, err, now)
				g.host.Emit(Event{Kind: EventSession, Session: session, Err: err})
			})
		},
	}
}

// describe returns the contents of the pod's next heartbeat.
func (g *Pod) describe(started clock.Micros, handlers []string) fleet.Info {
	info := fleet.Info{
		Started:           started,
		Version:           g.opts.Version,
		Queues:            g.opts.Queues,
		Handlers:          handlers,
		Labels:            g.opts.Labels,
		Slots:             g.opts.Concurrency,
		Free:              g.opts.Concurrency,
		Format:            format.Version,
		AssignmentVersion: assign.Version,
		ReadLead:          g.shared.requiredLead(),
		Sticky:            g.shared.stickyRequest(),
		Migrates:          true,
	}
	if status := g.self.published.Load(); status != nil {
		info.Running = status.busy
		info.Free -= status.busy
		info.Full = status.full
		info.ClockOff = status.clockOff
		info.Draining = status.claimsUntil != 0
		info.ClaimsUntil = status.claimsUntil
		info.Finishing = status.finishing
	}
	g.addMaintenance(&info)
	g.host.Describe(&info)
	return info
}

// setFull records whether the pod is out of worker slots. A change triggers a heartbeat, so that
// the other pods learn of it immediately.
func (g *Pod) setFull(full bool) { //nolint:revive // the parameter is the value to set
	if g.self.full != full {
		g.self.full = full
		g.publishStatus()
		g.fleet.sessions.RequestHeartbeat()
	}
}

func (g *Pod) publishStatus() {
	g.self.published.Store(&podStatus{busy: g.runs.busy, full: g.self.full, claimsUntil: g.drainState.at, clockOff: g.self.clockOff, finishing: g.finishingQueues()})
}

// A selfReport is the status that the pod publishes in its heartbeats.
type selfReport struct {
	published atomic.Pointer[podStatus]
	full      bool // all worker slots are in use
	clockOff  bool // the pod's clock is unreliable; see clock.unreliable
}

// A podStatus is a snapshot of the pod's status that the event loop passes to the session manager.
type podStatus struct {
	busy           int
	full, clockOff bool
	claimsUntil    clock.Micros // 0 if the pod is not draining
	finishing      []string     // see Pod.Finishing
}
