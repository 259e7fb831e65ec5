package web

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/internal/health"
)

func (x *snapshot) failedTasksAlert() alert {
	n, counted := health.FailedTasks(x.failedTasks, maxFailedCount, x.queues)
	a := alert{Severity: notice, Kind: alertTasks, Title: fmt.Sprintf("%d tasks have failed", n), Remedy: "retry or delete the failed tasks"}
	switch {
	case n == 1:
		a.Title = "1 task has failed"
	case !counted:
		a.Title = "At least " + a.Title
	}
	return a
}

// overdueTaskCount returns a lower bound of the number of overdue tasks.
func (x *snapshot) overdueTaskCount() (n int) {
	for i := range x.overdueTasks {
		n += x.overdueTasks[i].Count
	}
	return n
}

// stalledTaskAlerts returns one alert for each reason why due tasks have not been claimed.
func (x *snapshot) stalledTaskAlerts() []alert {
	var list []alert
	var totals []health.StalledTasks // parallel to list
	judge := health.Judge{Now: x.now, Pods: x.pods}
	stalled := judge.StalledTasks(x.overdueTasks, x.queues)
	for i := range stalled {
		s := &stalled[i]
		if s.State == health.StateOverdue {
			s.Problem, s.Remedy = "a suitable pod is running, but no pod has claimed these tasks", "start more pods, or raise their concurrency"
		}
		k := slices.IndexFunc(list, func(a alert) bool { return a.Detail == s.Problem })
		if k < 0 {
			k, totals = len(list), append(totals, health.StalledTasks{Health: s.Health, Counted: true})
			list = append(list, alert{Severity: severe, Kind: alertTasks, Detail: s.Problem, Remedy: s.Remedy, Since: s.Since})
		}
		a, total := &list[k], &totals[k]
		total.Count, total.Counted = total.Count+s.Count, total.Counted && s.Counted
		a.Title = stalledTitle(total)
		if s.Oldest != "" && len(a.Jobs) < namedJobs {
			a.Jobs = append(a.Jobs, s.Oldest)
		}
	}
	return list
}

func stalledTitle(s *health.StalledTasks) string {
	tasks := fmt.Sprintf("%d tasks are ", s.Count)
	if s.Count == 1 {
		tasks = "1 task is "
	}
	switch {
	case !s.Counted:
		return "At least " + tasks + s.State
	case s.State == health.StateOverdue: // the count includes the tasks that have only just become due
		return tasks + "waiting for a worker"
	}
	return tasks + s.State
}

// unfinishedTasks returns the number of tasks that wait or run in the snapshot's queues.
func (x *snapshot) unfinishedTasks() (n int) {
	for i := range x.queues {
		q := &x.queues[i]
		n += q.Ready + q.Waiting + q.Running + q.Scheduled + q.Retrying
	}
	return n
}
