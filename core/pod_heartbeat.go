package core

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// sessionHooks returns the functions through which the session manager reaches the event loop.
func (g *engine) sessionHooks() sessionHooks {
	started := sync.OnceValue(func() micros { return g.clock.now().store }) // by the first heartbeat, the store's time is known
	handlers := withCapabilities(slices.Sorted(maps.Keys(g.handlers)))
	return sessionHooks{
		self:         func() podInfo { return g.describe(started(), handlers) },
		onStoreError: g.markStoreDown,
		onWrongClock: func(err error) { g.host.Emit(Event{Kind: EventClock, Err: err}) },
		onPeerDeath:  func(session string, err error) { g.host.Emit(Event{Kind: EventPod, Session: session, Err: err}) },
		onView: func(v *clusterView) {
			g.inbox.call(func(now clockReading) { g.setView(v, now.mono) })
		},
		onServer: func(server, epoch string) {
			g.inbox.call(func(now clockReading) { g.noteServer(server, epoch, now) })
		},
		onOpen: func(session Session) {
			g.inbox.call(func(now clockReading) {
				g.newSession(session, now) // first, so that a listener can already take a lock
				g.host.Emit(Event{Kind: EventSession, Session: session.ID})
			})
		},
		onLost: func(session string, err error) {
			g.inbox.call(func(now clockReading) {
				g.loseSession(session, err, now)
				g.host.Emit(Event{Kind: EventSession, Session: session, Err: err})
			})
		},
	}
}

// describe returns the contents of the pod's next heartbeat.
func (g *engine) describe(started micros, handlers []string) podInfo {
	info := podInfo{
		Started:           started,
		Version:           g.opts.Version,
		Queues:            g.opts.Queues,
		Handlers:          handlers,
		Labels:            g.opts.Labels,
		Slots:             g.opts.Concurrency,
		Free:              g.opts.Concurrency,
		Format:            formatVersion,
		AssignmentVersion: assignmentVersion,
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
func (g *engine) setFull(full bool) { //nolint:revive // the parameter is the value to set
	if g.self.full != full {
		g.self.full = full
		g.publishStatus()
		g.fleet.sessions.requestHeartbeat()
	}
}

func (g *engine) publishStatus() {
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
	claimsUntil    micros   // 0 if the pod is not draining
	finishing      []string // see Pod.Finishing
}
