package pod

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// An ownSession is the session under which the pod claims triggers.
type ownSession struct {
	id       string // empty while the pod has no session
	ttl      clock.Micros
	claims   uint64 // number of claim ids issued in this session
	drain    drainDeadline
	clockOff bool // see clock.Clock.Unreliable

	parent context.Context //nolint:containedctx // of each scope
	scope  atomic.Pointer[sessionScope]
	end    context.CancelCauseFunc // cancels the scope
}

// A sessionScope holds a context that is cancelled when its session ends.
type sessionScope struct {
	id  string
	ctx context.Context //nolint:containedctx // parent of the contexts of locks
}

// nextClaim returns a new claim id, which consists of the session id and a sequence number.
func (s *ownSession) nextClaim() string {
	s.claims++
	return s.id + "." + strconv.FormatUint(s.claims, 36)
}

// A drainDeadline is the time at which a draining pod stops claiming.
type drainDeadline struct {
	at   clock.Micros  // 0 if the pod is not draining
	mono time.Duration // the same deadline in monotonic time, in case the store's clock steps back
}

// passed reports whether the pod is draining and has stopped claiming.
func (d *drainDeadline) passed(now clock.Reading) bool {
	reached := now.Store >= d.at || now.Mono >= d.mono
	return d.at != 0 && reached
}

// claimsAt reports whether the pod will still be claiming at time t.
func (d *drainDeadline) claimsAt(t clock.Micros) bool { return d.at == 0 || t < d.at }

// sessionHooks returns the functions through which the session manager reaches the event loop.
func (pod *Pod) sessionHooks() fleet.Hooks {
	return fleet.Hooks{
		Self: func() fleet.Info {
			info := pod.heartbeat.describe()
			info.Stuck = *pod.runner.Stuck()
			pod.finder.Describe(&info)
			pod.filter.Describe(&info)
			pod.host.Describe(&info)
			return info
		},
		OnStoreError: func(err error) { pod.store.Failed(err) },
		OnWrongClock: func(err error) { pod.host.Emit(jobtype.Event{Kind: jobtype.EventClock, Err: err}) },
		OnPeerDeath: func(session string, err error) {
			pod.host.Emit(jobtype.Event{Kind: jobtype.EventPod, Session: session, Err: err})
		},
		OnView: func(v *fleet.View) {
			pod.loop.Post(func(now clock.Reading) { pod.setView(v, now) })
		},
		OnServer: func(server, epoch string) {
			pod.loop.Post(func(now clock.Reading) { pod.store.Note(failover.Identity{Server: server, Epoch: epoch}, now) })
		},
		OnOpen: func(session storetype.Session) {
			pod.loop.Post(func(now clock.Reading) {
				pod.newSession(session.ID, now) // first, so that a listener can already take a lock
				pod.host.Emit(jobtype.Event{Kind: jobtype.EventSession, Session: session.ID})
			})
		},
		OnLost: func(session string, err error) {
			pod.loop.Post(func(now clock.Reading) {
				pod.loseSession(session, err, now)
				pod.host.Emit(jobtype.Event{Kind: jobtype.EventSession, Session: session, Err: err})
			})
		},
	}
}

// newSession switches the pod to a session that the session manager has opened.
func (pod *Pod) newSession(id string, now clock.Reading) {
	s := pod.session
	if s.id == id || !pod.sessions.Holds(id, now) {
		return
	}
	scope := &sessionScope{id: id}
	scope.ctx, s.end = context.WithCancelCause(s.parent)
	s.scope.Store(scope)
	s.id = id
	s.claims = 0

	pod.slots.SetSession(id)
	pod.admission.SetView(pod.fleet.view, id)
	pod.env.Since = now.Store       // after a store outage, other pods need time to renew their claims
	for _, held := range pod.runs { // transfer the claims before the old session is declared dead
		if job := held.job; !job.awaitsStore() {
			pod.requeue(job, now)
		}
	}
}

// loseSession stops the work that must not outlive session id:
//
//   - Runs that have not started are returned.
//   - Runs whose disconnect policy forbids continuing are cancelled.
//   - Changes with an unknown result are not resent, because their claims belong to the lost
//     session.
//
// All other runs continue. The next session renews their claims, unless another pod has taken them
// over.
func (pod *Pod) loseSession(id string, err error, now clock.Reading) {
	if pod.session.id == id {
		pod.session.id = ""
		pod.slots.SetSession("")
		pod.session.end(err)
	}
	for _, held := range pod.runs {
		if held.owner != id {
			continue
		}
		if !held.hasStarted() || !held.survivesDisconnect() {
			pod.runner.Stop(&held.Call, err, now)
		}
	}
	for _, job := range pod.jobs {
		if job.turn == nil && !job.awaitsStore() && job.slot.Reserved() {
			pod.releaseSlot(job)
		}
		if job.change != nil && !job.inFlight && job.change.session == id {
			pod.reread(job)
		}
	}
}

// checkSession gives up a session that may have expired, and notes whether the pod's clock is unreliable.
// It reports whether the pod must claim nothing. Active runs continue in any case.
func (pod *Pod) checkSession(now clock.Reading) (suspended bool) {
	s := pod.session
	if s.id != "" && !pod.sessions.Holds(s.id, now) {
		pod.loseSession(s.id, errs.ErrSessionLost, now)
	}
	// It is unknown whether the store has a clock until it has responded.
	if pod.store.Known() && pod.clock.Unreliable(now) != s.clockOff {
		s.clockOff = !s.clockOff
		pod.sessions.RequestHeartbeat()
	}
	return s.id == "" || s.clockOff || s.drain.passed(now) || pod.store.Blocked()
}
