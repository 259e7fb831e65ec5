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
func (g *Pod) eligiblePods(sp *jobdef.Spec) []string {
	var sessions []string
	if g.fleet.view == nil {
		return nil
	}
	capability := sp.Capability()
	for _, p := range g.fleet.view.Eligible {
		if p.Status.CanRun(&sp.Job) && p.Status.HasHandler(capability) {
			sessions = append(sessions, p.ID)
		}
	}
	return sessions
}

// hasAssignedRun reports whether the job has a run that is assigned to this pod and not yet
// accepted.
func (g *Pod) hasAssignedRun(j *heldJob) bool {
	return slices.ContainsFunc(j.st.Runs, func(r step.Run) bool { return g.assignedToSelf(&r) })
}

func (g *Pod) assignedToSelf(r *step.Run) bool {
	if !r.WaitsFor(g.session.id) {
		return false
	}
	_, known := g.runs.adopted[r.Claim]
	return !known
}

// startAssignedRuns starts the runs that other pods assigned to this one.
func (g *Pod) startAssignedRuns(j *heldJob, now clock.Reading) {
	if j.spec.Rev != j.st.SpecRev { // the cached definition may hold an outdated payload
		if g.hasAssignedRun(j) {
			g.fetch([]string{j.rec.Key})
		}
		return
	}
	for i := range j.st.Runs {
		switch r := &j.st.Runs[i]; {
		case !g.assignedToSelf(r):
		case r.Retired != nil || r.Cancel != "":
			g.runs.adopted.add(r.Claim, now.Mono)
			j.events = append(j.events, step.Event{Type: step.EventReturned, RunResult: step.RunResult{Claim: r.Claim}})
		case g.handlers[j.spec.HandlerName()] != nil:
			g.runs.adopted.add(r.Claim, now.Mono)
			g.start(j, *r, g.session.id, now)
		}
	}
}

// hasAssignedRunIn reports whether a record has a run that is assigned to session and not yet
// accepted. The sweep uses it to find such runs when the change notification was lost.
func hasAssignedRunIn(r *storetype.Record, session string) bool {
	if r.Version == 0 || clock.FromTime(r.Due)%clock.Millisecond != step.BroadcastMark || !bytes.Contains(r.State, []byte(session+"."+step.AssignedClaimMark)) {
		return false
	}
	st, err := step.DecodeState(r.State)
	return err == nil && slices.ContainsFunc(st.Runs, func(r step.Run) bool { return r.WaitsFor(session) })
}

// watchRollouts polls a job until its rollouts are complete. An older pod does not know rollouts, so
// when it ends the last live run it leaves the record without the due time that they need.
func (g *Pod) watchRollouts(id string) {
	if _, watched := g.rollouts.LoadOrStore(id, true); watched {
		return
	}
	g.tasks.Go(func() {
		defer g.rollouts.Delete(id)
		for done := false; !done && g.base.Err() == nil; {
			clock.Sleep(g.base, g.opts.SessionTTL/2)
			ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL)
			reply, err := g.host.Request(ctx, Request{Verb: "wake", Job: id, Event: step.Event{Type: step.EventWake}})
			done = err == nil && len(reply.Before.Rollouts) == 0
			cancel()
		}
	})
}
