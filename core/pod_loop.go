package core

import "time"

// loop runs the pod's event loop until stop is closed.
func (g *engine) loop(stop <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var stale staleJobs
	for {
		select {
		case <-stop:
			return
		case <-g.inbox.wake:
		case <-timer.C:
		}
		now := g.clock.now()
		g.handleClockRewind(now)
		g.readInbox(now)
		g.refreshStale(&stale)
		g.checkClock(now)
		g.checkSession(now)
		g.checkRuns(now)
		g.commitReady(now)
		g.shared.behind.Store(g.claims.overdue(now.store))
		for i := range g.shared.queues {
			g.shared.queues[i].waiting.Store(int64(len(g.claims.atDue[i].heap) + len(g.claims.ahead.heap)))
		}
		g.syncGroups(now)
		wait := g.sleepTime(now)
		window := g.claims.completionBatchWindow().duration()
		g.inbox.batchWindow.Store(int64(window))
		g.inbox.skipWakeFrom.Store(int64(now.mono + wait - window))
		timer.Reset(wait)
	}
}

// readInbox processes the messages in the inbox and publishes the resulting state to the other
// goroutines.
func (g *engine) readInbox(now clockReading) {
	was := g.runs.poolProgress
	if g.runs.poolProgress = g.runs.dispatcher.workers.progress(); !g.runs.full || g.runs.taken != was.taken {
		g.runs.lastProgress = now.mono
	} else if now.mono-g.runs.lastProgress > stallThreshold {
		g.returnWaitingRuns(now)
	}
	m := g.inbox.take()
	for _, f := range m.calls {
		f(now)
	}
	for i := range m.batches {
		g.handleResults(m.batches[i], now)
	}
	for _, c := range m.completions {
		g.handleCompletion(c, now)
	}
	for _, j := range m.reads {
		g.handleRecord(j, now)
	}
	if len(m.hints) > 0 {
		g.readChanged(m.hints, now)
	}
	g.claims.noteSpread(now.store)
	g.publishStatus()
	if now.store-g.claims.lateAt > 2*second {
		g.claims.late = 0
	}
	g.shared.late.Store(int64(g.claims.late))
	g.shared.grace.Store(int64(g.claims.grace()))
	g.shared.notClaiming.Store(g.session.id == "" || g.server.blocked || g.self.clockOff || g.drainState.passed(now))
}

// handleClockRewind shifts all deadlines when the store's time has stepped back. Otherwise each
// deadline would be delayed by the size of the step. The time can step back after a failover to a
// server with a different clock. For a store without a clock, it can step back when the median of
// the pods' clocks changes.
func (g *engine) handleClockRewind(now clockReading) {
	last := g.lastWake
	g.lastWake = now
	back := last.store + toMicros(now.mono-last.mono) - now.store
	if max(back, -back) > idleClockStep {
		g.shared.idle.end(now.mono)
	}
	if last.store == 0 || back < -second {
		g.env.Since = now.store
	}
	if last.store == 0 || back <= second {
		return
	}
	g.env.Since -= back
	for i := range g.jobs.timed.heap { // an equal shift preserves the heap order
		g.jobs.timed.heap[i].when -= back
		g.jobs.timed.heap[i].job.when -= back
	}
	for _, j := range g.jobs.byKey {
		if j.writeBy != 0 {
			j.writeBy -= back
		}
	}
	for _, h := range g.runs.byClaim {
		if h.renewedUntil != 0 {
			h.renewedUntil -= back
		}
	}
	g.server.noClaimsBefore, g.claims.claimed, g.claims.lateAt, g.claims.lastSpread = max(0, g.server.noClaimsBefore-back), 0, 0, 0
}

// checkClock suspends claims while this pod's clock is unreliable. Active runs continue.
func (g *engine) checkClock(now clockReading) {
	if !g.server.known {
		return // it is not yet known whether the store has a clock
	}
	if off := g.clock.unreliable(now); g.self.clockOff != off {
		g.self.clockOff = off
		g.publishStatus()
		g.fleet.sessions.requestHeartbeat()
	}
}

// checkSession calls loseSession if the pod's session may have expired.
func (g *engine) checkSession(now clockReading) {
	if g.session.id != "" && !g.fleet.sessions.holds(g.session.id, now) {
		g.loseSession(g.session.id, ErrSessionLost, now)
	}
}

// newSession switches the engine to a session that the session manager has opened.
func (g *engine) newSession(s Session, now clockReading) {
	if g.session.id == s.ID || !g.fleet.sessions.holds(s.ID, now) {
		return
	}
	g.session.id, g.session.claims = s.ID, 0
	g.session.end = g.shared.openScope(g.base, s.ID)
	g.env.Since = now.store            // after a store outage, other pods need time to renew their claims
	for _, h := range g.runs.byClaim { // transfer the claims before the old session is declared dead
		if j := h.job; !j.inFlight && j.change == nil {
			g.requeue(j, now)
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
func (g *engine) loseSession(id string, err error, now clockReading) {
	if g.session.id == id {
		g.session.id = ""
		g.session.end(err)
	}
	for _, h := range g.runs.byClaim {
		if h.owner == id && (!h.begun() || !h.survivesDisconnect()) {
			g.stop(h, err, now)
		}
	}
	for _, j := range g.jobs.byKey {
		if j.change != nil && !j.inFlight && j.change.session == id {
			g.reread(j)
		}
	}
}

// setView installs a new cluster view.
func (g *engine) setView(v *clusterView, now time.Duration) {
	g.shared.leads.observe(v.readLead, now)
	g.fleet.view = v
	g.fleet.assigner.setPods(v.pods)
	g.shared.view.Store(v)
}

// sleepTime returns how long the event loop may sleep.
func (g *engine) sleepTime(now clockReading) time.Duration {
	next := now.store + toMicros(maxLoopSleep)
	if g.server.known && g.commits.inFlight < maxCommits {
		next = min(next, g.writeTime())
		if g.claimBudget(now) > 0 {
			next = min(next, g.claims.nextClaims(now.store))
		}
	}
	if g.runs.busy > g.opts.Concurrency { // runs may be waiting for a worker slot
		next = min(next, now.store+toMicros(stallThreshold))
	}
	wait := min((next - now.store).duration(), g.groups.nextSync(now.mono))
	if g.session.id != "" { // wake in time to cancel handlers if the session lapses
		wait = min(wait, g.fleet.sessions.trustRemaining(now))
	}
	return max(0, wait)
}
