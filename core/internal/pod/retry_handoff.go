package pod

import (
	"bytes"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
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
	run, class := &pending.state.Runs[0], classOf(job.spec)
	if run.Due != effects.Due || !needsAdmission(job.spec) || !pod.prefersOtherPod(class, run.FailedOn()) {
		return
	}
	assigned := pod.fleet.assigner.ForBucket(class.queue, assign.BucketOf(run.Due)).RankOf(job.rec.Stripe, pod.session.id) == 0
	if assigned || pod.keepsEntry(run.Due, now.Store) {
		pending.handoff = true
		pending.state.Holder = pod.takerOf(job.spec, run)
		effects.Due += (step.BroadcastMark - effects.Due%clock.Millisecond + clock.Millisecond) % clock.Millisecond
	}
}

// namesHolder reports whether a record's state names the session as its holder.
func namesHolder(record *storetype.Record, session string) bool {
	if session == "" || !bytes.Contains(record.State, []byte(session)) {
		return false
	}
	state, err := step.DecodeState(record.State)
	return err == nil && state.Holder == session
}
