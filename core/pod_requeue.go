package core

import "slices"

// requeue schedules the next action for a job after its state has changed. The action is to write
// pending events, renew a claim or claim the job's entry. If there is nothing to do, requeue drops
// the job.
func (g *engine) requeue(j *heldJob, now clockReading) {
	j.unqueue()
	if j.inFlight {
		return
	}
	if j.change != nil {
		g.jobs.timed.push(j, now.store)
		return
	}
	if j.rec.Queue == waitingQueue { // the due time is a position in a line
		j.lost, j.line = true, nil
		g.groups.noteLine(lineAt(j.due), now.mono)
	}
	if j.spec.Group != "" && !j.lost && g.groups.hasReservedSlot(j) {
		g.jobs.timed.push(j, now.store)
		return
	}
	isHolder := g.drainState.claimsAt(j.due) && g.session.id != "" && j.st.Holder == g.session.id // no other pod will claim the entry
	held := j.due != 0 && !j.lost && (isHolder || g.keepsEntry(j.due, now.store))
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
func (g *engine) keepsEntry(due, now micros) bool {
	return g.drainState.claimsAt(due) && g.shared.wasRead(due, now+g.claims.keepMargin())
}

// shouldHandOff reports whether the pod should announce an entry to another pod instead of keeping
// it.
//
// Some jobs always become due in a bucket that was already prefetched, and would stay on one pod
// forever. These are jobs that fire several times a second and jobs with long runs. Under sticky
// assignment, the same would happen to any job that the pod once completed late.
func (g *engine) shouldHandOff(j *heldJob, due micros, now clockReading) bool {
	if !g.drainState.claimsAt(due) { // the pod is draining, and the assigned pod has already prefetched without this entry
		return due > now.store && g.shared.wasRead(due, now.store)
	}
	period := j.spec.sched.period()
	if period == 0 || due < now.store+50*millisecond || bucketOf(due) == bucketOf(now.store) || !g.keepsEntry(due, now.store) {
		return false
	}
	a := g.fleet.assigner.forBucket(j.spec.queue(), bucketOf(due))
	return (period < bucketLength || a.sticky || j.lastRunLong()) && a.rankOf(j.rec.Stripe, g.session.id) > 0
}

// nextRenewal returns the earliest renewal time of the job's claims, or 0 if no claim needs
// renewal.
func (g *engine) nextRenewal(j *heldJob) micros {
	next := micros(0)
	for _, h := range j.runs {
		if t := g.renewalTime(h); !h.lost && !h.finished() && (next == 0 || t < next) {
			next = t
		}
	}
	return next
}

// renewalTime returns when a run's claim should be renewed, which is normally half a TTL before it
// expires. A claim from an earlier session is renewed immediately. A run assigned by another pod is
// renewed within acceptWithin, to confirm that this pod accepted it.
func (g *engine) renewalTime(h *heldRun) micros {
	if g.session.id != "" && h.owner != g.session.id {
		return 1
	}
	t := h.renewedUntil - toMicros(g.opts.SessionTTL)/2
	if h.unaccepted {
		t = min(t, h.run.At+acceptWithin)
	}
	return t
}

// release gives up an entry that this pod cannot act on at present. Another pod's sweep will find
// the entry. The job stays queued if it has claims to renew or a future entry that this pod must
// keep.
func (g *engine) release(j *heldJob, now clockReading) {
	j.unqueue()
	next := g.nextRenewal(j)
	if j.due > now.store && !j.lost && j.rec.Queue != waitingQueue && g.keepsEntry(j.due, now.store) && (next == 0 || j.due < next) {
		next = j.due
	}
	if next != 0 {
		g.jobs.timed.push(j, max(next, now.store+10*millisecond))
		return
	}
	if len(j.runs) == 0 {
		g.forget(j)
	}
}

// forget removes a job from the pod's job table and queues.
func (g *engine) forget(j *heldJob) {
	j.unqueue()
	if g.jobs.byKey[j.rec.Key] == j {
		delete(g.jobs.byKey, j.rec.Key)
	}
}

// heldElsewhere reports whether another live pod holds the job's entry, or is running the previous
// trigger and will hold the entry next. Claiming such an entry would cause a conflict. It returns
// false once the entry is a grace period overdue, in case the other pod fails to claim it.
func (g *engine) heldElsewhere(j *heldJob, now micros) bool {
	if now >= j.due+g.claims.grace() {
		return false
	}
	other := func(session string) bool {
		return session != "" && session != g.session.id && g.fleet.view.liveness(session) == alive
	}
	if other(j.st.Holder) {
		return true
	}
	if j.spec == nil || j.spec.EveryPod != "" || j.spec.Overlap != OverlapSkip && j.spec.Overlap != OverlapQueue {
		return false
	}
	for i := range j.st.Runs {
		if r := &j.st.Runs[i]; r.Due > now && other(r.owner()) {
			return true
		}
	}
	return false
}

// canRun reports whether this pod has the handler, queue and labels that a job requires, and
// whether the queue is not on hold.
func (g *engine) canRun(sp *spec) bool {
	return g.handlers[sp.handler()] != nil && slices.Contains(g.opts.Queues, sp.queue()) && sp.matchesPod(g.opts.Labels) && !g.onHold(sp.queue())
}

// serves reports whether this pod can process the job. If it cannot, the next-ranked pod takes the
// job. If no pod has the job's handler, serves reports that at most once a minute.
func (g *engine) serves(j *heldJob, now clockReading) bool {
	if j.spec == nil || j.st.idle() {
		return j.spec != nil // any pod can remove the record of an idle job
	}
	if g.canRun(j.spec) || j.st.hasOutbox() { // delivering the outbox needs no handler
		return true
	}
	h := j.spec.handler()
	if last := g.fleet.unserved[h]; now.store-last >= minute {
		g.fleet.unserved[h] = now.store
		g.reportUnserved(h, j, now)
	}
	return false
}

// addCompletions queues the completions whose runs the record still lists as active.
func (g *engine) addCompletions(read *heldJob, events []event, now clockReading) {
	events = slices.DeleteFunc(slices.Clone(events), func(e event) bool { return read.st.byClaim(e.claim) == nil })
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
