package explain

import (
	"cmp"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// TaskJobPrefix returns the prefix that the job IDs of all tasks of a filter share. It is empty if
// the filter has no handler, because a job ID starts with the handler.
func TaskJobPrefix(f *core.TaskFilter) string {
	if f.Handler == "" {
		return ""
	}
	return core.TaskID(f.Handler, f.IDPrefix)
}

// MatchesTask reports whether a job is a task that matches all fields of a filter except State. It
// is for lists in any state, which [core.Scheduler.TaskPage] does not provide.
func MatchesTask(f *core.TaskFilter, job *core.Job) bool {
	_, id, _ := strings.Cut(job.ID, core.TaskID("", ""))
	return job.IsTask() &&
		strings.HasPrefix(job.ID, TaskJobPrefix(f)) && strings.HasPrefix(id, f.IDPrefix) &&
		(f.Queue == "" || f.Queue == cmp.Or(job.Queue, core.DefaultQueue)) &&
		(f.Group == "" || f.Group == job.Group)
}
