package explain

import "github.com/belfry-io/belfry/core"

// TaskJobPrefix returns the prefix that the job IDs of all tasks of a filter share. It is empty if
// the filter has no handler, because a job ID starts with the handler.
func TaskJobPrefix(f *core.TaskFilter) string {
	if f.Handler == "" {
		return ""
	}
	return core.TaskID(f.Handler, f.IDPrefix)
}
