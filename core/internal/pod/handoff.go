package pod

import (
	"bytes"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// handOffRetry names another pod as the holder of a job whose retry would return to this pod, and
// broadcasts the change. The retry then starts on time, instead of waiting for a sweep (R46).
func (pod *Pod) handOffRetry(job *heldJob, pending *change, now clock.Reading) {
	effects := &pending.effects
	if len(effects.Retries) == 0 || len(pending.state.Runs) != 1 || effects.Queue != "" || job.spec.WaitsInLane() {
		return
	}
	run := &pending.state.Runs[0]
	if run.Due != effects.Due || !admission.Applies(job.spec) || !pod.admission.PrefersOther(job.spec, run) {
		return
	}
	assigned := pod.fleet.assigner.ForBucket(job.spec.QueueName(), assign.BucketOf(run.Due)).RankOf(job.rec.Stripe, pod.session.id) == 0
	if assigned || pod.keepsEntry(run.Due, now.Store) {
		pending.handOffTo(pod.takerOf(job.spec, run))
	}
}

// takerOf returns the session to which this pod leaves a run, or "" if there is none.
func (pod *Pod) takerOf(spec *jobdef.Spec, run *step.Run) string {
	return pod.fleet.view.TakerOf(&fleet.Handover{
		From:     pod.session.id,
		Queue:    spec.QueueName(),
		Handler:  spec.QualifiedHandler(),
		Group:    spec.Group,
		Key:      keyspace.JobPrefix + spec.ID,
		FailedOn: run.FailedOn(),
	})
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
