package explain

import "github.com/belfry-io/belfry/core"

// TaskState returns one word for the state of a task: "scheduled", "paused", "queued", "running",
// "snoozed", "retrying", the name of its outcome, or "finished" if the outcome is unknown.
func TaskState(j *core.JobStatus) string {
	if len(j.Pending) > 0 {
		switch r := &j.Pending[0]; {
		case !IsWaiting(r):
			return "running"
		case IsSnoozed(r):
			return "snoozed"
		case r.Attempt > 1:
			return "retrying"
		}
		return "queued"
	}
	switch o := TaskOutcome(j); {
	case j.Paused != nil:
		return "paused"
	case !j.Finished:
		return "scheduled"
	case o != nil:
		return o.Kind.String()
	case j.Counts.Succeeded > 0 && j.Counts.Succeeded == j.Counts.Fires: // the outcome was discarded
		return core.Succeeded.String()
	}
	return "finished"
}

// TaskOutcome returns the last outcome of a finished task. It returns nil if the task has not
// finished or the outcome is unknown.
func TaskOutcome(j *core.JobStatus) *core.Outcome {
	switch {
	case !j.Finished || len(j.Pending) > 0:
		return nil
	case len(j.Recent) > 0:
		return &j.Recent[0]
	}
	return LastFailure(j)
}

// TaskFailed reports whether a task has finished with a failure, or was skipped after a rollback.
func TaskFailed(j *core.JobStatus) bool {
	o := TaskOutcome(j)
	return o != nil && (Bad(o.Kind) || o.Kind == core.SkippedMisfire)
}

// TaskSummary describes a task's origin and state, and the commands that apply in that state.
func TaskSummary(j *core.JobStatus) string {
	text, id := TaskState(j), ShellQuote(j.ID)
	if of := j.Labels[core.LabelRunOf]; of != "" {
		text += "; a run of job " + of + " with its own payload"
	}
	switch {
	case TaskFailed(j):
		return text + "; to run it again: belfry task retry " + id
	case j.Finished && len(j.Pending) == 0:
		return text + "; belfry removes the task when its retention ends"
	}
	return text + "; to cancel it: belfry task cancel " + id
}
