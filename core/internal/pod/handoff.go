package pod

import (
	"bytes"
	"slices"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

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
	if !pod.plan.MayClaim() || pod.slotSupply(now).Workers > 0 {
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
