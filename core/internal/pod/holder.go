package pod

import (
	"bytes"
	"slices"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A holder decides which pod holds the entry of a job until it is claimed (R18). It changes nothing.
type holder struct {
	session *ownSession
	fleet   *fleetState
	finder  *finder.Finder
	plan    *plan.Plan
}

// isAssigned reports whether the assignment gives this pod a stripe's entries that are due at the given time.
func (h *holder) isAssigned(queue string, stripe int, due clock.Micros) bool {
	return h.session.id != "" && h.fleet.assigner.ForBucket(queue, assign.BucketOf(due)).RankOf(stripe, h.session.id) == 0
}

// willClaim reports whether it is up to this pod to claim the job's entry.
func (h *holder) willClaim(job *heldJob, now clock.Micros) bool {
	if job.Due == 0 || job.lost {
		return false
	}
	// No other pod will claim an entry whose record names this pod as the holder.
	isHolder := h.session.drain.claimsAt(job.Due) && h.session.id != "" && job.State.Holder == h.session.id
	return isHolder || h.keepsEntry(job.Due, now)
}

// keepsEntry reports whether this pod must keep an entry with the given due time (R18). That is the
// case if the entry's bucket has already been prefetched, because the assigned pod would not find
// the entry in time.
func (h *holder) keepsEntry(due, now clock.Micros) bool {
	return h.session.drain.claimsAt(due) && h.finder.WasRead(due, now+h.keepMargin())
}

// keepMargin returns how much later than planned another pod may have prefetched a bucket from a
// slow store. The margin is capped because an entry held by two pods causes a conflict, and
// conflicts slow the store further.
func (h *holder) keepMargin() clock.Micros {
	return 20*clock.Millisecond + min(2*clock.FromDuration(h.plan.RoundTrip()), 130*clock.Millisecond)
}

// shouldHandOff reports whether the pod should announce an entry to another pod instead of keeping
// it.
//
// Some jobs always become due in a bucket that was already prefetched, and would stay on one pod
// forever. These are jobs that fire several times a second and jobs with long runs. Under sticky
// assignment, the same would happen to any job that the pod once completed late.
func (h *holder) shouldHandOff(job *heldJob, due clock.Micros, now clock.Reading) bool {
	if !h.session.drain.claimsAt(due) { // the pod is draining, and the assigned pod has already prefetched without this entry
		return due > now.Store && h.finder.WasRead(due, now.Store)
	}

	period := job.Spec.Period()
	tooSoon := due < now.Store+50*clock.Millisecond || assign.BucketOf(due) == assign.BucketOf(now.Store)
	if period == 0 || tooSoon || !h.keepsEntry(due, now.Store) {
		return false
	}

	assignment := h.fleet.assigner.ForBucket(job.Spec.QueueName(), assign.BucketOf(due))
	wouldStayForever := period < assign.BucketLength || assignment.Sticky || job.lastRunLong()
	return wouldStayForever && assignment.RankOf(job.Rec.Stripe, h.session.id) > 0
}

// heldElsewhere reports whether another live pod holds the job's entry, or is running the previous
// trigger and will hold the entry next. Claiming such an entry would cause a conflict. It returns
// false once the entry is a grace period overdue, in case the other pod fails to claim it.
func (h *holder) heldElsewhere(job *finder.Job, now clock.Micros) bool {
	if now >= job.Due+h.plan.Grace() {
		return false
	}
	other := func(session string) bool {
		return session != "" && session != h.session.id && h.fleet.view.Liveness(session) == step.Alive
	}
	if other(job.State.Holder) {
		return true
	}

	if job.Spec == nil || job.Spec.EveryPod != "" {
		return false
	}
	if job.Spec.Overlap != jobtype.OverlapSkip && job.Spec.Overlap != jobtype.OverlapQueue {
		return false
	}
	for i := range job.State.Runs {
		if r := &job.State.Runs[i]; r.Due > now && other(r.Owner()) {
			return true
		}
	}
	return false
}

// leftToPrefetch reports whether no pod holds or runs the job, and its entry is in a bucket that
// the assigned pod has yet to prefetch.
func (h *holder) leftToPrefetch(job *heldJob, now clock.Micros) bool {
	return job.State.Holder == "" && len(job.State.Runs) == 0 && !h.finder.WasRead(job.Due, now)
}

// handOffRetry names another pod as the holder of a job whose retry would return to this pod, and
// broadcasts the change. The retry then starts on time, instead of waiting for a sweep (R46).
func (pod *Pod) handOffRetry(job *heldJob, pending *change, now clock.Reading) {
	effects := &pending.effects
	if len(effects.Retries) == 0 || len(pending.state.Runs) != 1 || effects.Queue != "" || job.Spec.WaitsInLane() {
		return
	}
	run := &pending.state.Runs[0]
	if run.Due != effects.Due || !admission.Applies(job.Spec) || !pod.admission.PrefersOther(job.Spec, run) {
		return
	}
	assigned := pod.holder.isAssigned(job.Spec.QueueName(), job.Rec.Stripe, run.Due)
	if assigned || pod.holder.keepsEntry(run.Due, now.Store) {
		pending.handOffTo(pod.feed.TakerOf(job.Spec, run))
	}
}

// handOffWaitingJob passes a job to the pod that releaseWaitingJobs has chosen, unless this pod has
// found a worker for it since.
func (job *heldJob) handOffWaitingJob(pending *change, now clock.Micros) {
	taker := job.taker
	job.taker = ""
	staysDue := pending.effects.Queue == "" && pending.effects.Due != 0 && pending.effects.Due <= now
	if taker != "" && staysDue && len(pending.effects.Start) == 0 {
		pending.handOffTo(taker)
	}
}

// handOffTo names the job's next holder, and marks the change as a broadcast so that this holder reads it.
func (c *change) handOffTo(session string) {
	c.handoff = true
	c.state.Holder = session
	c.effects.Due += (step.BroadcastMark - c.effects.Due%clock.Millisecond + clock.Millisecond) % clock.Millisecond
}

// namesHolder reports whether a record's state names the session as its holder.
func namesHolder(record *storetype.Record, session string) bool {
	if session == "" || !bytes.Contains(record.State, []byte(session)) {
		return false
	}
	state, err := step.DecodeState(record.State)
	return err == nil && state.Holder == session
}

// releaseWaitingJobs lets pods with free workers take the jobs that wait for group slots, if long runs
// occupy this pod. The next step of each job makes its entry due again, and names its taker.
func (pod *Pod) releaseWaitingJobs(now clock.Reading) {
	if !pod.plan.MayClaim() || pod.slotSupply(new(pod.plan.Load()), now).Workers > 0 {
		return
	}
	queued := func(run step.Run) bool { return run.Claim == "" && run.Due <= now.Store }
	for _, job := range pod.jobs {
		if job.slot == nil || job.turn != nil || job.awaitsStore() || !slices.ContainsFunc(job.State.Runs, queued) {
			continue
		}
		for peer := range pod.admission.HealthyPeers(admission.ClassOf(job.Spec)) {
			if peer.Status.Free > 0 {
				job.taker = peer.ID
				pod.releaseSlot(job)
				pod.plan.SetTimer(&job.entry, now.Store)
				break
			}
		}
	}
}
