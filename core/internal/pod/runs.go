package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
)

// start registers a run that this pod has claimed and passes it to the dispatcher.
func (g *Pod) start(j *heldJob, r step.Run, session string, now clock.Reading) {
	if g.runs.byClaim[r.Claim] != nil {
		return
	}
	if session == "" || session != g.session.id {
		// The session was lost while the claim was in flight. The handler has not started, so
		// return the run for any pod to claim.
		j.events = append(j.events, step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: r.Claim}})
		return
	}
	h := &heldRun{run: r, spec: j.spec, job: j, session: session, owner: session, renewedUntil: r.Due, unaccepted: step.IsUnaccepted(r.Claim)}
	h.ready, h.lastSuccess, h.checkpoint = readyAt(j, &r), j.st.LastSuccessFire(j.spec), j.st.Checkpoint
	h.brief, h.durationUnknown = j.lastRunBrief(), len(j.st.Recent) == 0
	h.due, h.handler, h.priority = r.DueAt(j.spec), g.handlers[j.spec.HandlerName()], j.spec.Priority
	period := j.spec.Resolved.Period()
	h.awaited = period != 0 && period < clock.Second
	h.ctx, h.cancel = context.WithCancelCause(g.values)
	j.runs = append(j.runs, h)
	g.runs.byClaim[r.Claim] = h
	g.runs.busy++
	if j.spec.Group != "" {
		g.groups.bindSlot(j, r.Claim, now.Mono)
	}
	if g.host.Wants(EventClaimed) {
		g.host.Emit(g.runEvent(EventClaimed, h, now.Store))
	}
	g.runs.dispatcher.add(h, h.due)
}

// readyAt returns when the job's policies stopped holding back a claimed run, or 0 if they never
// did. It returns the claim time where the record does not show the end of the wait.
func readyAt(j *heldJob, r *step.Run) clock.Micros {
	switch sp := j.spec; {
	case len(r.PastAttempts) > 0 && sp.Group == "":
		return r.PastAttempts[len(r.PastAttempts)-1].Next
	case sp.Group != "" || sp.EveryPod != "" || r.Attempt > 1:
		return r.At
	case sp.Overlap == jobdef.OverlapAllow:
		return 0
	}
	for i := len(j.st.Recent) - 1; i >= 0; i-- {
		if previous := &j.st.Recent[i]; previous.Start != 0 {
			return previous.End
		}
	}
	if j.st.Counts.Outcomes() > uint64(len(j.st.Recent)) && (j.spec.Overlap != jobdef.OverlapSkip || r.Manual()) {
		return r.At // the previous run is too old to be in Recent
	}
	return 0
}

// stop cancels a run's context. If the handler has not started, it never will.
func (g *Pod) stop(h *heldRun, cause error, now clock.Reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.done || h.cancelledAt != 0 {
		return
	}
	h.cancelledAt = max(now.Mono, 1)
	h.cancel(cause)
	if !h.began {
		h.done = true
		g.runs.busy--
		ev := step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: h.run.Claim}}
		if errors.Is(cause, errs.ErrCancelled) {
			ev = step.Event{Type: step.EventFinished, RunResult: step.RunResult{Claim: h.run.Claim, Kind: step.Cancelled, At: now.Store}}
		}
		h.job.events = append(h.job.events, ev)
		j := h.job
		g.inbox.call(func(now clock.Reading) { g.requeue(j, now) })
		return
	}
	g.runs.ending = append(g.runs.ending, h)
}

// checkRuns abandons handlers that have not returned five seconds after cancellation. It also
// cancels runs whose claims were not renewed in time, unless their disconnect policy lets them
// continue.
func (g *Pod) checkRuns(now clock.Reading) {
	kept := g.runs.ending[:0]
	for _, h := range g.runs.ending {
		h.mu.Lock()
		due := !h.done && now.Mono-h.cancelledAt >= abandonAfter
		h.abandoned = h.abandoned || due
		done := h.done || h.abandoned
		h.mu.Unlock()
		if due {
			c := h.completion(&Failure{Text: context.Cause(h.ctx).Error()}, now.Store)
			c.Started = h.started
			g.queueCompletion(h, c.event(), now)
		}
		if !done {
			kept = append(kept, h)
		}
	}
	clear(g.runs.ending[len(kept):])
	g.runs.ending = kept
	if now.Mono-g.runs.checked < 250*time.Millisecond {
		return
	}
	g.runs.checked = now.Mono
	margin := clock.FromDuration(g.opts.SessionTTL) - clock.FromDuration(g.opts.SessionTTL)/fleet.SessionMargin
	for _, h := range g.runs.byClaim {
		if now.Store > h.renewedUntil+margin && !h.survivesDisconnect() && !rules.BreakNoRenewal {
			g.stop(h, fmt.Errorf("the run's claim could not be renewed in time: %w", errs.ErrSessionLost), now)
		}
	}
}

// handleCompletion processes a handler's result on the event loop.
func (g *Pod) handleCompletion(c *completion, now clock.Reading) {
	g.runs.busy--
	if c.typ == step.EventFinished {
		g.claims.rate.observeFinish(now.Mono, (c.At - c.Started).Duration())
	}
	c.run.mu.Lock()
	abandoned := c.run.abandoned
	c.run.mu.Unlock()
	if !abandoned {
		g.queueCompletion(c.run, c.event(), now)
	}
}

// queueCompletion adds the event that ends a run to the job's pending events.
func (g *Pod) queueCompletion(h *heldRun, ev step.Event, now clock.Reading) {
	if g.runs.byClaim[h.run.Claim] == nil { // the run was taken over, or the job's record is gone
		g.host.Emit(g.runEvent(EventRefused, h, now.Store))
		return
	}
	j := h.job
	j.events = append(j.events, ev)
	if !j.inFlight && j.change == nil {
		g.requeue(j, now)
	}
}

// execute performs one run on a worker goroutine. It checks the session a final time and then calls the
// handler.
func (g *Pod) execute(h *heldRun) {
	now := g.clock.Now()
	if now.Store < h.due { // the store's time stepped back after dispatch
		g.runs.dispatcher.add(h, h.due)
		return
	}
	if !g.fleet.sessions.Holds(h.session, now) {
		g.inbox.call(func(now clock.Reading) { g.stop(h, errs.ErrSessionLost, now) })
		return
	}
	h.mu.Lock()
	if h.done || h.cancelledAt != 0 {
		h.mu.Unlock()
		return
	}
	h.began, h.started = true, now.Store
	h.mu.Unlock()
	if g.host.Wants(EventStarted) {
		ev := g.runEvent(EventStarted, h, now.Store)
		ev.Late = (now.Store - h.due).Duration()
		ev.Waited = min(ev.Late, (max(h.ready, h.due) - h.due).Duration())
		g.host.Emit(ev)
	}
	failed := &Failure{Text: "the handler called runtime.Goexit"}
	defer func() { g.postCompletion(h, failed) }()
	failed = g.callHandler(h)
}

// postCompletion sends a handler's result to the event loop.
func (g *Pod) postCompletion(h *heldRun, failed *Failure) {
	h.end = h.completion(failed, g.clock.StoreTime())
	c := &h.end
	h.mu.Lock()
	c.Started = h.started
	h.done = true
	h.mu.Unlock()
	h.cancel(nil)
	g.inbox.complete(c, c.At-c.Started < briefRun && !h.awaited)
}

// callHandler runs the handler with the job's timeout.
func (g *Pod) callHandler(h *heldRun) *Failure {
	if d := h.spec.Timeout; d > 0 {
		t := time.AfterFunc(d, func() { g.inbox.call(func(now clock.Reading) { g.stop(h, errs.ErrTimeout, now) }) })
		defer t.Stop()
	}
	return h.handler(h.ctx, ClaimedRun{
		Spec:        h.spec,
		Run:         &h.run,
		Session:     h.session,
		LastSuccess: h.lastSuccess,
		Checkpoint:  h.checkpoint,
		Output:      &h.out,
	})
}

// completion classifies the result of a handler that returned or was abandoned. A handler has not
// failed if it was interrupted by a lost session, by the drain timeout or by the signal that also
// stops its pod. In those cases the job's Recover policy decides what happens to the run.
func (h *heldRun) completion(failed *Failure, at clock.Micros) completion {
	c := completion{run: h, typ: step.EventFinished, RunResult: step.RunResult{Claim: h.run.Claim, Kind: step.Succeeded, At: at}}
	c.Output, c.Wrote = h.out.kept()
	if failed == nil {
		return c
	}
	c.Kind, c.Text, c.Permanent, c.After = step.Failed, failed.Text, failed.Permanent, failed.After
	switch cause := context.Cause(h.ctx); {
	case errors.Is(cause, errs.ErrTimeout):
		c.Kind = step.TimedOut
	case errors.Is(cause, errs.ErrCancelled):
		c.Kind = step.Cancelled
	case failed.Snooze:
		c.Kind, c.Uncounted = step.Snoozed, true
	case errors.Is(cause, errs.ErrSessionLost), errors.Is(cause, errs.ErrDrained), failed.Interrupted:
		c.typ, c.Uncounted = step.EventReleased, errors.Is(cause, errs.ErrDrained)
	}
	return c
}

// returnWaitingRuns releases the claims of runs that are waiting while long runs occupy all worker
// slots. It keeps a run if no other pod has capacity for it.
func (g *Pod) returnWaitingRuns(now clock.Reading) {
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
		g.queueCompletion(h, step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: h.run.Claim}}, now)
	}
	if len(kept) > 0 {
		g.runs.dispatcher.workers.push(kept)
	}
}

// othersServe reports whether another pod can run the job and is not full, draining or suspected
// dead.
func (g *Pod) othersServe(sp *jobdef.Spec) bool {
	if g.fleet.view == nil || sp.EveryPod != "" {
		return false
	}
	able := map[string]bool{}
	for _, p := range g.fleet.view.All {
		able[p.ID] = p.ID != g.session.id && p.Status.HasHandler(sp.HandlerName())
	}
	return slices.ContainsFunc(g.fleet.view.Pods[sp.QueueName()], func(p assign.Assignee) bool { return able[p.Session] && !p.Bypassed && p.ClaimsUntil == 0 })
}

// stallThreshold is how long all worker slots may be busy without a run starting. After that, the
// pod claims only for free slots and releases the runs that are waiting.
const stallThreshold = 50 * time.Millisecond
