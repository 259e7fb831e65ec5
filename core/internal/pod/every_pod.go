package pod

import (
	"bytes"
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// eligiblePods returns the sessions of the pods that can run an every-pod job. Those pods have the
// job's queue, handler and labels, and are not draining. The result can include a pod whose death
// has not been detected yet; that pod's run is later recorded as lost.
func (pod *Pod) eligiblePods(spec *jobdef.Spec) []string {
	var sessions []string
	if pod.fleet.view == nil {
		return nil
	}
	capability := spec.Capability()
	for _, p := range pod.fleet.view.Eligible {
		if p.Status.CanRun(&spec.Job) && p.Status.HasHandler(capability) {
			sessions = append(sessions, p.ID)
		}
	}
	return sessions
}

// hasAssignedRun reports whether the job has a run that is assigned to this pod and not yet
// accepted.
func (pod *Pod) hasAssignedRun(job *heldJob) bool {
	return slices.ContainsFunc(job.state.Runs, func(r step.Run) bool { return pod.assignedToSelf(&r) })
}

func (pod *Pod) assignedToSelf(run *step.Run) bool {
	if !run.WaitsFor(pod.session.id) {
		return false
	}
	_, known := pod.runs.adopted[run.Claim]
	return !known
}

// startAssignedRuns starts the runs that other pods assigned to this one.
func (pod *Pod) startAssignedRuns(job *heldJob, now clock.Reading) {
	if job.spec.Rev != job.state.SpecRev { // the cached definition may hold an outdated payload
		if pod.hasAssignedRun(job) {
			pod.fetch([]string{job.rec.Key})
		}
		return
	}
	for i := range job.state.Runs {
		switch run := &job.state.Runs[i]; {
		case !pod.assignedToSelf(run): // not this pod's run, or already accepted
		case run.Retired != nil || run.Cancel != "":
			pod.runs.adopted.add(run.Claim, now.Mono)
			job.events = append(job.events, returnedEvent(run.Claim))
		case pod.handlers[job.spec.HandlerName()] != nil:
			pod.runs.adopted.add(run.Claim, now.Mono)
			pod.start(job, *run, pod.session.id, now)
		}
	}
}

// hasAssignedRunIn reports whether a record has a run that is assigned to session and not yet
// accepted. The sweep uses it to find such runs when the change notification was lost.
func hasAssignedRunIn(record *storetype.Record, session string) bool {
	broadcast := record.Version != 0 && clock.FromTime(record.Due)%clock.Millisecond == step.BroadcastMark
	if !broadcast || !bytes.Contains(record.State, []byte(session+"."+step.AssignedClaimMark)) {
		return false
	}
	state, err := step.DecodeState(record.State)
	return err == nil && slices.ContainsFunc(state.Runs, func(run step.Run) bool { return run.WaitsFor(session) })
}

// watchRollouts polls a job until its rollouts are complete. An older pod does not know rollouts,
// so when it ends the last live run it leaves the record without the due time that they need.
func (pod *Pod) watchRollouts(id string) {
	if _, watched := pod.rollouts.LoadOrStore(id, true); watched {
		return
	}
	pod.tasks.Go(func() {
		defer pod.rollouts.Delete(id)
		for done := false; !done && pod.base.Err() == nil; {
			clock.Sleep(pod.base, pod.opts.SessionTTL/2)
			ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL)
			reply, err := pod.host.Request(ctx, Request{Verb: "wake", Job: id, Event: step.Event{Type: step.EventWake}})
			done = err == nil && len(reply.Before.Rollouts) == 0
			cancel()
		}
	})
}
