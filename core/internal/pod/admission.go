package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// heldAdmission connects the event loop to the admission controller (R46).
type heldAdmission struct {
	*admission.Controller

	now      clock.Reading
	suspects map[*heldJob]bool // the jobs for which the pod has sent the claim of a suspect
	claimed  bool              // a suspect was added since the latest advance
}

// declines implements step.Env.Declines.
func (a *heldAdmission) declines(spec *jobdef.Spec, run *step.Run) bool {
	return a.Admit(&admission.Attempt{Spec: spec, Run: run, Waited: (a.now.Store - run.Due).Duration()}, a.now) != admission.Start
}

// declinesTakeover implements step.Env.Declines for a turn. The turn was admitted already, but its
// step can recover an ordered task from a dead pod, and so make it a suspect.
func declinesTakeover(job *heldJob) func(*jobdef.Spec, *step.Run) bool {
	if len(job.State.Runs) == 0 || job.State.Runs[0].Claim == "" {
		return nil
	}
	return func(_ *jobdef.Spec, run *step.Run) bool { return run.Suspect() }
}

// admitsFireTimes reports whether the pod claims new runs of a job that it is able to run. The feed has
// decided that for a turn.
func (a *heldAdmission) admitsFireTimes(job *heldJob, now clock.Reading) bool {
	return job.turn != nil || a.Admit(&admission.Attempt{Spec: job.Spec, Run: &step.Run{}, Due: job.Due, JobFailed: job.PreviousRunFailed()}, now) == admission.Start
}

// isIdle reports whether the pod with a session is healthy for a job, and has no backlog.
func (a *heldAdmission) isIdle(session string, spec *jobdef.Spec) bool {
	for peer := range a.HealthyPeers(admission.ClassOf(spec)) {
		if peer.ID == session {
			return !peer.Status.Backlog
		}
	}
	return false
}

// noteClaims is called with the runs that a change claims.
func (a *heldAdmission) noteClaims(job *heldJob, claims []step.Run, now clock.Reading) {
	for i := range claims {
		a.Claimed(job.Spec, &claims[i], now)
		if claims[i].Suspect() && admission.Applies(job.Spec) {
			a.suspects = lazymap.Set(a.suspects, job, true)
			a.claimed = true
		}
	}
}

// noteResult passes the result of a handler to the controller.
func (a *heldAdmission) noteResult(held *heldRun, event *step.Event, now clock.Reading) {
	switch {
	case event.Kind == jobtype.Succeeded, event.Uncounted:
		a.Succeeded(held.Spec, held.claimed, now)
	case event.Kind == jobtype.Failed, event.Kind == jobtype.TimedOut:
		a.Failed(&admission.Attempt{Spec: held.Spec, Run: &held.Run, JobFailed: held.job.PreviousRunFailed()}, held.claimed, now)
	}
}

// advance updates the controller, and reports whether the suspects have changed.
func (a *heldAdmission) advance(runs heldRuns, now clock.Reading) (changed bool) {
	a.now = now
	a.Advance(now, func(yield func(*jobdef.Spec, time.Duration) bool) {
		for _, held := range runs {
			if held.Running() && !yield(held.Spec, held.claimed) {
				return
			}
		}
	})
	if len(a.suspects) == 0 {
		return false
	}

	var all []*step.Run
	changed, a.claimed = a.claimed, false
	for job := range a.suspects {
		own := job.claimedSuspects()
		all = append(all, own...)
		if len(own) == 0 {
			delete(a.suspects, job)
			changed = true
		}
	}
	a.SetSuspects(slices.Values(all), now)
	return changed
}

// claimedSuspects returns the job's suspects that this pod is claiming or holds.
func (job *heldJob) claimedSuspects() (runs []*step.Run) {
	if job.change != nil {
		for i := range job.change.effects.Start {
			if run := &job.change.effects.Start[i]; run.Suspect() {
				runs = append(runs, run)
			}
		}
	}
	for _, held := range job.runs {
		if held.Run.Suspect() {
			runs = append(runs, &held.Run)
		}
	}
	return runs
}
