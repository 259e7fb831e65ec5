package web

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/internal/explain"
)

func failedTasksAlert(n int) alert {
	a := alert{Severity: notice, Kind: alertTasks, Title: fmt.Sprintf("%d tasks have failed", n), Remedy: "retry or delete each failed task"}
	switch n {
	case 1:
		a.Title = "1 task has failed"
	case maxFailedCount:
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

// overdueTaskAlerts returns one alert for each reason why due tasks have not been claimed.
func (x *snapshot) overdueTaskAlerts() []alert {
	var list []alert
	var counts []int // parallel to list
	for i := range x.overdueTasks {
		t := &x.overdueTasks[i]
		l := x.judge(&t.Oldest)
		title := "At least %s overdue"
		switch l.State {
		case explain.StateUnserved, explain.StateUnreadable:
			title = "At least %s " + l.State
		default:
			l.Problem, l.Remedy = "a suitable pod is running, but no pod has claimed these tasks", "start more pods, or raise their concurrency"
		}
		k := slices.IndexFunc(list, func(a alert) bool { return a.Detail == l.Problem })
		if k < 0 {
			k, counts = len(list), append(counts, 0)
			list = append(list, alert{Severity: severe, Kind: alertTasks, Detail: l.Problem, Remedy: l.Remedy, Since: t.Oldest.Next})
		}
		a := &list[k]
		if counts[k] += t.Count; counts[k] == 1 {
			a.Title = fmt.Sprintf(title, "1 task is")
		} else {
			a.Title = fmt.Sprintf(title, fmt.Sprintf("%d tasks are", counts[k]))
		}
		if len(a.Jobs) < namedJobs {
			a.Jobs = append(a.Jobs, t.Oldest.ID)
		}
	}
	return list
}
