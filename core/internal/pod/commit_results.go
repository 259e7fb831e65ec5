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
func (g *Pod) handleResults(b *batch, now clock.Reading) {
	uncertain := func(r storetype.Result) bool { return errors.Is(r.Err, errs.ErrUncertain) }
	if b.err == nil && slices.ContainsFunc(b.applied.Results, func(r storetype.Result) bool { return !uncertain(r) }) { // a server responded
		g.noteServer(b.applied.Server, b.applied.Epoch, now) // must run while the jobs are still marked as in flight
	}
	g.commits.inFlight--
	for _, j := range b.jobs {
		j.inFlight = false
		if b.err != nil {
			j.change.tries-- // the batch was not applied and never will be
		}
	}
	switch {
	case b.err == nil:
		g.markStoreUp()
		if !slices.ContainsFunc(b.applied.Results, uncertain) {
			g.claims.rate.observeCommit(b.received, b.received-b.sent)
			g.claims.rate.observeBatch(max(now.Mono, b.received)-b.created, len(b.ops))
		}
		definite := true
		for i, j := range b.jobs {
			r := &b.applied.Results[i]
			definite = definite && (r.Err == nil || errors.Is(r.Err, errs.ErrConflict))
			g.handleResult(j, r, now)
		}
		if definite {
			g.commits.recycle(b)
		}
	case errors.Is(b.err, errs.ErrEpoch):
		g.blockOnEpochChange(b.err, now)
		g.retryLater(b, now)
	case errors.Is(b.err, errs.ErrFull):
		g.truncateOutputs(b.err, now, b.jobs...)
		g.retryLater(b, now)
	case errors.Is(b.err, errs.ErrInvalid) && len(b.jobs) > 1:
		for _, j := range b.jobs {
			j.inFlight = true
		}
		g.splitBatch(b)
	default:
		if errors.Is(b.err, errs.ErrInvalid) {
			b.jobs[0].events = nil // the store would reject these events on every retry
		}
		g.markStoreDown(b.err)
		g.retryLater(b, now)
	}
}

// retryLater schedules a retry for the jobs of a batch that was not applied. Their changes are
// discarded and recomputed. A change is kept for resending if an earlier send of it may have been
// applied.
func (g *Pod) retryLater(b *batch, now clock.Reading) {
	for _, j := range b.jobs {
		if j.change.tries == 0 {
			g.commits.dropChange(j)
		}
		wait := 100 * clock.Millisecond
		if g.server.blocked {
			wait = clock.Second
		}
		g.jobs.timed.push(j, now.Store+wait)
	}
}

// handleResult processes the store's result for one change.
func (g *Pod) handleResult(j *heldJob, r *storetype.Result, now clock.Reading) {
	c := j.change
	switch {
	case r.Err == nil:
		g.handleCommitted(j, r.Version, now)
	case errors.Is(r.Err, errs.ErrUncertain) && rules.BreakReadBack:
		g.reread(j)
	case errors.Is(r.Err, errs.ErrUncertain):
		if c.session != g.session.id && c.session != "" {
			g.reread(j)
			return
		}
		if c.uncertainSince == 0 {
			c.uncertainSince = now.Mono
		}
		if now.Mono-c.uncertainSince > 2*g.opts.SessionTTL {
			g.fleet.sessions.MarkLapsed(c.session) // give up the session if the result stays unknown
		}
		g.jobs.timed.push(j, now.Store+min(clock.FromDuration(50*time.Millisecond)<<min(c.tries-1, 4), clock.Second))
	case errors.Is(r.Err, errs.ErrConflict):
		g.handleConflict(j, &r.Current, now)
	case errors.Is(r.Err, errs.ErrMoved):
		g.reread(j)
	default:
		switch {
		case errors.Is(r.Err, errs.ErrFull):
			g.truncateOutputs(r.Err, now, j)
		case errors.Is(r.Err, errs.ErrInvalid):
			j.events = nil
			fallthrough
		default:
			g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: fmt.Errorf("update record %s: %w", j.rec.Key, r.Err)})
		}
		if c.tries--; c.tries == 0 {
			g.commits.dropChange(j)
		}
		g.jobs.timed.push(j, now.Store+clock.Second)
	}
}

// handleCommitted updates the held job after its change was committed, and starts the runs that the
// change claimed.
func (g *Pod) handleCommitted(j *heldJob, version uint64, now clock.Reading) {
	c := j.change
	g.commits.dropChange(j)
	j.outputs, j.handedBack = nil, false
	unparked := j.rec.Queue == keyspace.WaitingQueue
	j.rec.Version, j.rec.Queue, j.rec.Due = version, c.op.New.Queue, c.op.New.Due
	j.st, j.due, j.lost = c.st, clock.FromTime(c.op.New.Due), c.handoff || c.st.Holder == "" && len(c.st.Runs) == 0 && !g.shared.wasRead(clock.FromTime(c.op.New.Due), now.Store)
	for i := range c.ef.Start {
		g.start(j, c.ef.Start[i], c.session, now)
	}
	g.consumeEvents(j, c, now)
	g.report(j, &c.ef, now)
	if c.tries <= 1 { // on a resend, an earlier send may already have applied the completion
		g.reportRefused(j, &c.ef, now)
	}
	g.reconcileRuns(j, now)
	switch {
	case c.ef.Remove:
		g.forget(j)
	case unparked && j.line != nil:
		g.jobs.timed.push(j, now.Store) // request the slot
	default:
		g.requeue(j, now)
	}
	*c = change{}
	if len(g.commits.spareChanges) < maxCommits*maxBatchOps {
		g.commits.spareChanges = append(g.commits.spareChanges, c)
	}
}

// consumeEvents removes the events that a committed change contained from the job's pending events.
func (g *Pod) consumeEvents(j *heldJob, c *change, now clock.Reading) {
	for i := range c.events {
		if ev := &j.events[i]; ev.Type == step.EventFinished {
			g.commits.completed.add(j.rec.Key, ev, now.Mono)
		}
	}
	j.events = j.events[c.events:]
	if len(j.events) == 0 {
		j.events, j.writeBy = nil, 0
	}
}

// completionsApplied reports whether c completes at least one run and the record contains none of
// those runs. For a resent change, this shows that an earlier send was applied.
func (j *heldJob) completionsApplied(c *change) bool {
	n := 0
	for i := range c.events {
		if ev := &j.events[i]; ev.Type == step.EventFinished {
			if j.st.ByClaim(ev.Claim) != nil || ev.Run != nil && j.wasRecovered(ev.Run, c) {
				return false
			}
			n++
		}
	}
	return n > 0
}

// wasRecovered reports whether the record shows that another pod recovered the attempt r, so that the
// change c cannot have completed it. The attempt is then recorded as lost, or it was followed by
// another attempt although c would have ended the run.
func (j *heldJob) wasRecovered(r *step.Run, c *change) bool {
	if j.st.PresumedLost(r) >= 0 {
		return true
	}
	sameTrigger := func(other step.Run) bool { return other.Fire == r.Fire }
	changeEndsRun := !slices.ContainsFunc(c.st.Runs, sameTrigger)
	if changeEndsRun {
		laterAttempt := func(o step.RecentOutcome) bool { return o.Fire == r.Fire && o.Attempt > r.Attempt }
		return slices.ContainsFunc(j.st.Runs, sameTrigger) || slices.ContainsFunc(j.st.Recent, laterAttempt)
	}
	lost := func(a step.PastAttempt) bool { return a.Attempt == r.Attempt && a.Kind == step.Lost }
	return slices.ContainsFunc(j.st.Runs, func(next step.Run) bool { return sameTrigger(next) && slices.ContainsFunc(next.PastAttempts, lost) })
}

// handleConflict processes a version conflict. cur is the record as currently stored. If the change
// was sent more than once, cur may already include the change.
func (g *Pod) handleConflict(j *heldJob, cur *storetype.Record, now clock.Reading) {
	c := j.change
	g.commits.dropChange(j)
	if cur.Version == 0 {
		g.handleDeleted(j, now)
		return
	}
	if sl, original := meta.Unseal(cur); sl != nil {
		g.handleSealed(j, &original, c, now)
		return
	}
	st, err := step.DecodeState(cur.State)
	if err != nil {
		g.reportUnreadable(cur.Key, err)
		g.handleDeleted(j, now)
		return
	}
	j.rec, j.st, j.due = *cur, st, clock.FromTime(cur.Due)
	j.rec.Spec, j.rec.State = nil, nil
	j.lost = j.lost || j.spec.Group != "" && g.heldElsewhere(j, now.Store) // two pods that request a group slot for one job would block each other
	if c != nil {
		g.resolveClaims(j, c, now)
	}
	j.events = slices.DeleteFunc(j.events, func(e step.Event) bool { return e.Type == step.EventClaimRenewed }) // renewals are recomputed
	g.reconcileRuns(j, now)
	g.requeue(j, now)
	if j.handedBack {
		j.handedBack = false
		g.inbox.hint(storetype.Change{Key: j.rec.Key, Version: j.rec.Version, Queue: j.rec.Queue, Due: j.rec.Due})
	}
}

// resolveClaims determines after a conflict whether the change was applied. If so, it starts the
// claimed runs. Otherwise it reports that another pod claimed them first.
func (g *Pod) resolveClaims(j *heldJob, c *change, now clock.Reading) {
	applied := c.tries > 1 && j.completionsApplied(c)
	for i := range c.ef.Start {
		for k := range j.st.Runs {
			if j.st.Runs[k].Claim == c.ef.Start[i].Claim {
				applied = true
				g.start(j, j.st.Runs[k], c.session, now)
			}
		}
	}
	switch {
	case applied:
		if c.ef.Outbox != nil { // another pod may have ended the runs, so only the stored outbox counts
			c.ef.Outbox = j.st.Chain
		}
		g.consumeEvents(j, c, now)
		g.report(j, &c.ef, now)
	case len(c.ef.Start) > 0:
		j.lost = true
		g.host.Emit(Event{Kind: EventConflict, Time: now.Store.Time(), Trigger: step.Trigger{Job: j.spec.ID, Fire: c.ef.Start[0].Fire.Time()}})
	}
}

// handleDeleted drops a job whose record is missing from the store. It cancels the job's runs,
// because their outcomes cannot be stored.
func (g *Pod) handleDeleted(j *heldJob, now clock.Reading) {
	for _, h := range j.runs {
		g.host.Emit(Event{
			Kind: EventStore, Time: now.Store.Time(), Trigger: step.Trigger{Job: j.spec.ID, Fire: h.run.Fire.Time()},
			Err: errors.New("a job is running, but its record is missing from the store; check whether the store was emptied or rolled back"),
		})
		g.stop(h, errs.ErrSessionLost, now)
		delete(g.runs.byClaim, h.run.Claim)
	}
	j.runs, j.events = nil, nil
	g.forget(j)
}

// reconcileRuns compares the pod's runs of a job with the job's record. It stops runs that were
// cancelled or taken over by another pod. A run that was recorded as lost while this pod was
// partitioned continues, because no other pod was given that run.
func (g *Pod) reconcileRuns(j *heldJob, now clock.Reading) {
	kept := j.runs[:0]
	for _, h := range j.runs {
		r := j.st.ByClaim(h.run.Claim)
		if r == nil && h.survivesDisconnect() && h.begun() && !h.finished() && (h.lost || j.st.PresumedLost(&h.run) >= 0) {
			h.lost, j.lost = true, j.lost || !h.lost // leave the entry to the pod that holds it
			kept = append(kept, h)
			continue
		}
		if r == nil {
			delete(g.runs.byClaim, h.run.Claim)
			if !h.finished() {
				g.stop(h, fmt.Errorf("the run was taken over by another pod: %w", errs.ErrSessionLost), now)
			}
			continue
		}
		h.renewedUntil, h.owner, h.unaccepted = r.Due, r.Owner(), step.IsUnaccepted(r.Claim)
		if r.Cancel != "" {
			g.stop(h, errs.ErrCancelled, now)
		}
		kept = append(kept, h)
	}
	clear(j.runs[len(kept):])
	j.runs = kept
	g.startAssignedRuns(j, now)
}

// reread reads the job's record to find out whether its pending change was applied. It is used when
// the change must not be resent.
func (g *Pod) reread(j *heldJob) {
	c := j.change
	j.unqueue()
	j.inFlight = true // blocks other changes to the job until the read returns
	g.tasks.Go(func() {
		get := untilAnswered(g.store.Get, 2*time.Second, 200*time.Millisecond)
		if recs, err := get(g.base, storetype.GetQuery{Keys: []string{j.rec.Key}}); err == nil {
			g.inbox.call(func(now clock.Reading) { g.handleReread(j, c, &recs[0], now) })
		}
	})
}

// handleReread processes the record that reread fetched.
func (g *Pod) handleReread(j *heldJob, c *change, cur *storetype.Record, now clock.Reading) {
	j.inFlight, j.change = false, c
	if c != nil && c.session != g.session.id {
		j.returnClaims(c, cur)
	}
	g.handleConflict(j, cur, now)
}

// returnClaims gives up the runs that c may have claimed under a session that has ended. They have not
// started, so they must not be recovered as lost. If the record cur is unchanged, c may still be on its
// way to the store, and only another write rules that out (R1).
func (j *heldJob) returnClaims(c *change, cur *storetype.Record) {
	for i := range c.ef.Start {
		j.events = append(j.events, step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: c.ef.Start[i].Claim}})
	}
	if len(c.ef.Start) > 0 && cur.Version == j.rec.Version {
		j.events = append(j.events, step.Event{Type: step.EventFence})
	}
	c.ef.Start = nil
}

// handleRecord processes a record that was read by a prefetch, by a sweep or after a change
// notification.
func (g *Pod) handleRecord(read *heldJob, now clock.Reading) {
	j := g.jobs.byKey[read.rec.Key]
	if j == nil {
		if read.rec.Version == 0 || read.rec.Due.IsZero() {
			return
		}
		if read.lost = g.hasAssignedRun(read); !read.lost && (g.heldElsewhere(read, now.Store) || !g.serves(read, now)) {
			return
		}
		g.jobs.byKey[read.rec.Key] = read
		g.startAssignedRuns(read, now)
		g.requeue(read, now)
		return
	}
	switch {
	case j.inFlight || j.change != nil:
		j.handedBack = j.handedBack || read.rec.Version > j.rec.Version
		return
	case read.rec.Version == 0:
		g.handleMissing(j, now)
		return
	case read.rec.Version < j.rec.Version:
		return
	}
	newer := read.rec.Version > j.rec.Version
	if newer || j.spec.Rev != read.spec.Rev {
		j.rec, j.st, j.spec, j.due = read.rec, read.st, read.spec, read.due
		g.reconcileRuns(j, now)
	}
	j.lost = j.spec.Group != "" && g.heldElsewhere(j, now.Store)
	if j.queue == nil || j.due < j.when || newer && len(j.runs) > 0 { // a run that was just assigned must be accepted in time
		g.requeue(j, now)
	}
}

// handleMissing processes a read that did not find a held job's record. The read may be stale, so
// only a write can confirm the deletion. The job's claims are renewed immediately. A job without
// runs is claimed as usual when it is due.
func (g *Pod) handleMissing(j *heldJob, now clock.Reading) {
	for _, h := range j.runs {
		if !h.lost && !h.finished() {
			j.queueClaimRenewal(h)
			g.jobs.timed.push(j, now.Store)
		}
	}
}

// maxTextWhenFull is the number of bytes of an error message, and of handler output, that are kept
// when the store is full.
const maxTextWhenFull = 1 << 10

// truncateOutputs shortens the error text and handler output in changes that a full store rejected,
// so that large output cannot block a job. It reports the full store at most once a minute.
func (g *Pod) truncateOutputs(err error, now clock.Reading, jobs ...*heldJob) {
	for _, j := range jobs {
		for i := range j.events {
			ev := &j.events[i]
			ev.Text, ev.Output = format.FirstBytes(ev.Text, maxTextWhenFull), format.LastBytes(ev.Output, maxTextWhenFull)
		}
	}
	if g.server.fullReportedAt == 0 || now.Mono-g.server.fullReportedAt >= time.Minute {
		g.server.fullReportedAt = now.Mono
		g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: err})
	}
}
