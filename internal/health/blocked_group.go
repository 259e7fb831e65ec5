package health

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// blockedGroups reports the ordered groups whose first task hangs or stays paused.
func (c *Cluster) blockedGroups() (found []Problem) {
	for i := range c.Survey.BlockedGroups {
		if p := c.blockedGroup(&c.Survey.BlockedGroups[i]); p != nil {
			found = append(found, *p)
		}
	}
	return found
}

func (c *Cluster) blockedGroup(blocked *admin.OverdueTasks) *Problem {
	first := &blocked.Oldest
	p := &Problem{Kind: TasksStalled, Subject: first.ID, Severity: Severe, Task: first, Count: blocked.Count, AtLeast: true}
	limit := busyStall

	var began time.Time
	state := first.TaskState(c.Now)
	switch state { //nolint:exhaustive // in any other state, the task has moved on during the survey
	case core.TaskPaused:
		began = first.Paused.Since
		p.Severity = severeIf(first.Paused.Until.IsZero())
		p.Remedy = Advise("cancel that task, or ", ResumeJob(first.ID))
	case core.TaskRunning:
		began = first.Pending[0].Claimed
		_, limit = c.progress(&first.Job, c.queue(queueOf(&first.Job)))
		p.Remedy = Advise("give such tasks a shorter timeout; restart its pod, or give the task up ", withTaskCancel(first.ID))
	default:
		return nil
	}

	p.Since = explain.Later(began, blocked.Since)
	if c.OnHold(&first.Job) || first.AwaitsMigration || c.timeSince(p.Since, &first.Job) <= max(limit, busyStall) {
		return nil
	}
	p.Cause = fmt.Sprintf("the ordered group %s waits for %s, which has been %v for %v", first.Group, first.ID, state, explain.Round(c.Now.Sub(began)))
	return p
}

// BlocksGroup reports whether the problem is about the first task of an ordered group, instead of a backlog.
func (p *Problem) BlocksGroup() bool { return p.Kind == TasksStalled && p.Subject == p.Task.ID }

// waitsBehind reports whether a task is due in the same order as the first task of a group.
func (c *Cluster) waitsBehind(task, first *core.JobStatus) bool {
	sameOrder := task.Group == first.Group && task.Priority == first.Priority && queueOf(&task.Job) == queueOf(&first.Job)
	return sameOrder && task.TaskState(c.Now) == core.TaskWaiting
}
