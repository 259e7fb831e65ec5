package pod

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// requeue schedules the next action for a job after its state has changed. The action is to write
// pending events, renew a claim or claim the job's entry. If there is nothing to do, requeue drops
// the job.
func (g *Pod) requeue(j *heldJob, now clock.Reading) {
	j.unqueue()
	if j.inFlight {
		return
	}
	if j.change != nil {
		g.jobs.timed.push(j, now.Store)
		return
	}
	if j.rec.Queue == keyspace.WaitingQueue { // the due time is a position in a line
		j.lost, j.line = true, nil
		g.groups.noteLine(step.LineAt(j.due), now.Mono)
	}
	if j.spec.Group != "" && !j.lost && g.groups.hasReservedSlot(j) {
		g.jobs.timed.push(j, now.Store)
		return
	}
	isHolder := g.drainState.claimsAt(j.due) && g.session.id != "" && j.st.Holder == g.session.id // no other pod will claim the entry
	held := j.due != 0 && !j.lost && (isHolder || g.keepsEntry(j.due, now.Store))
	if len(j.events) > 0 {
		at := g.claims.eventTime(j, now)
		if held {
			at = min(at, j.due)
		}
		g.jobs.timed.push(j, at)
		return
	}
	renew := g.nextRenewal(j)
	switch {
	case renew != 0: // use the timed queue, so that a renewal never waits for a free worker slot
		if held {
			renew = min(renew, g.claims.claimableAt(j))
		}
		g.jobs.timed.push(j, renew)
	case held:
		g.claims.hold(j)
	case len(j.runs) == 0:
		g.forget(j)
	}
}

// keepsEntry reports whether this pod must keep an entry with the given due time (R18). That is the
// case if the entry's bucket has already been prefetched, because the assigned pod would not find
// the entry in time.
func (g *Pod) keepsEntry(due, now clock.Micros) bool {
	return g.drainState.claimsAt(due) && g.shared.wasRead(due, now+g.claims.keepMargin())
}

// shouldHandOff reports whether the pod should announce an entry to another pod instead of keeping
// it.
//
// Some jobs always become due in a bucket that was already prefetched, and would stay on one pod
// forever. These are jobs that fire several times a second and jobs with long runs. Under sticky
// assignment, the same would happen to any job that the pod once completed late.
func (g *Pod) shouldHandOff(j *heldJob, due clock.Micros, now clock.Reading) bool {
	if !g.drainState.claimsAt(due) { // the pod is draining, and the assigned pod has already prefetched without this entry
		return due > now.Store && g.shared.wasRead(due, now.Store)
	}
	period := j.spec.Resolved.Period()
	if period == 0 || due < now.Store+50*clock.Millisecond || assign.BucketOf(due) == assign.BucketOf(now.Store) || !g.keepsEntry(due, now.Store) {
		return false
	}
	a := g.fleet.assigner.ForBucket(j.spec.QueueName(), assign.BucketOf(due))
	return (period < assign.BucketLength || a.Sticky || j.lastRunLong()) && a.RankOf(j.rec.Stripe, g.session.id) > 0
}

// nextRenewal returns the earliest renewal time of the job's claims, or 0 if no claim needs
// renewal.
func (g *Pod) nextRenewal(j *heldJob) clock.Micros {
	next := clock.Micros(0)
	for _, h := range j.runs {
		if t := g.renewalTime(h); !h.lost && !h.finished() && (next == 0 || t < next) {
			next = t
		}
	}
	return next
}

// renewalTime returns when a run's claim should be renewed, which is normally half a TTL before it
// expires. A claim from an earlier session is renewed immediately. A run assigned by another pod is
// renewed within step.AcceptWithin, to confirm that this pod accepted it.
func (g *Pod) renewalTime(h *heldRun) clock.Micros {
	if g.session.id != "" && h.owner != g.session.id {
		return 1
	}
	t := h.renewedUntil - clock.FromDuration(g.opts.SessionTTL)/2
	if h.unaccepted {
		t = min(t, h.run.At+step.AcceptWithin)
	}
	return t
}

// release gives up an entry that this pod cannot act on at present. Another pod's sweep will find
// the entry. The job stays queued if it has claims to renew or a future entry that this pod must
// keep.
func (g *Pod) release(j *heldJob, now clock.Reading) {
	j.unqueue()
	next := g.nextRenewal(j)
	if j.due > now.Store && !j.lost && j.rec.Queue != keyspace.WaitingQueue && g.keepsEntry(j.due, now.Store) && (next == 0 || j.due < next) {
		next = j.due
	}
	if next != 0 {
		g.jobs.timed.push(j, max(next, now.Store+10*clock.Millisecond))
		return
	}
	if len(j.runs) == 0 {
		g.forget(j)
	}
}

// forget removes a job from the pod's job table and queues.
func (g *Pod) forget(j *heldJob) {
	j.unqueue()
	if g.jobs.byKey[j.rec.Key] == j {
		delete(g.jobs.byKey, j.rec.Key)
	}
}

// heldElsewhere reports whether another live pod holds the job's entry, or is running the previous
// trigger and will hold the entry next. Claiming such an entry would cause a conflict. It returns
// false once the entry is a grace period overdue, in case the other pod fails to claim it.
func (g *Pod) heldElsewhere(j *heldJob, now clock.Micros) bool {
	if now >= j.due+g.claims.grace() {
		return false
	}
	other := func(session string) bool {
		return session != "" && session != g.session.id && g.fleet.view.Liveness(session) == step.Alive
	}
	if other(j.st.Holder) {
		return true
	}
	if j.spec == nil || j.spec.EveryPod != "" || j.spec.Overlap != jobdef.OverlapSkip && j.spec.Overlap != jobdef.OverlapQueue {
		return false
	}
	for i := range j.st.Runs {
		if r := &j.st.Runs[i]; r.Due > now && other(r.Owner()) {
			return true
		}
	}
	return false
}

// canRun reports whether this pod has the handler, queue and labels that a job requires, and
// whether the queue is not on hold.
func (g *Pod) canRun(sp *jobdef.Spec) bool {
	return g.handlers[sp.HandlerName()] != nil && slices.Contains(g.opts.Queues, sp.QueueName()) && sp.MatchesPod(g.opts.Labels) && !g.onHold(sp.QueueName())
}

// serves reports whether this pod can process the job. If it cannot, the next-ranked pod takes the
// job. If no pod has the job's handler, serves reports that at most once a minute.
func (g *Pod) serves(j *heldJob, now clock.Reading) bool {
	if j.spec == nil || j.st.Idle() {
		return j.spec != nil // any pod can remove the record of an idle job
	}
	if g.canRun(j.spec) || j.st.HasOutbox() { // delivering the outbox needs no handler
		return true
	}
	h := j.spec.HandlerName()
	if last := g.fleet.unserved[h]; now.Store-last >= clock.Minute {
		g.fleet.unserved[h] = now.Store
		g.reportUnserved(h, j, now)
	}
	return false
}

// addCompletions queues the completions whose runs the record still lists as active.
func (g *Pod) addCompletions(read *heldJob, events []step.Event, now clock.Reading) {
	events = slices.DeleteFunc(slices.Clone(events), func(e step.Event) bool { return read.st.ByClaim(e.Claim) == nil })
	if len(events) == 0 {
		return
	}
	j := g.jobs.byKey[read.rec.Key]
	if j == nil {
		j = read
		g.jobs.byKey[read.rec.Key] = j
	}
	j.events = append(j.events, events...)
	if !j.inFlight && j.change == nil {
		g.requeue(j, now)
	}
}
