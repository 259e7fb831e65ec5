package pod

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// stallThreshold is how long all worker slots may be busy without a run starting. After that, the
// pod claims only for free slots and releases the runs that are waiting.
const stallThreshold = 50 * time.Millisecond

// start registers a run that this pod has claimed and passes it to the dispatcher.
func (pod *Pod) start(job *heldJob, run step.Run, session string, now clock.Reading) {
	if pod.runs.byClaim[run.Claim] != nil {
		return
	}
	if session == "" || session != pod.session.id {
		// The session was lost while the claim was in flight. The handler has not started, so
		// return the run for any pod to claim.
		job.events = append(job.events, returnedEvent(run.Claim))
		return
	}

	held := &heldRun{
		run:          run,
		spec:         job.spec,
		job:          job,
		session:      session,
		owner:        session,
		claimed:      now.Mono,
		renewedUntil: run.Due,
		unaccepted:   step.IsUnaccepted(run.Claim),
	}
	held.ready = readyAt(job, &run)
	held.lastSuccess = job.state.LastSuccessFire(job.spec)
	held.lastAttempt = job.state.FailureIsFinal(job.spec, &run, now.Store)
	held.checkpoint = job.state.Checkpoint
	held.brief = job.lastRunBrief()
	held.durationUnknown = len(job.state.Recent) == 0
	held.due = run.DueAt(job.spec)
	held.handler = pod.handlers[job.spec.HandlerName()]
	held.priority = job.spec.Priority
	period := job.spec.Period()
	held.awaited = period != 0 && period < clock.Second
	held.ctx, held.cancel = context.WithCancelCause(withClaimLabel(pod.values, run.Claim))

	job.runs = append(job.runs, held)
	pod.runs.byClaim[run.Claim] = held
	pod.runs.busy++
	held.class = holdClassOf(job.spec)
	pod.runs.byClass = lazymap.Set(pod.runs.byClass, held.class, pod.runs.byClass[held.class]+1)
	if !job.spec.NeedsWorker() {
		pod.runs.workerless++
	}
	pod.plan.Occupy(held.spec, workerNeededFrom(&held.run, held.spec))
	if t := job.turn; t != nil {
		job.turn = nil
		held.turn = t
		held.priority -= 2*jobdef.MaxPriority + 1 // below every job
		pod.lanes.Start(t, job.spec.ConcurrencyLimit())
	}
	if job.spec.IsTask() {
		due := held.due
		if n := len(run.PastAttempts); n > 0 {
			due = run.PastAttempts[n-1].Next
		}
		pod.self.flows.Add(job.spec.QueueName(), due, now.Store)
		pod.self.activity.noteTaskStart(job.spec, due, now.Store)
	}
	if job.slot.Reserved() {
		held.slot, job.slot = job.slot, nil
		pod.slots.Started(held.slot, held)
	}
	if pod.host.Wants(EventClaimed) {
		pod.host.Emit(pod.runEvent(EventClaimed, held, now.Store))
	}
	if run.Suspect() {
		pod.reportSuspect(held, now)
	}
	if held.spec.WaitsInLane() && !pod.slots.UsePermit(held.class.queue, held) {
		pod.stop(held, context.Canceled, now)
		return
	}
	pod.dispatch(held, now.Store)
}

// dispatch has a claimed run executed when it is due.
func (pod *Pod) dispatch(held *heldRun, now clock.Micros) {
	if !held.spec.NeedsWorker() {
		time.AfterFunc((held.due - now).Duration(), func() {
			defer clock.Signal(pod.inbox.wake)
			pod.execute(held)
		})
		return
	}
	pod.runs.dispatcher.add(held, held.due)
}

// freeWorker records that a run's handler has returned or will never start.
func (pod *Pod) freeWorker(held *heldRun) {
	// A returned run and an ordered task keep their slot until the result is stored, so that the next run cannot pass.
	if held.began && !(held.turn != nil && held.spec.Ordered) {
		pod.slots.Release(held.slot)
	}
	pod.runs.busy--
	pod.runs.byClass[held.class]--
	if !held.spec.NeedsWorker() {
		pod.runs.workerless--
	}
	pod.plan.Vacate(held.spec, workerNeededFrom(&held.run, held.spec))
	if held.turn != nil {
		pod.lanes.FreeWorker(held.turn)
	}
}

// dropRun stops tracking a run that the job's record does not list as this pod's.
func (pod *Pod) dropRun(held *heldRun, now clock.Reading) {
	delete(pod.runs.byClaim, held.run.Claim)
	pod.slots.Release(held.slot)
	pod.settleRun(held, now)
}

// settleRun ends the turn of a task whose claim is gone, so that its next attempt can have a turn.
func (pod *Pod) settleRun(held *heldRun, now clock.Reading) {
	if held.turn != nil {
		pod.settleTurn(held.turn, held.job, now)
	}
}

// readyAt returns when the job's policies stopped holding back a claimed run, or 0 if they never
// did. It returns the claim time where the record does not show the end of the wait.
func readyAt(job *heldJob, run *step.Run) clock.Micros {
	switch spec := job.spec; {
	case len(run.PastAttempts) > 0 && spec.Group == "":
		return run.PastAttempts[len(run.PastAttempts)-1].Next
	case spec.Group != "" || spec.EveryPod != "" || run.Attempt > 1:
		return run.At
	case spec.Overlap == jobdef.OverlapAllow:
		return 0
	}

	for i := len(job.state.Recent) - 1; i >= 0; i-- {
		if previous := &job.state.Recent[i]; previous.Start != 0 {
			return previous.End
		}
	}
	hasOlderOutcomes := job.state.Counts.Outcomes() > uint64(len(job.state.Recent))
	mayHaveWaited := job.spec.Overlap != jobdef.OverlapSkip || run.Manual()
	if hasOlderOutcomes && mayHaveWaited {
		return run.At // the previous run is too old to be in Recent
	}
	return 0
}

// stop cancels a run's context. If the handler has not started, it never will.
func (pod *Pod) stop(held *heldRun, cause error, now clock.Reading) {
	held.mu.Lock()
	defer held.mu.Unlock()
	if held.done || held.cancelledAt != 0 {
		return
	}

	held.cancelledAt = max(now.Mono, 1)
	held.cancel(cause)
	if !held.began {
		held.done = true
		pod.freeWorker(held)
		event := returnedEvent(held.run.Claim)
		if errors.Is(cause, errs.ErrCancelled) {
			event = step.Event{Type: step.EventFinished, RunResult: step.RunResult{Claim: held.run.Claim, Kind: step.Cancelled, At: now.Store}}
		}
		held.job.events = append(held.job.events, event)
		job := held.job
		pod.inbox.call(func(now clock.Reading) { pod.requeue(job, now) })
		return
	}
	pod.runs.cancelled = append(pod.runs.cancelled, held)
}

// checkRuns enforces the deadlines of cancelled handlers and of claim renewals.
func (pod *Pod) checkRuns(now clock.Reading) {
	pod.checkCancelledHandlers(now)
	pod.stopUnrenewedRuns(now)
}

// stopUnrenewedRuns cancels runs whose claims were not renewed in time, unless their disconnect
// policy lets them continue.
func (pod *Pod) stopUnrenewedRuns(now clock.Reading) {
	if now.Mono-pod.runs.checked < 250*time.Millisecond {
		return
	}
	pod.runs.checked = now.Mono
	margin := clock.FromDuration(pod.opts.SessionTTL) - clock.FromDuration(pod.opts.SessionTTL)/fleet.SessionMargin
	for _, held := range pod.runs.byClaim {
		if now.Store > held.renewedUntil+margin && !held.survivesDisconnect() && !simswitch.BreakNoRenewal {
			pod.stop(held, fmt.Errorf("the run's claim could not be renewed in time: %w", errs.ErrSessionLost), now)
		}
	}
}

// handleCompletion processes a handler's result on the event loop.
func (pod *Pod) handleCompletion(c *completion, now clock.Reading) {
	pod.freeWorker(c.run)
	if c.eventType == step.EventFinished {
		pod.plan.ObserveFinish((c.At - c.Started).Duration())
	}
	c.run.mu.Lock()
	abandoned := c.run.abandoned
	c.run.mu.Unlock()
	if !abandoned {
		pod.queueCompletion(c.run, c.event(), now)
	}
}

// queueCompletion adds the event that ends a run to the job's pending events.
func (pod *Pod) queueCompletion(held *heldRun, event step.Event, now clock.Reading) {
	if pod.runs.byClaim[held.run.Claim] == nil { // the run was taken over, or the job's record is gone
		pod.host.Emit(pod.runEvent(EventRefused, held, now.Store))
		return
	}
	if event.Type == step.EventFinished {
		pod.noteFinished(held, &event, now)
		pod.self.activity.noteResult(held, &event)
	}
	job := held.job
	job.events = append(job.events, event)
	if job.inFlight || job.change == nil { // a resend keeps its delay
		pod.requeue(job, now)
	}
}

// returnWaitingRuns releases the claims of runs that are waiting while long runs occupy all worker
// slots. Other pods can then take them, and a crash cannot lose them. An every-pod run is kept,
// because it belongs to this pod.
func (pod *Pod) returnWaitingRuns(now clock.Reading) {
	var kept []*heldRun
	for _, held := range pod.runs.dispatcher.workers.takeWaiting() {
		if held.spec.EveryPod != "" {
			kept = append(kept, held)
			continue
		}
		held.mu.Lock()
		stopped := held.done || held.cancelledAt != 0
		held.done = true
		held.mu.Unlock()
		if stopped {
			continue // the run was already stopped
		}
		pod.freeWorker(held)
		held.cancel(nil)
		pod.queueCompletion(held, returnedEvent(held.run.Claim), now)
	}
	if len(kept) > 0 {
		pod.runs.dispatcher.workers.push(kept)
	}
}
