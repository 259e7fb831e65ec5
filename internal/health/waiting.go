package health

import (
	"cmp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// A Waiting is a run or a fire time that has not started. Only Job is required. A fact that was not read
// causes no [Obstacle].
type Waiting struct {
	Job *core.JobStatus
	Run *core.RunStatus // an element of Job.Pending; nil for a fire time that no pod has claimed

	Group      core.GroupStatus // the job's concurrency group
	BehindTask bool             // [admin.Client.TaskInFront] has found a task
}

// GroupLimit returns the concurrency limit that is in effect for the job.
func (w *Waiting) GroupLimit() int {
	for i := range w.Group.Overrides {
		if limit := w.Group.Overrides[i].Limit; limit > 0 && !w.Job.Ordered {
			return limit
		}
	}
	var count admintype.GroupCount
	admin.AddToGroup(&count, &w.Job.Job)
	return count.Limit
}

// GroupRate returns the rate limit that is in effect for the job.
func (w *Waiting) GroupRate() core.Rate {
	for i := range w.Group.Overrides {
		if rate := w.Group.Overrides[i].Rate; !rate.IsZero() {
			return rate
		}
	}
	return cmp.Or(w.Group.Rate, w.Job.GroupRate)
}

func (w *Waiting) groupIsFull() bool {
	return w.Job.Group != "" && len(w.Group.Places) >= w.GroupLimit()
}

// groupRateIsUsedUp reports whether the group's rate limit delays the work, and not its concurrency
// limit. While runs wait, the count of starts can briefly be below the limit.
func (w *Waiting) groupRateIsUsedUp() bool {
	rate := w.GroupRate()
	return !rate.IsZero() && (w.Group.Starts >= rate.Starts || w.Group.Waiting > 0 && !w.groupIsFull())
}

// backpressure is [explain.Backpressure] for this work, which waits for the run blocking unless that is nil.
func (w *Waiting) backpressure(blocking *core.RunStatus) string {
	if w.Run != nil && !explain.BlockedByDownstream(w.Job) && (blocking != nil || !explain.IsAssigned(w.Run)) {
		return "" // a queued run already counts as live
	}
	return explain.Backpressure(w.Job)
}
