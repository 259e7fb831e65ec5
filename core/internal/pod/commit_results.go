package pod

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// handleResults processes the store's response to a batch.
func (pod *Pod) handleResults(b *batch, now clock.Reading) {
	uncertain := func(r storetype.Result) bool { return errors.Is(r.Err, errs.ErrUncertain) }
	if b.err == nil && slices.ContainsFunc(b.applied.Results, func(r storetype.Result) bool { return !uncertain(r) }) { // a server responded
		pod.noteServer(b.applied.Server, b.applied.Epoch, now) // must run while the jobs are still marked as in flight
	}
	pod.commits.inFlight--
	for _, job := range b.jobs {
		job.inFlight = false
		if b.err != nil {
			job.change.tries-- // the batch was not applied and never will be
		}
	}
	switch {
	case b.err == nil:
		pod.markStoreUp()
		if !slices.ContainsFunc(b.applied.Results, uncertain) {
			pod.claims.rate.observeCommit(b.received, b.received-b.sent)
			pod.claims.rate.observeBatch(max(now.Mono, b.received)-b.created, len(b.ops))
		}
		definite := true
		for i, job := range b.jobs {
			r := &b.applied.Results[i]
			definite = definite && (r.Err == nil || errors.Is(r.Err, errs.ErrConflict))
			pod.handleResult(job, r, now)
		}
		if definite {
			pod.commits.recycle(b)
		}
	case errors.Is(b.err, errs.ErrEpoch):
		pod.blockOnEpochChange(b.err, now)
		pod.retryLater(b, now)
	case errors.Is(b.err, errs.ErrFull):
		pod.truncateOutputs(b.err, now, b.jobs...)
		pod.retryLater(b, now)
	case errors.Is(b.err, errs.ErrInvalid) && len(b.jobs) > 1:
		for _, job := range b.jobs {
			job.inFlight = true
		}
		pod.splitBatch(b)
	default:
		if errors.Is(b.err, errs.ErrInvalid) {
			b.jobs[0].events = nil // the store would reject these events on every retry
		}
		pod.markStoreDown(b.err)
		pod.retryLater(b, now)
	}
}

// retryLater schedules a retry for the jobs of a batch that was not applied. Their changes are
// discarded and recomputed. A change is kept for resending if an earlier send of it may have been
// applied.
func (pod *Pod) retryLater(b *batch, now clock.Reading) {
	for _, job := range b.jobs {
		if job.change.tries == 0 {
			pod.commits.dropChange(job)
		}
		wait := 100 * clock.Millisecond
		if pod.server.blocked {
			wait = clock.Second
		}
		pod.jobs.timed.push(job, now.Store+wait)
	}
}

// handleResult processes the store's result for one change.
func (pod *Pod) handleResult(job *heldJob, r *storetype.Result, now clock.Reading) {
	pending := job.change
	switch {
	case r.Err == nil:
		pod.handleCommitted(job, r.Version, now)
	case errors.Is(r.Err, errs.ErrUncertain) && rules.BreakReadBack:
		pod.reread(job)
	case errors.Is(r.Err, errs.ErrUncertain):
		if pending.session != pod.session.id && pending.session != "" {
			pod.reread(job)
			return
		}
		if pending.uncertainSince == 0 {
			pending.uncertainSince = now.Mono
		}
		if now.Mono-pending.uncertainSince > 2*pod.opts.SessionTTL {
			pod.fleet.sessions.MarkLapsed(pending.session) // give up the session if the result stays unknown
		}
		pod.jobs.timed.push(job, now.Store+min(clock.FromDuration(50*time.Millisecond)<<min(pending.tries-1, 4), clock.Second))
	case errors.Is(r.Err, errs.ErrConflict):
		pod.handleConflict(job, &r.Current, now)
	case errors.Is(r.Err, errs.ErrMoved):
		pod.reread(job)
	default:
		switch {
		case errors.Is(r.Err, errs.ErrFull):
			pod.truncateOutputs(r.Err, now, job)
		case errors.Is(r.Err, errs.ErrInvalid):
			job.events = nil
			fallthrough
		default:
			pod.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: fmt.Errorf("update record %s: %w", job.rec.Key, r.Err)})
		}
		pending.tries--
		if pending.tries == 0 {
			pod.commits.dropChange(job)
		}
		pod.jobs.timed.push(job, now.Store+clock.Second)
	}
}

// handleCommitted updates the held job after its change was committed, and starts the runs that the
// change claimed.
func (pod *Pod) handleCommitted(job *heldJob, version uint64, now clock.Reading) {
	pending := job.change
	pod.commits.dropChange(job)
	job.outputs = nil
	job.handedBack = false
	unparked := job.rec.Queue == keyspace.WaitingQueue
	job.rec.Version = version
	job.rec.Queue = pending.op.New.Queue
	job.rec.Due = pending.op.New.Due
	job.state = pending.state
	job.due = clock.FromTime(pending.op.New.Due)
	job.lost = pending.handoff || pending.state.Holder == "" && len(pending.state.Runs) == 0 && !pod.shared.wasRead(clock.FromTime(pending.op.New.Due), now.Store)
	for i := range pending.effects.Start {
		pod.start(job, pending.effects.Start[i], pending.session, now)
	}
	pod.consumeEvents(job, pending, now)
	pod.report(job, &pending.effects, now)
	if pending.tries <= 1 { // on a resend, an earlier send may already have applied the completion
		pod.reportRefused(job, &pending.effects, now)
	}
	pod.reconcileRuns(job, now)
	switch {
	case pending.effects.Remove:
		pod.forget(job)
	case unparked && job.line != nil:
		pod.jobs.timed.push(job, now.Store) // request the slot
	default:
		pod.requeue(job, now)
	}
	*pending = change{}
	if len(pod.commits.spareChanges) < maxCommits*maxBatchOps {
		pod.commits.spareChanges = append(pod.commits.spareChanges, pending)
	}
}

// consumeEvents removes the events that a committed change contained from the job's pending events.
func (pod *Pod) consumeEvents(job *heldJob, pending *change, now clock.Reading) {
	for i := range pending.events {
		if event := &job.events[i]; event.Type == step.EventFinished {
			pod.commits.completed.add(job.rec.Key, event, now.Mono)
		}
	}
	job.events = job.events[pending.events:]
	if len(job.events) == 0 {
		job.events = nil
		job.writeBy = 0
	}
}

// completionsApplied reports whether pending completes at least one run and the record contains none of
// those runs. For a resent change, this shows that an earlier send was applied.
func (job *heldJob) completionsApplied(pending *change) bool {
	n := 0
	for i := range pending.events {
		if event := &job.events[i]; event.Type == step.EventFinished {
			if job.state.ByClaim(event.Claim) != nil || event.Run != nil && job.wasRecovered(event.Run, pending) {
				return false
			}
			n++
		}
	}
	return n > 0
}

// wasRecovered reports whether the record shows that another pod recovered the attempt r, so that the
// change pending cannot have completed it. The attempt is then recorded as lost, or it was followed by
// another attempt although pending would have ended the run.
func (job *heldJob) wasRecovered(r *step.Run, pending *change) bool {
	if job.state.PresumedLost(r) >= 0 {
		return true
	}
	sameTrigger := func(other step.Run) bool { return other.Fire == r.Fire }
	changeEndsRun := !slices.ContainsFunc(pending.state.Runs, sameTrigger)
	if changeEndsRun {
		laterAttempt := func(o step.RecentOutcome) bool { return o.Fire == r.Fire && o.Attempt > r.Attempt }
		return slices.ContainsFunc(job.state.Runs, sameTrigger) || slices.ContainsFunc(job.state.Recent, laterAttempt)
	}
	lost := func(a step.PastAttempt) bool { return a.Attempt == r.Attempt && a.Kind == step.Lost }
	return slices.ContainsFunc(job.state.Runs, func(next step.Run) bool { return sameTrigger(next) && slices.ContainsFunc(next.PastAttempts, lost) })
}

// handleConflict processes a version conflict. cur is the record as currently stored. If the change
// was sent more than once, cur may already include the change.
func (pod *Pod) handleConflict(job *heldJob, cur *storetype.Record, now clock.Reading) {
	pending := job.change
	pod.commits.dropChange(job)
	if cur.Version == 0 {
		pod.handleDeleted(job, now)
		return
	}
	if seal, original := meta.Unseal(cur); seal != nil {
		pod.handleSealed(job, &original, pending, now)
		return
	}
	state, err := step.DecodeState(cur.State)
	if err != nil {
		pod.reportUnreadable(cur.Key, err)
		pod.handleDeleted(job, now)
		return
	}
	job.rec = *cur
	job.state = state
	job.due = clock.FromTime(cur.Due)
	job.rec.Spec = nil
	job.rec.State = nil
	job.lost = job.lost || job.spec.Group != "" && pod.heldElsewhere(job, now.Store) // two pods that request a group slot for one job would block each other
	if pending != nil {
		pod.resolveClaims(job, pending, now)
	}
	job.events = slices.DeleteFunc(job.events, func(event step.Event) bool { return event.Type == step.EventClaimRenewed }) // renewals are recomputed
	pod.reconcileRuns(job, now)
	pod.requeue(job, now)
	if job.handedBack {
		job.handedBack = false
		pod.inbox.hint(storetype.Change{Key: job.rec.Key, Version: job.rec.Version, Queue: job.rec.Queue, Due: job.rec.Due})
	}
}

// resolveClaims determines after a conflict whether the change was applied. If so, it starts the
// claimed runs. Otherwise it reports that another pod claimed them first.
func (pod *Pod) resolveClaims(job *heldJob, pending *change, now clock.Reading) {
	applied := pending.tries > 1 && job.completionsApplied(pending)
	for i := range pending.effects.Start {
		for k := range job.state.Runs {
			if job.state.Runs[k].Claim == pending.effects.Start[i].Claim {
				applied = true
				pod.start(job, job.state.Runs[k], pending.session, now)
			}
		}
	}
	switch {
	case applied:
		if pending.effects.Outbox != nil { // another pod may have ended the runs, so only the stored outbox counts
			pending.effects.Outbox = job.state.Chain
		}
		pod.consumeEvents(job, pending, now)
		pod.report(job, &pending.effects, now)
	case len(pending.effects.Start) > 0:
		job.lost = true
		pod.host.Emit(Event{
			Kind:    EventConflict,
			Time:    now.Store.Time(),
			Trigger: step.Trigger{Job: job.spec.ID, Fire: pending.effects.Start[0].Fire.Time()},
		})
	}
}

// handleDeleted drops a job whose record is missing from the store. It cancels the job's runs,
// because their outcomes cannot be stored.
func (pod *Pod) handleDeleted(job *heldJob, now clock.Reading) {
	for _, held := range job.runs {
		pod.host.Emit(Event{
			Kind:    EventStore,
			Time:    now.Store.Time(),
			Trigger: step.Trigger{Job: job.spec.ID, Fire: held.run.Fire.Time()},
			Err:     errors.New("a job is running, but its record is missing from the store; check whether the store was emptied or rolled back"),
		})
		pod.stop(held, errs.ErrSessionLost, now)
		delete(pod.runs.byClaim, held.run.Claim)
	}
	job.runs = nil
	job.events = nil
	pod.forget(job)
}

// reconcileRuns compares the pod's runs of a job with the job's record. It stops runs that were
// cancelled or taken over by another pod. A run that was recorded as lost while this pod was
// partitioned continues, because no other pod was given that run.
func (pod *Pod) reconcileRuns(job *heldJob, now clock.Reading) {
	kept := job.runs[:0]
	for _, held := range job.runs {
		r := job.state.ByClaim(held.run.Claim)
		if r == nil && held.survivesDisconnect() && held.begun() && !held.finished() && (held.lost || job.state.PresumedLost(&held.run) >= 0) {
			held.lost, job.lost = true, job.lost || !held.lost // leave the entry to the pod that holds it
			kept = append(kept, held)
			continue
		}
		if r == nil {
			delete(pod.runs.byClaim, held.run.Claim)
			if !held.finished() {
				pod.stop(held, fmt.Errorf("the run was taken over by another pod: %w", errs.ErrSessionLost), now)
			}
			continue
		}
		held.renewedUntil = r.Due
		held.owner = r.Owner()
		held.unaccepted = step.IsUnaccepted(r.Claim)
		if r.Cancel != "" {
			pod.stop(held, errs.ErrCancelled, now)
		}
		kept = append(kept, held)
	}
	clear(job.runs[len(kept):])
	job.runs = kept
	pod.startAssignedRuns(job, now)
}

// reread reads the job's record to find out whether its pending change was applied. It is used when
// the change must not be resent.
func (pod *Pod) reread(job *heldJob) {
	pending := job.change
	job.unqueue()
	job.inFlight = true // blocks other changes to the job until the read returns
	pod.tasks.Go(func() {
		get := untilAnswered(pod.store.Get, 2*time.Second, 200*time.Millisecond)
		if recs, err := get(pod.base, storetype.GetQuery{Keys: []string{job.rec.Key}}); err == nil {
			pod.inbox.call(func(now clock.Reading) { pod.handleReread(job, pending, &recs[0], now) })
		}
	})
}

// handleReread processes the record that reread fetched.
func (pod *Pod) handleReread(job *heldJob, pending *change, cur *storetype.Record, now clock.Reading) {
	job.inFlight = false
	job.change = pending
	if pending != nil && pending.session != pod.session.id {
		job.returnClaims(pending, cur)
	}
	pod.handleConflict(job, cur, now)
}

// returnClaims gives up the runs that pending may have claimed under a session that has ended. They have not
// started, so they must not be recovered as lost. If the record cur is unchanged, pending may still be on its
// way to the store, and only another write rules that out (R1).
func (job *heldJob) returnClaims(pending *change, cur *storetype.Record) {
	for i := range pending.effects.Start {
		job.events = append(job.events, step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: pending.effects.Start[i].Claim}})
	}
	if len(pending.effects.Start) > 0 && cur.Version == job.rec.Version {
		job.events = append(job.events, step.Event{Type: step.EventFence})
	}
	pending.effects.Start = nil
}

// handleRecord processes a record that was read by a prefetch, by a sweep or after a change
// notification.
func (pod *Pod) handleRecord(read *heldJob, now clock.Reading) {
	job := pod.jobs.byKey[read.rec.Key]
	if job == nil {
		if read.rec.Version == 0 || read.rec.Due.IsZero() {
			return
		}
		read.lost = pod.hasAssignedRun(read)
		if !read.lost && (pod.heldElsewhere(read, now.Store) || !pod.serves(read, now)) {
			return
		}
		pod.jobs.byKey[read.rec.Key] = read
		pod.startAssignedRuns(read, now)
		pod.requeue(read, now)
		return
	}
	switch {
	case job.inFlight || job.change != nil:
		job.handedBack = job.handedBack || read.rec.Version > job.rec.Version
		return
	case read.rec.Version == 0:
		pod.handleMissing(job, now)
		return
	case read.rec.Version < job.rec.Version:
		return
	}
	newer := read.rec.Version > job.rec.Version
	if newer || job.spec.Rev != read.spec.Rev {
		job.rec = read.rec
		job.state = read.state
		job.spec = read.spec
		job.due = read.due
		pod.reconcileRuns(job, now)
	}
	job.lost = job.spec.Group != "" && pod.heldElsewhere(job, now.Store)
	if job.queue == nil || job.due < job.when || newer && len(job.runs) > 0 { // a run that was just assigned must be accepted in time
		pod.requeue(job, now)
	}
}

// handleMissing processes a read that did not find a held job's record. The read may be stale, so
// only a write can confirm the deletion. The job's claims are renewed immediately. A job without
// runs is claimed as usual when it is due.
func (pod *Pod) handleMissing(job *heldJob, now clock.Reading) {
	for _, held := range job.runs {
		if !held.lost && !held.finished() {
			job.queueClaimRenewal(held)
			pod.jobs.timed.push(job, now.Store)
		}
	}
}

// maxTextWhenFull is the number of bytes of an error message, and of handler output, that are kept
// when the store is full.
const maxTextWhenFull = 1 << 10

// truncateOutputs shortens the error text and handler output in changes that a full store rejected,
// so that large output cannot block a job. It reports the full store at most once a minute.
func (pod *Pod) truncateOutputs(err error, now clock.Reading, jobs ...*heldJob) {
	for _, job := range jobs {
		for i := range job.events {
			event := &job.events[i]
			event.Text = format.FirstBytes(event.Text, maxTextWhenFull)
			event.Output = format.LastBytes(event.Output, maxTextWhenFull)
		}
	}
	if pod.server.fullReportedAt == 0 || now.Mono-pod.server.fullReportedAt >= time.Minute {
		pod.server.fullReportedAt = now.Mono
		pod.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: err})
	}
}
