package core

import "context"

// The methods in this file describe a running pod to its host. Any goroutine may call them.

// sessionID returns the session under which the pod claims triggers, or "" if it has none.
func (p *pod) sessionID() string {
	if scope := p.shared.scope.Load(); scope != nil && scope.ctx.Err() == nil {
		return scope.session
	}
	return ""
}

// validSession returns the pod's session and a context that ends with it. It returns ErrSessionLost
// if the session may have expired.
func (p *pod) validSession() (string, context.Context, error) {
	scope := p.shared.scope.Load()
	if scope == nil || scope.ctx.Err() != nil || !p.fleet.sessions.holds(scope.session, p.clock.now()) {
		return "", nil, ErrSessionLost
	}
	return scope.session, scope.ctx, nil
}

// storeEpoch returns the epoch that the pod is using, or "" if it is not known yet.
func (p *pod) storeEpoch() string {
	if epoch := p.shared.epoch.Load(); epoch != nil {
		return *epoch
	}
	return ""
}

// storeServer returns the name of the current store server, or "" if it is not known yet.
func (p *pod) storeServer() string { return p.shared.serverName() }

// storeMove returns the store's latest migration as of the pod's last poll.
func (p *pod) storeMove() *move { return p.shared.move.Load() }

// liveness returns the liveness of a session. The pod starts to watch a session that it does not know.
func (p *pod) liveness(session string) liveness {
	return p.fleet.sessions.livenessIn(p.shared.view.Load(), session)
}

// behind reports whether the pod holds overdue entries, so that other work should yield to claims.
func (p *pod) behind() bool { return p.shared.behind.Load() }

// reportStoreError makes a failed read by the host count as an outage of the store.
func (p *pod) reportStoreError(err error) { p.newReader().reportError(err) }
