package feed

import (
	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// An isolation gives the pod to the last attempt of a task (R49). The task keeps its worker, and no
// other turn begins.
type isolation struct {
	turn     *dispatch.Task // nil if the pod isolates no task
	spec     *jobdef.Spec
	draining bool // the turn waits for the other tasks to end
}

// Isolating reports whether one task has the pod for itself.
func (f *Feed) Isolating() bool { return f.isolation.turn != nil }

// isolate reports whether a task cannot be claimed now because a last attempt needs the pod for
// itself. That attempt waits for the running tasks, and any other task returns to its lane.
func (f *Feed) isolate(c *candidate) bool {
	switch current := &f.isolation; {
	case current.turn == nil && f.config.Admission.NeedsIsolation(c.spec, &c.run):
		*current = isolation{turn: c.Task, spec: c.spec, draining: f.hasTasksOnProbation()}
		if !current.draining {
			return false
		}
		f.Hold(c.Task)
	case current.turn == nil || current.turn == c.Task:
		return false
	default:
		f.Cancel(c.Task)
	}
	return true
}

func (f *Feed) checkIsolation() {
	current := &f.isolation
	switch t := current.turn; {
	case t == nil:
	case current.draining && t.Stage() == dispatch.Held:
		if peer := f.config.Admission.IsolatingPeer(current.spec); peer != "" && peer < f.scope.Session { // both began at once
			f.Cancel(t)
			*current = isolation{}
		} else if !f.onProbation(t) || !f.hasTasksOnProbation() {
			current.draining = false
			f.Grant(t)
		}
	case !t.Stage().HasWorker(), !f.onProbation(t):
		*current = isolation{}
	}
}

func (f *Feed) onProbation(t *dispatch.Task) bool { return f.now.Mono-t.Since() < admission.Probation }

// hasTasksOnProbation reports whether a task other than the isolated one has started recently or is
// about to start.
func (f *Feed) hasTasksOnProbation() bool {
	for t := range f.config.Claimed {
		if f.onProbation(t) {
			return true
		}
	}
	return f.Count(dispatch.Claiming) > 0
}
