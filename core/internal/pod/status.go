package pod

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
)

// The methods in this file describe a running pod to its host. Any goroutine may call them.

// SessionID returns the session under which the pod claims triggers, or "" if it has none.
func (p *Pod) SessionID() string {
	if scope := p.shared.scope.Load(); scope != nil && scope.ctx.Err() == nil {
		return scope.session
	}
	return ""
}

// ValidSession returns the pod's session and a context that ends with it. It returns ErrSessionLost
// if the session may have expired.
func (p *Pod) ValidSession() (string, context.Context, error) {
	scope := p.shared.scope.Load()
	if scope == nil || scope.ctx.Err() != nil || !p.fleet.sessions.Holds(scope.session, p.clock.Now()) {
		return "", nil, errs.ErrSessionLost
	}
	return scope.session, scope.ctx, nil
}

// StoreEpoch returns the epoch that the pod is using, or "" if it is not known yet.
func (p *Pod) StoreEpoch() string {
	if epoch := p.shared.epoch.Load(); epoch != nil {
		return *epoch
	}
	return ""
}

// StoreServer returns the name of the current store server, or "" if it is not known yet.
func (p *Pod) StoreServer() string { return p.shared.serverName() }

// StoreMove returns the store's latest migration as of the pod's last poll.
func (p *Pod) StoreMove() *meta.Move { return p.shared.move.Load() }

// Liveness returns the liveness of a session. The pod starts to watch a session that it does not know.
func (p *Pod) Liveness(session string) step.Liveness {
	return p.fleet.sessions.LivenessIn(p.shared.view.Load(), session)
}

// Behind reports whether the pod holds overdue entries, so that other work should yield to claims.
func (p *Pod) Behind() bool { return p.shared.behind.Load() }

// ReportStoreError makes a failed read by the host count as an outage of the store.
func (p *Pod) ReportStoreError(err error) { p.newReader().reportError(err) }
