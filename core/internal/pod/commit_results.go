package pod

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// handleResults processes the store's response to a batch.
func (pod *Pod) handleResults(b *batch, now clock.Reading) {
	uncertain := func(r storetype.Result) bool { return errors.Is(r.Err, errs.ErrUncertain) }
	answered := func(r storetype.Result) bool { return !uncertain(r) }
	if b.err == nil && slices.ContainsFunc(b.applied.Results, answered) {
		pod.store.Note(failover.Identity{Server: b.applied.Server, Epoch: b.applied.Epoch}, now) // must run while the jobs are still marked as in flight
		pod.commits.overfull = b.applied.Overfull
	}

	pod.commits.inFlight--
	pod.commits.opsInFlight -= len(b.ops)
	for _, job := range b.jobs {
		job.inFlight = false
		job.change.reserves = false
		pod.plan.Release(&job.entry, plan.ForWrite)
		if b.err != nil {
			job.change.tries-- // the batch was not applied and never will be
		}
	}
	switch {
	case b.err == nil:
		pod.store.Succeeded()
		if !slices.ContainsFunc(b.applied.Results, uncertain) {
			pod.plan.ObserveCommit(b.received - b.sent)
			pod.plan.ObserveBatch(max(now.Mono, b.received)-b.created, len(b.ops))
		}
		definite := true
		for i, job := range b.jobs {
			result := &b.applied.Results[i]
			if result.Err != nil && !errors.Is(result.Err, errs.ErrConflict) {
				definite = false
				pod.store.WriteFailed(result.Err, now)
			}
			pod.handleResult(job, result, now)
		}
		if definite {
			pod.commits.recycle(b)
		}
	case errors.Is(b.err, errs.ErrEpoch):
		pod.store.Block(b.err)
		pod.retryLater(now.Store+clock.Second, b.jobs...)
	case errors.Is(b.err, errs.ErrFull):
		pod.truncateOutputs(b.err, now, b.jobs...)
		pod.retryLater(now.Store+100*clock.Millisecond, b.jobs...)
	case errors.Is(b.err, errs.ErrInvalid) && len(b.jobs) > 1:
		for jobs := range slices.Chunk(b.jobs, (len(b.jobs)+1)/2) { // so that one invalid operation does not block the others
			half := &batch{created: b.created}
			for _, job := range jobs {
				half.resend(job)
			}
			pod.sendBatch(half)
		}
	default:
		if errors.Is(b.err, errs.ErrInvalid) {
			b.jobs[0].events = nil // the store would reject these events on every retry
		}
		pod.store.WriteFailed(b.err, now)
		pod.store.Failed(b.err)
		pod.retryLater(now.Store+100*clock.Millisecond, b.jobs...)
	}
}

// retryLater schedules a retry for jobs whose changes were not applied. A change is kept for resending if
// an earlier send of it may have been applied. The others are computed again.
func (pod *Pod) retryLater(at clock.Micros, jobs ...*heldJob) {
	for _, job := range jobs {
		if job.change.tries == 0 {
			pod.dropChange(job)
		}
		pod.plan.SetTimer(&job.entry, at)
	}
}

// handleResult processes the store's result for one change.
func (pod *Pod) handleResult(job *heldJob, result *storetype.Result, now clock.Reading) {
	switch {
	case result.Err == nil:
		pod.handleCommitted(job, result.Version, now)
	case errors.Is(result.Err, errs.ErrUncertain) && simswitch.BreakReadBack:
		pod.reread(job)
	case errors.Is(result.Err, errs.ErrUncertain):
		pod.handleUncertain(job, now)
	case errors.Is(result.Err, errs.ErrConflict):
		pod.handleConflict(job, pod.dropChange(job), &result.Current, now)
	case errors.Is(result.Err, errs.ErrMoved):
		pod.reread(job)
	default:
		pod.handleRejected(job, result.Err, now)
	}
}

// handleUncertain schedules the resend of a change whose result is unknown (R1). A change from a
// lost session is not resent, because its claims belong to that session.
func (pod *Pod) handleUncertain(job *heldJob, now clock.Reading) {
	pending := job.change
	if pending.session != pod.session.id && pending.session != "" {
		pod.reread(job)
		return
	}

	if pending.uncertainSince == 0 {
		pending.uncertainSince = now.Mono
	}
	if now.Mono-pending.uncertainSince > 2*pod.opts.SessionTTL {
		pod.sessions.MarkLapsed(pending.session) // give up the session if the result stays unknown
	}
	// The event loop cannot sleep, so the job waits in the timer queue instead of a backoff loop.
	delay := firstResendDelay << min(pending.tries-1, maxResendDoublings)
	pod.plan.SetTimer(&job.entry, now.Store+delay)
}

// The delay before a pod resends a change doubles from 50 ms to 800 ms.
const (
	firstResendDelay   = 50 * clock.Millisecond
	maxResendDoublings = 4
)

// handleRejected schedules a retry after the store has rejected a change.
func (pod *Pod) handleRejected(job *heldJob, err error, now clock.Reading) {
	if errors.Is(err, errs.ErrFull) {
		pod.truncateOutputs(err, now, job)
	} else {
		if errors.Is(err, errs.ErrInvalid) {
			job.events = nil // the store would reject these events on every retry
		}
		pod.host.Emit(jobtype.Event{Kind: jobtype.EventStore, Time: now.Store.Time(), Err: fmt.Errorf("update record %s: %w", job.Rec.Key, err)})
	}

	job.change.tries--
	pod.retryLater(now.Store+clock.Second, job)
}

// handleCommitted updates the held job after its change was committed, and starts the runs that the
// change claimed.
func (pod *Pod) handleCommitted(job *heldJob, version uint64, now clock.Reading) {
	pending := pod.dropChange(job)
	job.outputs = nil
	job.refusals = 0

	job.Rec.Version = version
	job.Rec.Queue = pending.op.New.Queue
	job.Rec.Due = pending.op.New.Due
	job.State = pending.state
	job.Due = clock.FromTime(pending.op.New.Due)
	job.lost = pending.handoff || pod.holder.leftToPrefetch(job, now.Store)

	for i := range pending.effects.Start {
		pod.start(job, pending.effects.Start[i], pending.session, now)
	}
	pod.consumeEvents(job, pending, now)
	pod.reportChange(job, &pending.effects, now)
	if pending.tries <= 1 { // on a resend, an earlier send may already have applied the completion
		pod.reportRefused(job, &pending.effects, now)
	}
	pod.reconcileRuns(job, now)
	if pending.effects.Remove {
		pod.forget(job)
	} else {
		pod.requeue(job, now)
	}

	*pending = change{}
	pod.commits.spareChanges.put(pending, maxCommits*plan.MaxBatch)
}

// consumeEvents removes the events that a committed change contained from the job's pending events.
func (pod *Pod) consumeEvents(job *heldJob, pending *change, now clock.Reading) {
	for i := range pending.events {
		if event := &job.events[i]; event.Type == step.EventFinished {
			pod.commits.completed.add(job.Rec.Key, event, now.Mono)
		}
	}
	job.events = job.events[pending.events:]
	if len(job.events) == 0 {
		job.events = nil
		job.writeBy = 0
	}
}

// maxTextWhenFull is the number of bytes of an error message, and of handler output, that are kept
// when the store is full.
const maxTextWhenFull = 1 << 10

// terseAfterRefusals is the number of rejections by a full store after which a change omits all
// details. A truncated outcome can still be too large, because it includes the earlier attempts.
const terseAfterRefusals = 2

// truncateOutputs shortens the error text and handler output in changes that a full store rejected,
// so that large output cannot block a job. It reports the full store at most once a minute.
func (pod *Pod) truncateOutputs(err error, now clock.Reading, jobs ...*heldJob) {
	for _, job := range jobs {
		job.refusals = min(job.refusals+1, terseAfterRefusals)
		for i := range job.events {
			event := &job.events[i]
			event.Text = textutil.Head(event.Text, maxTextWhenFull)
			event.Output = textutil.Tail(event.Output, maxTextWhenFull)
		}
	}
	if pod.commits.fullReportedAt == 0 || now.Mono-pod.commits.fullReportedAt >= time.Minute {
		pod.commits.fullReportedAt = now.Mono
		pod.host.Emit(jobtype.Event{Kind: jobtype.EventStore, Time: now.Store.Time(), Err: err})
	}
}
