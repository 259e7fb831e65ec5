package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// start registers a run that this pod has claimed and passes it to the dispatcher.
func (g *engine) start(j *heldJob, r run, session string, now clockReading) {
	if g.runs.byClaim[r.Claim] != nil {
		return
	}
	if session == "" || session != g.session.id {
		// The session was lost while the claim was in flight. The handler has not started, so
		// return the run for any pod to claim.
		j.events = append(j.events, event{typ: evReturned, runResult: runResult{claim: r.Claim}})
		return
	}
	h := &heldRun{run: r, spec: j.spec, job: j, session: session, owner: session, renewedUntil: r.Due, unaccepted: isUnaccepted(r.Claim)}
	h.ready, h.lastSuccess, h.checkpoint = readyAt(j, &r), j.st.lastSuccessFire(j.spec), j.st.Checkpoint
	h.brief, h.durationUnknown = j.lastRunBrief(), len(j.st.Recent) == 0
	h.due, h.handler, h.priority = j.spec.runDueAt(&r), g.handlers[j.spec.handler()], j.spec.Priority
	period := j.spec.sched.period()
	h.awaited = period != 0 && period < second
	h.ctx, h.cancel = context.WithCancelCause(g.values)
	j.runs = append(j.runs, h)
	g.runs.byClaim[r.Claim] = h
	g.runs.busy++
	if j.spec.Group != "" {
		g.groups.bindSlot(j, r.Claim, now.mono)
	}
	if g.host.Wants(EventClaimed) {
		g.host.Emit(g.runEvent(EventClaimed, h, now.store))
	}
	g.runs.dispatcher.add(h, h.due)
}

// readyAt returns when the job's policies stopped holding back a claimed run, or 0 if they never
// did. It returns the claim time where the record does not show the end of the wait.
func readyAt(j *heldJob, r *run) micros {
	switch sp := j.spec; {
	case len(r.PastAttempts) > 0 && sp.Group == "":
		return r.PastAttempts[len(r.PastAttempts)-1].Next
	case sp.Group != "" || sp.EveryPod != "" || r.Attempt > 1:
		return r.At
	case sp.Overlap == OverlapAllow:
		return 0
	}
	for i := len(j.st.Recent) - 1; i >= 0; i-- {
		if previous := &j.st.Recent[i]; previous.Start != 0 {
			return previous.End
		}
	}
	if j.st.Counts.outcomes() > uint64(len(j.st.Recent)) && (j.spec.Overlap != OverlapSkip || r.manual()) {
		return r.At // the previous run is too old to be in Recent
	}
	return 0
}

// stop cancels a run's context. If the handler has not started, it never will.
func (g *engine) stop(h *heldRun, cause error, now clockReading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.done || h.cancelledAt != 0 {
		return
	}
	h.cancelledAt = max(now.mono, 1)
	h.cancel(cause)
	if !h.began {
		h.done = true
		g.runs.busy--
		ev := event{typ: evReturned, runResult: runResult{claim: h.run.Claim}}
		if errors.Is(cause, ErrCancelled) {
			ev = event{typ: evFinished, runResult: runResult{claim: h.run.Claim, kind: Cancelled, at: now.store}}
		}
		h.job.events = append(h.job.events, ev)
		j := h.job
		g.inbox.call(func(now clockReading) { g.requeue(j, now) })
		return
	}
	g.runs.ending = append(g.runs.ending, h)
}

// checkRuns abandons handlers that have not returned five seconds after cancellation. It also
// cancels runs whose claims were not renewed in time, unless their disconnect policy lets them
// continue.
func (g *engine) checkRuns(now clockReading) {
	kept := g.runs.ending[:0]
	for _, h := range g.runs.ending {
		h.mu.Lock()
		due := !h.done && now.mono-h.cancelledAt >= abandonAfter
		h.abandoned = h.abandoned || due
		done := h.done || h.abandoned
		h.mu.Unlock()
		if due {
			c := h.completion(&failure{text: context.Cause(h.ctx).Error()}, now.store)
			c.started = h.started
			g.queueCompletion(h, c.event(), now)
		}
		if !done {
			kept = append(kept, h)
		}
	}
	clear(g.runs.ending[len(kept):])
	g.runs.ending = kept
	if now.mono-g.runs.checked < 250*time.Millisecond {
		return
	}
	g.runs.checked = now.mono
	margin := toMicros(g.opts.SessionTTL) - toMicros(g.opts.SessionTTL)/sessionMargin
	for _, h := range g.runs.byClaim {
		if now.store > h.renewedUntil+margin && !h.survivesDisconnect() && !breakNoRenewal {
			g.stop(h, fmt.Errorf("the run's claim could not be renewed in time: %w", ErrSessionLost), now)
		}
	}
}

// handleCompletion processes a handler's result on the event loop.
func (g *engine) handleCompletion(c *completion, now clockReading) {
	g.runs.busy--
	if c.typ == evFinished {
		g.claims.rate.observeFinish(now.mono, (c.at - c.started).duration())
	}
	c.run.mu.Lock()
	abandoned := c.run.abandoned
	c.run.mu.Unlock()
	if !abandoned {
		g.queueCompletion(c.run, c.event(), now)
	}
}

// queueCompletion adds the event that ends a run to the job's pending events.
func (g *engine) queueCompletion(h *heldRun, ev event, now clockReading) {
	if g.runs.byClaim[h.run.Claim] == nil { // the run was taken over, or the job's record is gone
		g.host.Emit(g.runEvent(EventRefused, h, now.store))
		return
	}
	j := h.job
	j.events = append(j.events, ev)
	if !j.inFlight && j.change == nil {
		g.requeue(j, now)
	}
}

// run executes one run on a worker goroutine. It checks the session a final time and then calls the
// handler.
func (g *engine) run(h *heldRun) {
	now := g.clock.now()
	if now.store < h.due { // the store's time stepped back after dispatch
		g.runs.dispatcher.add(h, h.due)
		return
	}
	if !g.fleet.sessions.holds(h.session, now) {
		g.inbox.call(func(now clockReading) { g.stop(h, ErrSessionLost, now) })
		return
	}
	h.mu.Lock()
	if h.done || h.cancelledAt != 0 {
		h.mu.Unlock()
		return
	}
	h.began, h.started = true, now.store
	h.mu.Unlock()
	if g.host.Wants(EventStarted) {
		ev := g.runEvent(EventStarted, h, now.store)
		ev.Late = (now.store - h.due).duration()
		ev.Waited = min(ev.Late, (max(h.ready, h.due) - h.due).duration())
		g.host.Emit(ev)
	}
	failed := &failure{text: "the handler called runtime.Goexit"}
	defer func() { g.postCompletion(h, failed) }()
	failed = g.call(h)
}

// postCompletion sends a handler's result to the event loop.
func (g *engine) postCompletion(h *heldRun, failed *failure) {
	h.end = h.completion(failed, g.clock.storeTime())
	c := &h.end
	h.mu.Lock()
	c.started = h.started
	h.done = true
	h.mu.Unlock()
	h.cancel(nil)
	g.inbox.complete(c, c.at-c.started < briefRun && !h.awaited)
}

// call runs the handler with the job's timeout.
func (g *engine) call(h *heldRun) *failure {
	if d := h.spec.Timeout; d > 0 {
		t := time.AfterFunc(d, func() { g.inbox.call(func(now clockReading) { g.stop(h, ErrTimeout, now) }) })
		defer t.Stop()
	}
	return h.handler(h.ctx, claimedRun{
		spec:        h.spec,
		run:         &h.run,
		session:     h.session,
		lastSuccess: h.lastSuccess,
		checkpoint:  h.checkpoint,
		output:      &h.out,
	})
}

// completion classifies the result of a handler that returned or was abandoned. A handler has not
// failed if it was interrupted by a lost session, by the drain timeout or by the signal that also
// stops its pod. In those cases the job's Recover policy decides what happens to the run.
func (h *heldRun) completion(failed *failure, at micros) completion {
	c := completion{run: h, typ: evFinished, runResult: runResult{claim: h.run.Claim, kind: Succeeded, at: at}}
	c.output, c.wrote = h.out.kept()
	if failed == nil {
		return c
	}
	c.kind, c.text, c.permanent, c.after = Failed, failed.text, failed.permanent, failed.after
	switch cause := context.Cause(h.ctx); {
	case errors.Is(cause, ErrTimeout):
		c.kind = TimedOut
	case errors.Is(cause, ErrCancelled):
		c.kind = Cancelled
	case failed.snooze:
		c.kind, c.uncounted = snoozed, true
	case errors.Is(cause, ErrSessionLost), errors.Is(cause, ErrDrained), failed.interrupted:
		c.typ, c.uncounted = evReleased, errors.Is(cause, ErrDrained)
	}
	return c
}

// returnWaitingRuns releases the claims of runs that are waiting while long runs occupy all worker
// slots. It keeps a run if no other pod has capacity for it.
func (g *engine) returnWaitingRuns(now clockReading) {
	var kept []*heldRun
	for _, h := range g.runs.dispatcher.workers.takeWaiting() {
		if !g.othersServe(h.spec) {
			kept = append(kept, h)
			continue
		}
		h.mu.Lock()
		stopped := h.done || h.cancelledAt != 0
		h.done = true
		h.mu.Unlock()
		if stopped {
			continue // the run was already stopped
		}
		g.runs.busy--
		h.cancel(nil)
		g.queueCompletion(h, event{typ: evReturned, runResult: runResult{claim: h.run.Claim}}, now)
	}
	if len(kept) > 0 {
		g.runs.dispatcher.workers.push(kept)
	}
}

// othersServe reports whether another pod can run the job and is not full, draining or suspected
// dead.
func (g *engine) othersServe(sp *spec) bool {
	if g.fleet.view == nil || sp.EveryPod != "" {
		return false
	}
	able := map[string]bool{}
	for _, p := range g.fleet.view.all {
		able[p.ID] = p.ID != g.session.id && p.info.hasHandler(sp.handler())
	}
	return slices.ContainsFunc(g.fleet.view.pods[sp.queue()], func(p assignee) bool { return able[p.session] && !p.bypassed && p.claimsUntil == 0 })
}

// claimBudget returns how many triggers the pod may claim at present (R17). The budget is the
// number of free worker slots plus a multiple of the short runs that the pod recently finished.
// This lets the pod claim many short runs in advance, but few runs that it could not start on time.
func (g *engine) claimBudget(now clockReading) int {
	if g.session.id == "" || g.server.blocked || g.self.clockOff || now.store < g.server.noClaimsBefore || g.drainState.passed(now) {
		return 0
	}
	free := g.opts.Concurrency - g.runs.busy - g.commits.pendingClaims
	if now.mono-g.runs.lastProgress > stallThreshold {
		return free // long runs occupy all slots, so further claims would wait behind them
	}
	return free + claimBudgetFactor*g.claims.rate.recentFinishes(now.mono)
}

// claimBudgetFactor multiplies the number of recently finished runs in claimBudget. With a factor
// of one, a pod that has fallen behind would never catch up, because runs that are claimed late do
// not finish in bursts.
const claimBudgetFactor = 4

// stallThreshold is how long all worker slots may be busy without a run starting. After that, the
// pod claims only for free slots and releases the runs that are waiting.
const stallThreshold = 50 * time.Millisecond
