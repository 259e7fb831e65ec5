package pod

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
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

	pod.endTurn(job, job.Job)
	if job.Rec.Queue == keyspace.WaitingQueue { // the due time is a position
		job.lost = true
		if step.InLane(&job.Rec) {
			pod.feed.Observe(new(job.Observation(now.Store)))
		}
	}
	if job.lost {
		pod.releaseSlot(job)
	}
	pod.schedule(job, now)
}

// schedule gives a job that has no write in flight its timer and its place in the order.
func (pod *Pod) schedule(job *heldJob, now clock.Reading) {
	held, renewal := pod.holder.willClaim(job, now.Store), pod.session.nextRenewal(job)
	switch {
	case job.slot.Reserved():
		pod.plan.Wait(&job.entry, job.Spec, plan.WorkerForSlot, job.Due)
	case held && job.waitingSince != 0 && job.Due <= now.Store:
		job.wait(pod.plan)
	default:
		job.waitingSince = 0
	}

	// A job with events or runs is also stepped when it is due, because a renewal or a skipped fire time
	// must not wait for a worker. An overdue entry must not make that timer overdue too.
	switch {
	case len(job.events) > 0:
		at := job.eventTime(pod.plan, now)
		if held {
			at = min(at, max(job.Due, now.Store))
		}
		pod.plan.SetFlexibleTimer(&job.entry, at)
	case renewal != clock.Never:
		if held {
			renewal = min(renewal, max(job.claimableAt(pod.plan.Lead()), now.Store))
		}
		pod.plan.SetTimer(&job.entry, renewal)
	case job.slot.Reserved() || job.waitingSince != 0: // it has its place
	case held && !job.IsChore() && !job.Spec.NeedsWorker() && !job.Spec.IsNotification():
		pod.plan.SetTimer(&job.entry, job.Due)
	case held:
		job.wait(pod.plan)
	case len(job.runs) == 0:
		pod.forget(job)
	}
}

// wait gives a job without a group slot its place in the order.
func (job *heldJob) wait(p *plan.Plan) {
	need, since := plan.Worker, job.Due
	switch {
	case job.waitingSince != 0 && len(job.runs) > 0:
		need, since = plan.FurtherWorker, job.waitingSince
	case job.waitingSince != 0:
		since = job.waitingSince
	case job.IsChore():
		need = plan.Nothing
	case job.Spec.IsNotification():
		need = plan.Receiver
	case simswitch.BreakClaimTime:
		since = assign.BucketStart(assign.BucketOf(job.Due) + 1)
	case job.claimableAhead():
		need = plan.EarlyAllowance
	}
	p.Wait(&job.entry, job.Spec, need, since)
}

// claimableAt returns the time at which the job's entry should be claimed.
func (job *heldJob) claimableAt(lead clock.Micros) clock.Micros {
	if job.claimableAhead() {
		return job.Due - lead
	}
	return job.Due
}

// release continues after a state transition that has changed nothing. budget is how many runs that transition
// could have claimed. A due job that only lacked a worker waits for one. The pod leaves any other entry to
// another pod's sweep, unless it must try again itself.
func (pod *Pod) release(job *heldJob, budget int, now clock.Reading) {
	inQueue := job.Rec.Queue != keyspace.WaitingQueue
	due := inQueue && job.Due <= now.Store && pod.holder.willClaim(job, now.Store)
	lacksWorker := due && budget <= 0 && !job.IsChore() && job.Spec.NeedsWorker() && pod.filter.CanRun(job.Spec)
	next := pod.session.nextRenewal(job)

	pod.plan.Remove(&job.entry)
	switch {
	case job.slot.Reserved() && budget <= 0:
		pod.plan.Wait(&job.entry, job.Spec, plan.WorkerForSlot, job.Due)
	case lacksWorker:
		if len(job.runs) > 0 { // by their due times, old fire times would take every worker
			job.waitingSince = cmp.Or(job.waitingSince, now.Store)
		}
		job.wait(pod.plan)
	case inQueue && job.Due > now.Store && !job.lost && pod.holder.keepsEntry(job.Due, now.Store):
		next = min(next, job.Due)
	case len(job.runs) == 0:
		pod.forget(job)
	}
	if next != clock.Never {
		pod.plan.SetTimer(&job.entry, max(next, now.Store+10*clock.Millisecond))
	}
}

// forget removes a job from the pod's job table and queues.
func (pod *Pod) forget(job *heldJob) {
	pod.plan.Remove(&job.entry)
	pod.endTurn(job, job.Job)
	pod.releaseSlot(job)
	if pod.jobs[job.Rec.Key] == job {
		delete(pod.jobs, job.Rec.Key)
	}
}

// eventTime returns the deadline for writing a job's pending events. This is the end of the batch
// window or shortly before the job's next fire time, whichever comes first. A queued run ends the
// window when it is due, because a task would otherwise take its worker (R39).
func (job *heldJob) eventTime(p *plan.Plan, now clock.Reading) clock.Micros {
	if job.writeBy == 0 {
		job.writeBy = now.Store
		if event := &job.events[0]; event.Type == step.EventFinished && !job.Spec.Ordered {
			// Time spent in the inbox counts towards the window.
			job.writeBy = min(job.writeBy, event.At) + p.BatchWindow()
		}
		if due := job.blockedFireDue(); due != 0 {
			beforeNextFire := due - min(p.WorstCommit(), step.MaxLead) - 5*clock.Millisecond
			job.writeBy = max(now.Store, min(job.writeBy, beforeNextFire))
		}
	}
	return min(job.writeBy, queuedRunDue(&job.State, now.Store))
}

// blockedFireDue returns the due time of the job's next fire time, if the pod must write the job's
// pending events before it can claim that fire time. Otherwise it returns 0.
func (job *heldJob) blockedFireDue() clock.Micros {
	switch event := &job.events[0]; {
	case job.State.Mode != step.ModeEnabled:
		return 0
	case job.Spec.AfterCompletion() && event.Type == step.EventFinished:
		return event.At + job.Spec.Period()
	case job.State.Cursor == 0 || job.Spec.Overlap == jobtype.OverlapAllow:
		return 0
	}
	return job.Spec.DueAt(job.State.Cursor)
}

// queuedRunDue returns when the first waiting run or backfill of a job can start once the job's
// active runs have ended. The result is not earlier than now, and is never if nothing waits.
func queuedRunDue(state *step.State, now clock.Micros) clock.Micros {
	if state.ReadyBackfill() >= 0 {
		return now
	}
	due := clock.Never
	for i := range state.Runs {
		if run := &state.Runs[i]; run.Claim == "" {
			due = min(due, max(run.Due, now))
		}
	}
	return due
}
