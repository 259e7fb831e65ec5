package pod

import (
	"fmt"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// heldAdmission connects the event loop to the admission controller (R46).
type heldAdmission struct {
	*admission.Controller

	suspects  map[*heldJob]bool // the jobs for which the pod has sent the claim of a suspect
	isolation isolation
}

func (opts *Options) workers() admission.Workers {
	return admission.Workers{Total: opts.Concurrency, Reserved: opts.ReservedWorkers, QueueLimits: opts.QueueLimits}
}

// previousRunFailed reports whether the job has failed since its latest success.
func (job *heldJob) previousRunFailed() bool { return job.state.FailureStreak(job.spec).Count > 0 }

// declinesRun implements step.Env.Declines.
func (pod *Pod) declinesRun(spec *jobdef.Spec, run *step.Run) bool {
	now := pod.lastWake
	return pod.admission.Admit(&admission.Attempt{Spec: spec, Run: run, Waited: (now.Store - run.Due).Duration()}, now) != admission.Start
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
	if job.turn != nil { // admitTurn has decided
		return true
	}
	attempt := admission.Attempt{Spec: job.spec, Run: &step.Run{}, Due: job.due, JobFailed: job.previousRunFailed()}
	return pod.admission.Admit(&attempt, now) == admission.Start
}

// noteClaims is called with the runs that a change claims.
func (pod *Pod) noteClaims(job *heldJob, claims []step.Run, now clock.Reading) {
	for i := range claims {
		pod.admission.Claimed(job.spec, &claims[i], now)
		if claims[i].Suspect() && admission.Applies(job.spec) {
			pod.admission.suspects = lazymap.Set(pod.admission.suspects, job, true)
			pod.lanes.aside.checkAt = 0 // the batch may have room for another
		}
	}
}

// noteFinished passes the result of a handler to the admission controller.
func (pod *Pod) noteFinished(held *heldRun, event *step.Event, now clock.Reading) {
	switch {
	case event.Kind == step.Succeeded, event.Uncounted:
		pod.admission.Succeeded(held.spec, held.claimed, now)
	case event.Kind == step.Failed, event.Kind == step.TimedOut:
		pod.admission.Failed(&admission.Attempt{Spec: held.spec, Run: &held.run, JobFailed: held.job.previousRunFailed()}, held.claimed, now)
	}
}

// checkAdmission updates the admission controller, and returns the tasks that it now admits to their lanes.
func (pod *Pod) checkAdmission(now clock.Reading) {
	pod.admission.Advance(now, pod.runs.running)
	if suspects := pod.admission.suspects; len(suspects) > 0 {
		before := len(suspects)
		maps.DeleteFunc(suspects, func(job *heldJob, _ bool) bool { return len(job.claimedSuspects()) == 0 })
		pod.admission.SetSuspects(pod.admission.claimedSuspects, now)
		if len(suspects) < before {
			pod.lanes.aside.checkAt = 0
		}
	}
	pod.checkIsolation(now)
	pod.checkAside(now)
}

// running yields the runs whose handlers have neither returned nor been cancelled, with the time of
// their claims.
func (r *heldRuns) running(yield func(*jobdef.Spec, time.Duration) bool) {
	for _, held := range r.byClaim {
		held.mu.Lock()
		running := held.began && !held.done && held.cancelledAt == 0
		held.mu.Unlock()
		if running && !yield(held.spec, held.claimed) {
			return
		}
	}
}

func (a *heldAdmission) claimedSuspects(yield func(*step.Run) bool) {
	for job := range a.suspects {
		for _, run := range job.claimedSuspects() {
			if !yield(run) {
				return
			}
		}
	}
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
		if held.run.Suspect() {
			runs = append(runs, &held.run)
		}
	}
	return runs
}

// reportSuspect names a suspect before it starts, because the pod may not live to report its end.
func (pod *Pod) reportSuspect(held *heldRun, now clock.Reading) {
	event := pod.runEvent(EventSuspect, held, now.Store)
	event.Err = fmt.Errorf("%d pods failed while they ran it", held.run.Takeovers)
	pod.host.Emit(event)
}
