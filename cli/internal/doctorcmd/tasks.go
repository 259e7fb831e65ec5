package doctorcmd

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// maxFailedTasks is the number of failed tasks at which the check stops counting.
const maxFailedTasks = 10_000

// checkTasks reports the tasks that have failed and have no retries left.
func (d *diagnosis) checkTasks(ctx context.Context, s client.Client) (err error) {
	if d.FailedTasks, err = s.CountFailedTasks(ctx, maxFailedTasks); err != nil || d.FailedTasks == 0 {
		return err
	}
	problem := output.Plural(d.FailedTasks, "task") + " failed and will not be retried automatically"
	if d.FailedTasks == maxFailedTasks {
		problem = "at least " + problem
	}
	d.add(notice, "tasks", problem, "see the errors with belfry task list --failed, and then run belfry task retry --failed")
	return nil
}

// checkOverdueTasks reports the due tasks that no pod can run or has claimed.
func (d *diagnosis) checkOverdueTasks(survey *core.Survey) {
	if d.podsBlocked {
		return
	}
	judge := explain.Judge{Now: d.Time, Pods: survey.Pods}
	for i := range survey.OverdueTasks {
		group := &survey.OverdueTasks[i]
		h, oldest := judge.StalledTask(&group.Oldest), group.Oldest.ID
		if !h.Since.IsZero() {
			late := d.Time.Sub(h.Since)
			if late <= overdueAfter {
				continue // the backend's clock is ahead; see checkBackendClock
			}
			oldest += fmt.Sprintf(", due for %v", explain.Round(late))
		}
		d.add(severe, "tasks", fmt.Sprintf("%s, so at least %s cannot start; the oldest is %s", h.Problem, output.Plural(group.Count, "due task"), oldest), h.Remedy)
	}
}
