package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
)

// eventTime returns the deadline for writing a job's pending events. This is the end of the batch
// window or shortly before the job's next fire time, whichever comes first. A queued run ends the
// window when it is due, because a task would otherwise take its worker (R39).
func (job *heldJob) eventTime(p *plan.Plan, now clock.Reading) clock.Micros {
	if job.writeBy == 0 {
		job.writeBy = now.Store
		if event := &job.events[0]; event.Type == step.EventFinished && !job.Spec.Ordered {
			// Time spent in the inbox counts towards the window.
			job.writeBy = min(job.writeBy, event.At) + p.BatchWindow()
		}
		if due := job.blockedFireDue(); due != 0 {
			beforeNextFire := due - min(p.WorstCommit(), step.MaxLead) - 5*clock.Millisecond
			job.writeBy = max(now.Store, min(job.writeBy, beforeNextFire))
		}
	}
	return min(job.writeBy, queuedRunDue(&job.State, now.Store))
}

// blockedFireDue returns the due time of the job's next fire time, if the pod must write the job's
// pending events before it can claim that fire time. Otherwise it returns 0.
func (job *heldJob) blockedFireDue() clock.Micros {
	switch event := &job.events[0]; {
	case job.State.Mode != step.ModeEnabled:
		return 0
	case job.Spec.AfterCompletion() && event.Type == step.EventFinished:
		return event.At + job.Spec.Period()
	case job.State.Cursor == 0 || job.Spec.Overlap == jobdef.OverlapAllow:
		return 0
	}
	return job.Spec.DueAt(job.State.Cursor)
}

// queuedRunDue returns when the first waiting run or backfill of a job can start once the job's
// active runs have ended. The result is not earlier than now, and is never if nothing waits.
func queuedRunDue(state *step.State, now clock.Micros) clock.Micros {
	if state.ReadyBackfill() >= 0 {
		return now
	}
	due := clock.Never
	for i := range state.Runs {
		if run := &state.Runs[i]; run.Claim == "" {
			due = min(due, max(run.Due, now))
		}
	}
	return due
}
