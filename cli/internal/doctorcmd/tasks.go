package doctorcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// maxFailedTasks is the number of failed tasks at which the check stops counting.
const maxFailedTasks = 10_000

// checkTasks reports the tasks that cannot start, and those that have failed.
func (d *diagnosis) checkTasks(ctx context.Context, s client.Client, survey *core.Survey) error {
	queues, err := s.Queues(ctx)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) { // an older server still has the survey's lower bounds
		return err
	}
	d.checkStalledTasks(survey, queues)
	return d.checkFailedTasks(ctx, s, queues)
}

// checkFailedTasks reports the tasks that have failed and have no retries left.
func (d *diagnosis) checkFailedTasks(ctx context.Context, s client.Client, queues []core.QueueStatus) (err error) {
	if d.FailedTasks, err = s.CountFailedTasks(ctx, maxFailedTasks); err != nil || d.FailedTasks == 0 {
		return err
	}
	n, counted := health.FailedTasks(d.FailedTasks, maxFailedTasks, queues)
	problem := output.Plural(n, "task") + " failed and will not be retried automatically"
	if !counted {
		problem = "at least " + problem
	}
	d.add(notice, "tasks", problem, "see the errors with belfry task list --failed, and then run belfry task retry --failed")
	return nil
}

// checkStalledTasks reports the due tasks that no pod can run or has claimed.
func (d *diagnosis) checkStalledTasks(survey *core.Survey, queues []core.QueueStatus) {
	if d.podsBlocked {
		return
	}
	judge := health.Judge{Now: d.Time, Pods: survey.Pods}
	stalled := judge.StalledTasks(survey.OverdueTasks, queues)
	for i := range stalled {
		s := &stalled[i]
		tasks := output.Plural(s.Count, "due task")
		if !s.Counted {
			tasks = "at least " + tasks
		}
		problem := s.Problem + ", so " + tasks + " cannot start"
		if s.Oldest != "" {
			problem += "; the oldest is " + s.Oldest
		}
		if !s.Since.IsZero() {
			late := d.Time.Sub(s.Since)
			if late <= overdueAfter {
				continue // the backend's clock is ahead; see checkBackendClock
			}
			problem += fmt.Sprintf(", due for %v", explain.Round(late))
		}
		d.add(severe, "tasks", problem, s.Remedy)
	}
}
