package pod

import (
	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// An isolation gives the pod to the last attempt of a task (R49). The task keeps its worker, and no
// other turn begins.
type isolation struct {
	turn     *dispatch.Task // nil if the pod isolates no task
	draining bool           // the turn waits for the other tasks to end
}

func (pod *Pod) isolating() bool { return pod.admission.isolation.turn != nil }

// isolate reports whether a turn cannot be claimed now because a last attempt needs the pod for
// itself. That attempt waits for the running tasks, and any other task returns to its lane.
func (pod *Pod) isolate(job *heldJob, run *step.Run, now clock.Reading) bool {
	switch current := &pod.admission.isolation; {
	case current.turn == nil && pod.admission.NeedsIsolation(job.spec, run):
		*current = isolation{turn: job.turn, draining: pod.hasTasksOnProbation(now)}
		if !current.draining {
			return false
		}
		pod.lanes.Hold(job.turn)
	case current.turn == nil || current.turn == job.turn:
		return false
	default:
		pod.lanes.Cancel(job.turn)
	}
	return true
}

// checkIsolation continues or ends the isolation of a task.
func (pod *Pod) checkIsolation(now clock.Reading) {
	current := &pod.admission.isolation
	switch t := current.turn; {
	case t == nil:
	case current.draining && t.Stage() == dispatch.Held:
		if peer := pod.admission.IsolatingPeer(pod.jobOfTurn(t).spec); peer != "" && peer < pod.session.id { // both began at once
			pod.lanes.Cancel(t)
			*current = isolation{}
		} else if now.Mono-t.Since() >= admission.Probation || !pod.hasTasksOnProbation(now) {
			current.draining = false
			pod.lanes.Grant(t)
		}
	case !t.Stage().HasWorker(), now.Mono-t.Since() >= admission.Probation:
		*current = isolation{}
	}
}

// hasTasksOnProbation reports whether a task other than the isolated one has started recently or is
// about to start.
func (pod *Pod) hasTasksOnProbation(now clock.Reading) bool {
	for _, held := range pod.runs.byClaim {
		if held.turn != nil && now.Mono-held.turn.Since() < admission.Probation {
			return true
		}
	}
	return pod.lanes.Count(dispatch.Claiming) > 0
}
