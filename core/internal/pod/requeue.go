package pod

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// requeue schedules the next action for a job after its state has changed. The action is to write
// pending events, renew a claim or claim the job's entry. If there is nothing to do, requeue drops
// the job.
func (pod *Pod) requeue(job *heldJob, now clock.Reading) {
	if job.inFlight {
		if job.change != nil && (len(job.events) > job.change.events || job.slot.Reserved()) { // either can let the next step claim
			pod.reserveDuringWrite(job, now.Store)
		}
		return
	}
	pod.plan.Remove(&job.entry)
	if job.change != nil {
		pod.plan.SetTimer(&job.entry, now.Store)
		return
	}

	if job.turn != nil {
		pod.settleTurn(pod.detachTurn(job), job, now)
	}
	if job.rec.Queue == keyspace.WaitingQueue { // the due time is a position
		job.lost = true
		if step.InLane(&job.rec) {
			pod.lanes.Observe(new(job.observation(now.Store)))
		}
	}
	if job.lost {
		pod.releaseSlot(job)
	}
	pod.schedule(job, now)
}

// schedule gives a job that has no write in flight its timer and its place in the order.
func (pod *Pod) schedule(job *heldJob, now clock.Reading) {
	held, renewal := pod.willClaim(job, now.Store), pod.nextRenewal(job)
	switch {
	case job.slot.Reserved():
		pod.plan.Wait(&job.entry, job.spec, plan.WorkerForSlot, job.due)
	case held && job.waitingSince != 0 && job.due <= now.Store:
		pod.plan.Wait(&job.entry, job.spec, plan.Worker, job.waitingSince)
	default:
		job.waitingSince = 0
	}

	// A job with other business is also stepped when it is due, because a renewal or a skipped fire time
	// must not wait for a worker. An overdue entry must not make that timer overdue too.
	switch {
	case len(job.events) > 0:
		at := job.eventTime(pod.plan, now)
		if held {
			at = min(at, max(job.due, now.Store))
		}
		pod.plan.SetFlexibleTimer(&job.entry, at)
	case renewal != 0:
		if held {
			renewal = min(renewal, max(job.claimableAt(pod.plan.Lead()), now.Store))
		}
		pod.plan.SetTimer(&job.entry, renewal)
	case job.slot.Reserved() || job.waitingSince != 0: // it has its place
	case held && !job.isChore() && !job.spec.NeedsWorker() && !job.spec.IsDelivery():
		pod.plan.SetTimer(&job.entry, job.due)
	case held:
		job.wait(pod.plan)
	case len(job.runs) == 0:
		pod.forget(job)
	}
}

// wait gives a job without other business its place in the order.
func (job *heldJob) wait(p *plan.Plan) {
	need, since := plan.Worker, job.due
	switch {
	case job.isChore():
		need = plan.Nothing
	case job.spec.IsDelivery():
		need = plan.Receiver
	case simswitch.BreakClaimTime:
		since = assign.BucketStart(assign.BucketOf(job.due) + 1)
	case job.claimableAhead():
		need = plan.EarlyAllowance
	}
	p.Wait(&job.entry, job.spec, need, since)
}

// claimableAt returns the time at which the job's entry should be claimed.
func (job *heldJob) claimableAt(lead clock.Micros) clock.Micros {
	if job.claimableAhead() {
		return job.due - lead
	}
	return job.due
}

// keepMargin returns how much later than planned another pod may have prefetched a bucket from a
// slow store. The margin is capped because an entry held by two pods causes a conflict, and
// conflicts slow the store further.
func (pod *Pod) keepMargin() clock.Micros {
	return 20*clock.Millisecond + min(2*clock.FromDuration(pod.plan.RoundTrip()), 130*clock.Millisecond)
}

// isChore reports whether the step for the job's entry cannot claim a run, so that any pod can
// perform it without a worker.
func (job *heldJob) isChore() bool { return job.state.Idle() || job.spec.WaitsInLane() }

// releaseOrAwaitWorker continues after a state transition that has changed nothing. A due job that
// only lacked a worker gets the next free one.
func (pod *Pod) releaseOrAwaitWorker(job *heldJob, budget int, now clock.Reading) {
	due := job.rec.Queue != keyspace.WaitingQueue && job.due <= now.Store && pod.willClaim(job, now.Store)
	lacksWorker := due && budget <= 0 && !job.isChore() && job.spec.NeedsWorker() && pod.canRun(job.spec)
	switch {
	case job.slot.Reserved() && budget <= 0:
		pod.plan.Wait(&job.entry, job.spec, plan.WorkerForSlot, job.due)
		pod.setRenewalTimer(job, now)
	case !lacksWorker:
		pod.release(job, now)
	case len(job.runs) == 0 && job.waitingSince == 0:
		job.wait(pod.plan)
	default:
		// The place does not depend on the due time, because a backlog of old fire times would take every worker.
		job.waitingSince = cmp.Or(job.waitingSince, now.Store)
		pod.plan.Wait(&job.entry, job.spec, plan.Worker, job.waitingSince)
		pod.setRenewalTimer(job, now)
	}
}

// willClaim reports whether it is up to this pod to claim the job's entry.
func (pod *Pod) willClaim(job *heldJob, now clock.Micros) bool {
	if job.due == 0 || job.lost {
		return false
	}
	// No other pod will claim an entry whose record names this pod as the holder.
	isHolder := pod.drainState.claimsAt(job.due) && pod.session.id != "" && job.state.Holder == pod.session.id
	return isHolder || pod.keepsEntry(job.due, now)
}

// keepsEntry reports whether this pod must keep an entry with the given due time (R18). That is the
// case if the entry's bucket has already been prefetched, because the assigned pod would not find
// the entry in time.
func (pod *Pod) keepsEntry(due, now clock.Micros) bool {
	return pod.drainState.claimsAt(due) && pod.shared.wasRead(due, now+pod.keepMargin())
}

// shouldHandOff reports whether the pod should announce an entry to another pod instead of keeping
// it.
//
// Some jobs always become due in a bucket that was already prefetched, and would stay on one pod
// forever. These are jobs that fire several times a second and jobs with long runs. Under sticky
// assignment, the same would happen to any job that the pod once completed late.
func (pod *Pod) shouldHandOff(job *heldJob, due clock.Micros, now clock.Reading) bool {
	if !pod.drainState.claimsAt(due) { // the pod is draining, and the assigned pod has already prefetched without this entry
		return due > now.Store && pod.shared.wasRead(due, now.Store)
	}

	period := job.spec.Period()
	tooSoon := due < now.Store+50*clock.Millisecond || assign.BucketOf(due) == assign.BucketOf(now.Store)
	if period == 0 || tooSoon || !pod.keepsEntry(due, now.Store) {
		return false
	}

	assignment := pod.fleet.assigner.ForBucket(job.spec.QueueName(), assign.BucketOf(due))
	wouldStayForever := period < assign.BucketLength || assignment.Sticky || job.lastRunLong()
	return wouldStayForever && assignment.RankOf(job.rec.Stripe, pod.session.id) > 0
}

// nextRenewal returns the earliest renewal time of the job's claims, or 0 if no claim needs
// renewal.
func (pod *Pod) nextRenewal(job *heldJob) clock.Micros {
	next := clock.Micros(0)
	for _, held := range job.runs {
		if !held.needsRenewal() {
			continue
		}
		if t := pod.renewalTime(held); next == 0 || t < next {
			next = t
		}
	}
	return next
}

// renewalTime returns when a run's claim should be renewed, which is normally half a TTL before it
// expires. A claim from an earlier session is renewed immediately. A run assigned by another pod is
// renewed within step.AcceptWithin, to confirm that this pod accepted it.
func (pod *Pod) renewalTime(held *heldRun) clock.Micros {
	if pod.session.id != "" && held.owner != pod.session.id {
		return 1 // the earliest time, because 0 means no renewal
	}
	t := held.renewedUntil - clock.FromDuration(pod.opts.SessionTTL)/2
	if held.unaccepted {
		t = min(t, held.run.At+step.AcceptWithin)
	}
	return t
}

// release gives up an entry that this pod cannot act on at present. Another pod's sweep will find
// the entry. The job stays queued if it has claims to renew, or if this pod must try the entry later.
func (pod *Pod) release(job *heldJob, now clock.Reading) {
	pod.plan.Remove(&job.entry)
	next := pod.nextRenewal(job)
	if at := pod.nextTry(job, now); at != 0 && (next == 0 || at < next) {
		next = at
	}
	if next != 0 {
		pod.plan.SetTimer(&job.entry, max(next, now.Store+10*clock.Millisecond))
		return
	}
	if len(job.runs) == 0 {
		pod.forget(job)
	}
}

// nextTry returns when the pod tries again to claim a released entry, or 0 if it leaves that to the
// sweep.
func (pod *Pod) nextTry(job *heldJob, now clock.Reading) clock.Micros {
	if job.due <= now.Store || job.lost || job.rec.Queue == keyspace.WaitingQueue || !pod.keepsEntry(job.due, now.Store) {
		return 0
	}
	return job.due
}

// forget removes a job from the pod's job table and queues.
func (pod *Pod) forget(job *heldJob) {
	pod.plan.Remove(&job.entry)
	if job.turn != nil {
		pod.settleTurn(pod.detachTurn(job), job, pod.lastWake)
	}
	pod.releaseSlot(job)
	if pod.jobs.byKey[job.rec.Key] == job {
		delete(pod.jobs.byKey, job.rec.Key)
	}
}

// heldElsewhere reports whether another live pod holds the job's entry, or is running the previous
// trigger and will hold the entry next. Claiming such an entry would cause a conflict. It returns
// false once the entry is a grace period overdue, in case the other pod fails to claim it.
func (pod *Pod) heldElsewhere(job *heldJob, now clock.Micros) bool {
	if now >= job.due+pod.plan.Grace() {
		return false
	}
	other := func(session string) bool {
		return session != "" && session != pod.session.id && pod.fleet.view.Liveness(session) == step.Alive
	}
	if other(job.state.Holder) {
		return true
	}

	if job.spec == nil || job.spec.EveryPod != "" {
		return false
	}
	if job.spec.Overlap != jobdef.OverlapSkip && job.spec.Overlap != jobdef.OverlapQueue {
		return false
	}
	for i := range job.state.Runs {
		if r := &job.state.Runs[i]; r.Due > now && other(r.Owner()) {
			return true
		}
	}
	return false
}

// canRun reports whether this pod has the handler, features, queue and labels that a job requires,
// and whether the job is not on hold.
func (pod *Pod) canRun(spec *jobdef.Spec) bool {
	return pod.supports(spec.QueueName(), spec.QualifiedHandler()) && !pod.holdsBack(spec) && spec.MatchesPod(pod.opts.Labels)
}

// supports reports whether the pod serves the queue and has the handler.
func (pod *Pod) supports(queue, handler string) bool {
	return pod.hasHandler(handler) && slices.Contains(pod.opts.Queues, queue)
}

// serves reports whether this pod can process the job. If it cannot, the next-ranked pod takes the
// job.
func (pod *Pod) serves(job *heldJob, now clock.Reading) bool {
	if job.spec == nil || job.isChore() {
		return job.spec != nil
	}
	if pod.canRun(job.spec) || job.state.HasOutbox() { // delivering the outbox needs no handler
		return true
	}
	pod.checkServed(job.spec.HandlerName(), job.rec.Key, job.state.Cursor, now)
	return false
}

func (pod *Pod) setRenewalTimer(job *heldJob, now clock.Reading) {
	if renewal := pod.nextRenewal(job); renewal != 0 {
		pod.plan.SetTimer(&job.entry, max(renewal, now.Store+10*clock.Millisecond))
	}
}
