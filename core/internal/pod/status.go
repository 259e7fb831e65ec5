package pod

import (
	"context"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A Status describes a running pod. Any goroutine may use it.
type Status struct {
	Store *failover.Monitor

	filter   *runnable.Filter
	finder   *finder.Finder
	sessions *fleet.SessionManager
	session  *ownSession // only its scope
	clock    *clock.Clock
	latest   *atomic.Pointer[podStatus]
}

// SessionID returns the session under which the pod claims triggers, or "" if it has none.
func (s *Status) SessionID() string {
	if scope := s.session.scope.Load(); scope != nil && scope.ctx.Err() == nil {
		return scope.id
	}
	return ""
}

// ValidSession returns the pod's session and a context that ends with it. It returns
// errs.ErrSessionLost if the session may have expired.
func (s *Status) ValidSession() (string, context.Context, error) {
	scope := s.session.scope.Load()
	if scope == nil || scope.ctx.Err() != nil || !s.sessions.Holds(scope.id, s.clock.Now()) {
		return "", nil, errs.ErrSessionLost
	}
	return scope.id, scope.ctx, nil
}

// Ready implements core.Scheduler.Ready.
func (s *Status) Ready() bool {
	return s.SessionID() != "" && s.sessions.Joined() && !s.Store.Refuses(s.clock.Now())
}

// Move returns the store's latest migration as of the pod's last poll.
func (s *Status) Move() *meta.Move { return s.filter.Move() }

// Liveness returns the liveness of a session. The pod starts to watch a session that it does not know.
func (s *Status) Liveness(session string) step.Liveness {
	return s.sessions.LivenessIn(s.finder.View(), session)
}

// Behind reports whether the pod holds overdue entries, so that other work should yield to claims.
func (s *Status) Behind() bool { return s.finder.Load().Behind }

// Backlogged reports whether tasks are waiting for the pod's workers.
func (s *Status) Backlogged() bool {
	status := s.latest.Load()
	return status != nil && status.backlog
}

// Duty returns the status from which a duty's rule decides.
func (s *Status) Duty() duty.Status {
	session, _, _ := s.ValidSession()
	view := s.finder.View()
	return duty.Status{View: view, Session: session, Claiming: view != nil && !s.finder.Load().Suspended}
}

// mayStart is the last check before a handler is called. A hold does not stop an every-pod run, because no
// other pod could take it.
func (s *Status) mayStart(c *runner.Call, now clock.Reading) error {
	switch {
	case !s.sessions.Holds(c.Session, now):
		return errs.ErrSessionLost
	case s.filter.HoldsBack(c.Spec) && c.Spec.EveryPod == "", s.filter.GroupOnHold(c.Spec, now.Store), c.Spec.MissesDeadline(now.Store):
		return context.Canceled
	}
	return nil
}
