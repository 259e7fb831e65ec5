package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/explain"
)

// RunOfInfix appears in the job ID of every run with a custom payload.
const RunOfInfix = ":run:"

// TaskPattern returns the pattern of the IDs with a task's handler, such as "mail~*". The runs with a
// custom payload have one for each job. It checks their label against the ID, because any team can set
// the label.
func TaskPattern(j *core.JobStatus) string {
	if of := j.Labels[core.LabelRunOf]; of != "" && strings.HasPrefix(j.ID, of+RunOfInfix) {
		return core.TaskID(of+RunOfInfix, "*")
	}
	return core.TaskID(j.Handler, "*")
}

// TasksName returns the subject of a problem that the tasks with one [TaskPattern] and queue share.
func TasksName(j *core.JobStatus) string {
	return fmt.Sprintf("%s (queue %s)", TaskPattern(j), queueOf(&j.Job))
}

// HandlerOfTask returns the handler that the ID of an enqueued task names, or "" for any other ID.
func HandlerOfTask(id string) string {
	handler, _, isTask := strings.Cut(id, jobfield.TaskMark)
	if !isTask || strings.Contains(id, RunOfInfix) {
		return ""
	}
	return handler
}

// TaskProblems returns the problems of tasks, at most one for each subject.
func (c *Cluster) TaskProblems() []Problem {
	found := c.failingTasks()
	for _, b := range c.Backlogs() {
		p := c.backlogProblem(&b)
		if p == nil {
			continue
		}
		switch i := slices.IndexFunc(found, func(other Problem) bool { return other.Subject == p.Subject }); {
		case i < 0:
			found = append(found, *p)
		case !found[i].IsSevere(), p.Kind == TasksUnserved:
			found[i] = *p
		default:
			found[i].Backlog = p
		}
	}
	found = slices.Concat(found, c.blockedGroups(), c.oldTasks(), c.crashingTasks())
	found = c.withoutSymptoms(c.withOpenProblems(found, AreaTasks))

	crashing := 0
	for i := range found {
		if found[i].Kind == TaskCrashes {
			crashing++
		}
	}
	if c.FailedTasks > crashing {
		found = append(found, c.failedTasks())
	}
	return found
}

// crashers returns the IDs of the tasks that pods have recorded as lost after repeated crashes.
func (c *Cluster) crashers() (ids []string) {
	for i := range c.Survey.Activity {
		if id := c.Survey.Activity[i].Crasher; id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *Cluster) crashingTasks() (found []Problem) {
	for _, id := range c.crashers() {
		if task := c.tasks[id]; task != nil && explain.TaskFailed(task) {
			found = append(found, Problem{
				Kind: TaskCrashes, Subject: id, Severity: Severe, Since: explain.TaskOutcome(task).Ended, Task: task,
				Cause:  "every pod that ran " + id + " died, so it is no longer attempted",
				Remedy: crasherRemedy(id),
			})
		}
	}
	return found
}

func crasherRemedy(id string) Remedy {
	return Advise("correct its handler or payload before any retry, or remove it ", withTaskDelete(id))
}

// failedTasks reports the tasks without retries left. The queues complete a count that has stopped early.
func (c *Cluster) failedTasks() Problem {
	p := Problem{
		Kind: TasksFailed, Subject: "tasks", Severity: FailedTasksSeverity, Count: c.FailedTasks,
		Cause: "failed tasks are not retried automatically", Remedy: FailedTasksRemedy(""),
	}
	if c.FailedTasks == MaxFailedTasks {
		counted := 0
		for i := range c.Queues {
			counted += c.Queues[i].Failed
			p.AtLeast = p.AtLeast || c.Queues[i].AtLeast
		}
		p.AtLeast = p.AtLeast || counted < p.Count
		p.Count = max(p.Count, counted)
	}
	return p
}

// FailedTasksSeverity is the severity of [TasksFailed], which the notifier counts for each receiver.
const FailedTasksSeverity = Notice

// FailedTasksRemedy returns the remedy for the failed tasks with the handler of the given task, or for
// all failed tasks if the ID is empty.
func FailedTasksRemedy(example string) Remedy {
	if strings.Contains(example, RunOfInfix) {
		return fixError(errorOf(example), retryTask(example))
	}
	handler := HandlerOfTask(example)
	return Advise("correct the errors that ", taskList("failed", handler),
		" shows, delete any tasks that have expired or crash their pods, and ", retryFailedTasks(handler))
}
