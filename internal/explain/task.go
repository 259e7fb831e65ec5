package explain

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// TaskDetail returns what a task's state does not show: "snoozed", or the name of its outcome. It
// returns "" if neither applies.
func TaskDetail(j *core.JobStatus) string {
	switch o := TaskOutcome(j); {
	case len(j.Pending) > 0 && IsWaiting(&j.Pending[0]) && IsSnoozed(&j.Pending[0]):
		return "snoozed"
	case o != nil:
		return o.Kind.String()
	case j.Finished && j.Counts.Succeeded > 0 && j.Counts.Succeeded == j.Counts.Fires: // the outcome was discarded
		return core.Succeeded.String()
	}
	return ""
}

// TaskStateText returns a task's state with its detail, for example "failed (timed-out)".
func TaskStateText(j *core.JobStatus, now time.Time) string {
	state := j.TaskState(now).String()
	if detail := TaskDetail(j); detail != "" && detail != state {
		return state + " (" + detail + ")"
	}
	return state
}

// TaskOutcome returns the last outcome of a finished task. It returns nil if the task has not
// finished or the outcome is unknown.
func TaskOutcome(j *core.JobStatus) *core.Outcome {
	switch {
	case !j.Finished:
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

// TaskExpired reports whether a task's deadline has passed, so that it cannot be retried.
func TaskExpired(j *core.JobStatus, now time.Time) bool {
	return !j.Deadline.IsZero() && !now.Before(j.Deadline)
}

// TaskSummary describes a task's origin and state, and the commands that apply in that state.
func TaskSummary(j *core.JobStatus, now time.Time) string {
	text, id := TaskStateText(j, now), ShellQuote(j.ID)
	if of := j.Labels[core.LabelRunOf]; of != "" {
		text += "; a run of job " + of + " with its own payload"
	}
	switch state := j.TaskState(now); {
	case state == core.TaskFailed && TaskExpired(j, now):
		return text + "; its deadline has passed; to enqueue it again with a later one, first free its ID: belfry task delete " + id
	case state == core.TaskFailed:
		return text + "; to run it again: belfry task retry " + id
	case state == core.TaskFinished:
		return text + "; belfry removes the task when its retention ends"
	case state != core.TaskRunning && TaskExpired(j, now):
		text += "; its deadline has passed, so it will fail instead of starting"
	}
	return text + "; to cancel it: belfry task cancel " + id
}
