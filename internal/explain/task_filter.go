package explain

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// NeedsTaskScan reports whether [core.Scheduler.TaskPage] reads the tasks by ID, because the due
// index does not list the filter's state.
func NeedsTaskScan(f *core.TaskFilter) bool {
	return f.State == 0 || f.State == core.TaskPaused || f.State == core.TaskFinished
}

// TaskMatches reports whether a job is a task that matches all fields of a filter.
func TaskMatches(f *core.TaskFilter, j *core.JobStatus, now time.Time) bool {
	return f.Matches(&j.Job) && (f.State == 0 || f.State == j.TaskState(now))
}

// TaskJobPrefix returns the prefix that the job IDs of all tasks of a filter share. It is empty if
// the filter has no handler, because a job ID starts with the handler.
func TaskJobPrefix(f *core.TaskFilter) string {
	if f.Handler == "" {
		return ""
	}
	return core.TaskID(f.Handler, f.IDPrefix)
}
