package pod

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
)

// The methods in this file describe a running pod to its host. Any goroutine may call them.

// SessionID returns the session under which the pod claims triggers, or "" if it has none.
func (pod *Pod) SessionID() string {
	if scope := pod.shared.scope.Load(); scope != nil && scope.ctx.Err() == nil {
		return scope.session
	}
	return ""
}

// ValidSession returns the pod's session and a context that ends with it. It returns
// errs.ErrSessionLost if the session may have expired.
func (pod *Pod) ValidSession() (string, context.Context, error) {
	scope := pod.shared.scope.Load()
	if scope == nil || scope.ctx.Err() != nil || !pod.fleet.sessions.Holds(scope.session, pod.clock.Now()) {
		return "", nil, errs.ErrSessionLost
	}
	return scope.session, scope.ctx, nil
}

// Ready implements core.Scheduler.Ready.
func (pod *Pod) Ready() bool {
	refused := pod.clock.Now().Mono < time.Duration(pod.shared.refusedUntil.Load())
	return pod.SessionID() != "" && pod.fleet.sessions.Joined() && !refused
}

// StoreEpoch returns the epoch that the pod is using, or "" if it is not known yet.
func (pod *Pod) StoreEpoch() string {
	if epoch := pod.shared.epoch.Load(); epoch != nil {
		return *epoch
	}
	return ""
}

// StoreServer returns the name of the current store server, or "" if it is not known yet.
func (pod *Pod) StoreServer() string { return pod.shared.serverName() }

// StoreMove returns the store's latest migration as of the pod's last poll.
func (pod *Pod) StoreMove() *meta.Move { return pod.shared.move.Load() }

// Liveness returns the liveness of a session. The pod starts to watch a session that it does not
// know.
func (pod *Pod) Liveness(session string) step.Liveness {
	return pod.fleet.sessions.LivenessIn(pod.shared.view.Load(), session)
}

// Behind reports whether the pod holds overdue entries, so that other work should yield to claims.
func (pod *Pod) Behind() bool { return pod.shared.behind.Load() }

// ReportStoreError makes a failed read by the host count as an outage of the store.
func (pod *Pod) ReportStoreError(err error) { pod.newReader().reportError(err) }
