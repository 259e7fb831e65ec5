package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/storetype"
)

// loop runs the pod's event loop until stop is closed.
func (g *Pod) loop(stop <-chan struct{}) {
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
		now := g.clock.Now()
		g.handleClockRewind(now)
		g.readInbox(now)
		g.refreshStale(&stale)
		g.checkClock(now)
		g.checkSession(now)
		g.checkRuns(now)
		g.commitReady(now)
		g.shared.behind.Store(g.claims.overdue(now.Store))
		for i := range g.shared.queues {
			g.shared.queues[i].waiting.Store(int64(len(g.claims.atDue[i].heap) + len(g.claims.ahead.heap)))
		}
		g.syncGroups(now)
		wait := g.sleepTime(now)
		window := g.claims.completionBatchWindow().Duration()
		g.inbox.batchWindow.Store(int64(window))
		g.inbox.skipWakeFrom.Store(int64(now.Mono + wait - window))
		timer.Reset(wait)
	}
}

// readInbox processes the messages in the inbox and publishes the resulting state to the other
// goroutines.
func (g *Pod) readInbox(now clock.Reading) {
	was := g.runs.poolProgress
	if g.runs.poolProgress = g.runs.dispatcher.workers.progress(); !g.runs.full || g.runs.taken != was.taken {
		g.runs.lastProgress = now.Mono
	} else if now.Mono-g.runs.lastProgress > stallThreshold {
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
	g.claims.noteSpread(now.Store)
	g.publishStatus()
	if now.Store-g.claims.lateAt > 2*clock.Second {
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
func (g *Pod) handleClockRewind(now clock.Reading) {
	last := g.lastWake
	g.lastWake = now
	back := last.Store + clock.FromDuration(now.Mono-last.Mono) - now.Store
	if max(back, -back) > idleClockStep {
		g.shared.idle.end(now.Mono)
	}
	if last.Store == 0 || back < -clock.Second {
		g.env.Since = now.Store
	}
	if last.Store == 0 || back <= clock.Second {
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
func (g *Pod) checkClock(now clock.Reading) {
	if !g.server.known {
		return // it is not yet known whether the store has a clock
	}
	if off := g.clock.Unreliable(now); g.self.clockOff != off {
		g.self.clockOff = off
		g.publishStatus()
		g.fleet.sessions.RequestHeartbeat()
	}
}

// checkSession calls loseSession if the pod's session may have expired.
func (g *Pod) checkSession(now clock.Reading) {
	if g.session.id != "" && !g.fleet.sessions.Holds(g.session.id, now) {
		g.loseSession(g.session.id, errs.ErrSessionLost, now)
	}
}

// newSession switches the pod to a session that the session manager has opened.
func (g *Pod) newSession(s storetype.Session, now clock.Reading) {
	if g.session.id == s.ID || !g.fleet.sessions.Holds(s.ID, now) {
		return
	}
	g.session.id, g.session.claims = s.ID, 0
	g.session.end = g.shared.openScope(g.base, s.ID)
	g.env.Since = now.Store            // after a store outage, other pods need time to renew their claims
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
func (g *Pod) loseSession(id string, err error, now clock.Reading) {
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
func (g *Pod) setView(v *fleet.View, now time.Duration) {
	g.shared.leads.observe(v.ReadLead, now)
	g.fleet.view = v
	g.fleet.assigner.SetPods(v.Pods)
	g.shared.view.Store(v)
}

// sleepTime returns how long the event loop may sleep.
func (g *Pod) sleepTime(now clock.Reading) time.Duration {
	next := now.Store + clock.FromDuration(maxLoopSleep)
	if g.server.known && g.commits.inFlight < maxCommits {
		next = min(next, g.writeTime())
		if g.claimBudget(now) > 0 {
			next = min(next, g.claims.nextClaims(now.Store))
		}
	}
	if g.runs.busy > g.opts.Concurrency { // runs may be waiting for a worker slot
		next = min(next, now.Store+clock.FromDuration(stallThreshold))
	}
	wait := min((next - now.Store).Duration(), g.groups.nextSync(now.Mono))
	if g.session.id != "" { // wake in time to cancel handlers if the session lapses
		wait = min(wait, g.fleet.sessions.TrustRemaining(now))
	}
	return max(0, wait)
}

const maxLoopSleep = 3 * fleet.HeartbeatInterval / 2 // longer than a heartbeat, which wakes most loops anyway
