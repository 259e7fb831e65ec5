package notify

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// openProblems returns the stored open problems, however old they are. It adds the reported problems of
// tasks that the list lacks, because the earlier checks have run on another backend.
func (m *state) openProblems(survey *admin.Survey) []admin.OpenProblem {
	open := slices.Clone(survey.OpenProblems)
	for _, name := range slices.Sorted(maps.Keys(m.Summaries)) {
		a := m.Summaries[name]
		listed := slices.ContainsFunc(open, func(o admin.OpenProblem) bool { return o.Subject == name })
		if listed || len(a.Kinds) == 0 || !slices.Contains([]health.Kind{health.TasksFailing, health.TasksGrowing, health.TaskCrashes}, a.Problem) {
			continue
		}
		if len(open) < admin.MaxOpenProblems {
			open = append(open, admin.OpenProblem{
				Kind: string(a.Problem), Subject: name, Severe: true, Since: a.Seen, Seen: m.LastCheck,
				Cause: "an alert about these tasks is open", Remedy: "check the tasks with belfry queues",
				Queue: a.Queue, Handler: health.HandlerOfTask(a.Example), Task: a.Example, Count: a.Tasks,
			})
		}
	}
	return open
}

// replaceExamples gives each open problem of failing tasks another example if its task was cancelled or
// deleted, because that says nothing about the other tasks.
func (n *Notifier) replaceExamples(ctx context.Context, open []admin.OpenProblem) error {
	for i := range open {
		o := &open[i]
		if o.Kind != string(health.TasksFailing) {
			continue
		}
		task, err := n.s.Job(ctx, o.Task)
		if errors.Is(err, core.ErrNotFound) || err == nil && task.Done() && task.Counts.Succeeded == 0 && !explain.TaskFailed(&task) {
			err = n.findExample(ctx, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findExample sets o.Task to a task that has failed since the problem began, if it finds one.
func (n *Notifier) findExample(ctx context.Context, o *admin.OpenProblem) error {
	for _, state := range []core.TaskState{core.TaskRetrying, core.TaskReady, core.TaskWaiting, core.TaskRunning, core.TaskFailed} {
		tasks, err := new(backlogScan).next(ctx, n.s.Scheduler, core.TaskFilter{Queue: o.Queue, Handler: o.Handler, State: state})
		if err != nil {
			return err
		}
		for i := range tasks {
			failure := explain.LastFailedAttempt(&tasks[i])
			if failure != nil && !failure.Ended.Before(o.Since) && health.TasksName(&tasks[i]) == o.Subject {
				o.Task = tasks[i].ID
				return nil
			}
		}
	}
	return nil
}

// updateOpenProblems sets x.Open to the problems that are still open after this check, and stores them if
// they have changed.
func (n *Notifier) updateOpenProblems(ctx context.Context, x *snapshot) error {
	x.Open = x.NextOpenProblems(slices.Concat(x.tasks, x.cluster))
	same := func(a, b admin.OpenProblem) bool {
		sameExample := a.Task == b.Task && a.Since.Equal(b.Since) || a.Kind == string(health.TasksGrowing) // its oldest task keeps changing
		return a.Kind == b.Kind && a.Subject == b.Subject && a.Severe == b.Severe && a.Pod == b.Pod && a.Absent.Equal(b.Absent) && sameExample
	}
	fresh := len(x.Open) == 0 || x.Now.Sub(x.Survey.OpenProblemsChecked) < health.OpenProblemsRefresh
	if fresh && slices.EqualFunc(x.Open, x.Survey.OpenProblems, same) {
		return nil
	}
	return n.s.SetOpenProblems(ctx, x.Open)
}

// isOpen reports whether a summary is about a problem that has not been shown to have ended.
func (x *snapshot) isOpen(name string) bool {
	return slices.ContainsFunc(x.Open, func(o admin.OpenProblem) bool {
		return name == o.Subject || name == clusterName(health.Kind(o.Kind), o.Subject)
	})
}
