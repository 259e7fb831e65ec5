package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/storetype"
)

const maxLoopSleep = 3 * fleet.HeartbeatInterval / 2 // longer than a heartbeat, which wakes most loops anyway

// loop runs the pod's event loop until stop is closed.
func (pod *Pod) loop(stop <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var stale staleJobs
	for {
		select {
		case <-stop:
			return
		case <-pod.inbox.wake:
		case <-timer.C:
		}

		now := pod.clock.Now()
		pod.handleClockRewind(now)
		pod.plan.Advance(now)
		pod.lanes.Advance(now)
		pod.slots.Advance(now)
		pod.checkOverrides(now)
		pod.readInbox(now)
		pod.handleSlotAnswers(now)
		pod.checkServer(now)
		pod.refreshStale(&stale)
		pod.checkClock(now)
		pod.checkSession(now)
		pod.checkRuns(now)
		pod.checkLaneScope(now)
		pod.checkAdmission(now)
		pod.preparePlan(now)
		pod.serveLanes(now)
		pod.commitReady(now)
		pod.serveLanes(now) // again, for the workers that no claim has taken
		pod.lanes.Flush()
		pod.publishBacklog(now)
		pod.syncSlots(now)

		wait := pod.sleepTime(now)
		window := pod.plan.BatchWindow().Duration()
		pod.inbox.batchWindow.Store(int64(window))
		pod.inbox.skipWakeFrom.Store(int64(now.Mono + wait - window))
		timer.Reset(wait)
	}
}

// preparePlan tells the plan what limits the claims, and ends the reservations that have expired.
func (pod *Pod) preparePlan(now clock.Reading) {
	conditions := plan.Conditions{ClaimsFrom: pod.server.noClaimsBefore, Stalled: now.Mono-pod.runs.lastProgress > stallThreshold, CPUBound: pod.runs.cpuBound}
	if pod.claimsSuspended(now) {
		conditions.ClaimsFrom = clock.Never
	}
	pod.plan.Prepare(conditions)
}

// publishBacklog reports the unclaimed entries to the due-index readers, which pause if there are
// too many.
func (pod *Pod) publishBacklog(now clock.Reading) {
	load := pod.plan.Load()
	pod.shared.behind.Store(load.Behind)
	pod.shared.overload.Store(load.Overload)
	pod.shared.chores.Store(int64(load.DueChores))
	pod.publishLoad(&load, now)
	for i := range pod.shared.queues {
		pod.shared.queues[i].waiting.Store(int64(pod.plan.Waiting(i)))
	}
}

// readInbox processes the messages in the inbox and publishes the resulting state to the other
// goroutines.
func (pod *Pod) readInbox(now clock.Reading) {
	was := pod.runs.poolProgress
	pod.runs.poolProgress = pod.runs.dispatcher.workers.progress()
	if !pod.runs.full || pod.runs.taken != was.taken {
		pod.runs.lastProgress = now.Mono
	} else if now.Mono-pod.runs.lastProgress > stallThreshold {
		pod.returnWaitingRuns(now)
	}

	messages := pod.inbox.take()
	for _, f := range messages.calls {
		f(now)
	}
	for i := range messages.batches {
		pod.handleResults(messages.batches[i], now)
	}
	for _, c := range messages.completions {
		pod.handleCompletion(c, now)
	}
	for _, job := range messages.reads {
		pod.handleRecord(job, now)
	}
	if len(messages.hints) > 0 {
		pod.readChanged(messages.hints, now)
	}
	if len(messages.hints) == maxHints {
		pod.shared.scan.noteGap()
	}

	pod.publishStatus()
	pod.shared.grace.Store(int64(pod.plan.Grace()))
	pod.shared.notClaiming.Store(pod.claimsSuspended(now))
}

// handleClockRewind shifts all deadlines when the store's time has stepped back. Otherwise each
// deadline would be delayed by the size of the step. The time can step back after a failover to a
// server with a different clock. For a store without a clock, it can step back when the median of
// the pods' clocks changes.
func (pod *Pod) handleClockRewind(now clock.Reading) {
	last := pod.lastWake
	pod.lastWake = now
	back := last.Store + clock.FromDuration(now.Mono-last.Mono) - now.Store
	if max(back, -back) > idleClockStep {
		pod.shared.idle.end(now.Mono)
	}
	if last.Store == 0 || back < -clock.Second {
		pod.env.Since = now.Store
	}
	if last.Store == 0 || back <= clock.Second {
		return
	}

	pod.env.Since -= back
	pod.plan.Rewind(back)
	for _, job := range pod.jobs.byKey {
		if job.writeBy != 0 {
			job.writeBy -= back
		}
	}
	for _, held := range pod.runs.byClaim {
		if held.renewedUntil != 0 {
			held.renewedUntil -= back
		}
	}
	pod.server.noClaimsBefore = max(0, pod.server.noClaimsBefore-back)
}

// checkClock suspends claims while this pod's clock is unreliable. Active runs continue.
func (pod *Pod) checkClock(now clock.Reading) {
	if !pod.server.known {
		return // it is not yet known whether the store has a clock
	}
	if off := pod.clock.Unreliable(now); pod.self.clockOff != off {
		pod.self.clockOff = off
		pod.fleet.sessions.RequestHeartbeat()
	}
}

// checkSession calls loseSession if the pod's session may have expired.
func (pod *Pod) checkSession(now clock.Reading) {
	if pod.session.id != "" && !pod.fleet.sessions.Holds(pod.session.id, now) {
		pod.loseSession(pod.session.id, errs.ErrSessionLost, now)
	}
}

// newSession switches the pod to a session that the session manager has opened.
func (pod *Pod) newSession(session storetype.Session, now clock.Reading) {
	if pod.session.id == session.ID || !pod.fleet.sessions.Holds(session.ID, now) {
		return
	}
	pod.session.id = session.ID
	pod.session.claims = 0
	pod.slots.SetSession(session.ID)
	pod.admission.SetView(pod.fleet.view, session.ID)
	pod.session.end = pod.shared.openScope(pod.base, session.ID)
	pod.env.Since = now.Store               // after a store outage, other pods need time to renew their claims
	for _, held := range pod.runs.byClaim { // transfer the claims before the old session is declared dead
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
	for _, held := range pod.runs.byClaim {
		if held.owner != id {
			continue
		}
		if !held.begun() || !held.survivesDisconnect() {
			pod.stop(held, err, now)
		}
	}
	for _, job := range pod.jobs.byKey {
		if job.turn == nil && !job.awaitsStore() && job.slot.Reserved() {
			pod.releaseSlot(job)
		}
		if job.change != nil && !job.inFlight && job.change.session == id {
			pod.reread(job)
		}
	}
}

// setView installs a new cluster view.
func (pod *Pod) setView(view *fleet.View, now clock.Reading) {
	pod.shared.leads.observe(view.ReadLead, now.Mono)
	pod.fleet.view = view
	pod.fleet.assigner.SetPods(view.Pods)
	pod.shared.view.Store(view)
	pod.admission.SetView(view, pod.session.id)
	pod.reassignLanes(now)
	pod.releaseWaitingJobs(now)
	pod.resumeAfterListing(now)
	pod.publishActivity(now.Store)
}

// sleepTime returns how long the event loop may sleep.
func (pod *Pod) sleepTime(now clock.Reading) time.Duration {
	next := min(now.Store+clock.FromDuration(maxLoopSleep), pod.overrides.nextEnd)
	if pod.mayCommit() {
		_, wake := pod.plan.Next(&plan.Batch{})
		next = min(next, wake)
	}
	if pod.runs.needingWorkers() > pod.opts.Concurrency { // runs may be waiting for a worker slot
		next = min(next, now.Store+clock.FromDuration(stallThreshold))
	}
	wait := min((next - now.Store).Duration(), pod.slots.Wait(), pod.lanes.wait(now.Mono))
	if pod.session.id != "" { // wake in time to cancel handlers if the session lapses
		wait = min(wait, pod.fleet.sessions.TrustRemaining(now))
	}
	return max(0, wait)
}
