package core

import (
	"bytes"
	"context"
	"slices"
)

// eligiblePods returns the sessions of the pods that can run an every-pod job. Those pods have the
// job's queue, handler and labels, and are not draining. The result can include a pod whose death
// has not been detected yet; that pod's run is later recorded as lost.
func (g *engine) eligiblePods(sp *spec) []string {
	var sessions []string
	if g.fleet.view == nil {
		return nil
	}
	capability := sp.capability()
	for _, p := range g.fleet.view.eligible {
		if p.info.canRun(&sp.Job) && p.info.hasHandler(capability) {
			sessions = append(sessions, p.ID)
		}
	}
	return sessions
}

// hasAssignedRun reports whether the job has a run that is assigned to this pod and not yet
// accepted.
func (g *engine) hasAssignedRun(j *heldJob) bool {
	return slices.ContainsFunc(j.st.Runs, func(r run) bool { return g.assignedToSelf(&r) })
}

func (g *engine) assignedToSelf(r *run) bool {
	if !r.waitsFor(g.session.id) {
		return false
	}
	_, known := g.runs.adopted[r.Claim]
	return !known
}

// startAssignedRuns starts the runs that other pods assigned to this one.
func (g *engine) startAssignedRuns(j *heldJob, now clockReading) {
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
			g.runs.adopted.add(r.Claim, now.mono)
			j.events = append(j.events, event{typ: evReturned, runResult: runResult{claim: r.Claim}})
		case g.handlers[j.spec.handler()] != nil:
			g.runs.adopted.add(r.Claim, now.mono)
			g.start(j, *r, g.session.id, now)
		}
	}
}

// hasAssignedRunIn reports whether a record has a run that is assigned to session and not yet
// accepted. The sweep uses it to find such runs when the change notification was lost.
func hasAssignedRunIn(r *Record, session string) bool {
	if r.Version == 0 || microsOf(r.Due)%millisecond != broadcastMark || !bytes.Contains(r.State, []byte(session+"."+assignedClaimMark)) {
		return false
	}
	st, err := decodeState(r.State)
	return err == nil && slices.ContainsFunc(st.Runs, func(r run) bool { return r.waitsFor(session) })
}

// watchRollouts polls a job until its rollouts are complete. An older pod does not know rollouts, so
// when it ends the last live run it leaves the record without the due time that they need.
func (g *engine) watchRollouts(id string) {
	if _, watched := g.rollouts.LoadOrStore(id, true); watched {
		return
	}
	g.tasks.Go(func() {
		defer g.rollouts.Delete(id)
		for done := false; !done && g.base.Err() == nil; {
			sleep(g.base, g.opts.SessionTTL/2)
			ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL)
			reply, err := g.host.Request(ctx, jobRequest{verb: "wake", job: id, event: event{typ: evWake}})
			done = err == nil && len(reply.before.Rollouts) == 0
			cancel()
		}
	})
}
