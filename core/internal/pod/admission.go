package pod

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// An admission is a pod's decision about a due attempt that it is able to run (R46).
type admission uint8

const (
	admitted     admission = iota
	prefersOther           // another pod should take the attempt, but this one does after handoverWait
	mustWait               // the attempt must not start on this pod at present
)

// handoverWait is how long a pod leaves work to a better pod. It covers a heartbeat in each
// direction and a slow store.
const handoverWait = 3 * time.Second

// admit decides whether the pod starts the next attempt of a run, which it has already left to the
// other pods for the given time.
func (pod *Pod) admit(spec *jobdef.Spec, run *step.Run, waited time.Duration, now clock.Reading) admission {
	switch {
	case !needsAdmission(spec):
		return admitted
	case pod.waitsForStuckHandlers(spec), pod.suspects.excludes(run, now.Store), pod.suspects.rests(spec, run, now.Mono), pod.awaitsOtherIsolation(spec, run):
		return mustWait
	}

	failedOn := run.FailedOn()
	if len(failedOn) == 0 || spec.MissesDeadline(now.Store+clock.FromDuration(handoverWait)) {
		return admitted
	}
	if pod.leavesRetry(spec, failedOn, waited, now) {
		return mustWait
	}
	if waited < handoverWait && pod.prefersOtherPod(classOf(spec), failedOn) {
		return prefersOther
	}
	return admitted
}

// needsAdmission reports whether a job uses workers and could run on another pod instead.
func needsAdmission(spec *jobdef.Spec) bool { return spec.EveryPod == "" && spec.NeedsWorker() }

// prefersOtherPod reports whether a run has last failed on this pod, and another pod can retry it.
func (pod *Pod) prefersOtherPod(class taskClass, failedOn []string) bool {
	return len(failedOn) > 0 && failedOn[len(failedOn)-1] == pod.session.id && pod.hasEqualPeer(class)
}

// takerOf returns the session to which this pod leaves a run, or "" if there is none.
func (pod *Pod) takerOf(spec *jobdef.Spec, run *step.Run) string {
	class := classOf(spec)
	return pod.fleet.view.TakerOf(&fleet.Handover{
		From:     pod.session.id,
		Queue:    class.queue,
		Handler:  class.handler,
		Group:    spec.Group,
		Key:      keyspace.JobPrefix + spec.ID,
		FailedOn: run.FailedOn(),
	})
}

// declinesRun implements step.Env.Declines.
func (pod *Pod) declinesRun(spec *jobdef.Spec, run *step.Run) bool {
	now := pod.lastWake
	return pod.admit(spec, run, (now.Store-run.Due).Duration(), now) != admitted
}

// declinesTakeover implements step.Env.Declines for a turn. The turn was admitted already, but its
// step can recover an ordered task from a dead pod, and so make it a suspect.
func declinesTakeover(job *heldJob) func(*jobdef.Spec, *step.Run) bool {
	if len(job.state.Runs) == 0 || job.state.Runs[0].Claim == "" {
		return nil
	}
	return func(_ *jobdef.Spec, run *step.Run) bool { return run.Suspect() }
}

// admitsFireTimes reports whether the pod claims new runs of a job that it is able to run.
func (pod *Pod) admitsFireTimes(job *heldJob, now clock.Reading) bool {
	if job.turn != nil || !needsAdmission(job.spec) { // admitTurn has decided about a turn
		return true
	}
	return !pod.waitsForStuckHandlers(job.spec) && !pod.leavesToBusyPod(job, now)
}
