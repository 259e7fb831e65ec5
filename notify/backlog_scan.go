package notify

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A backlogScan is the position of a rolling scan over the tasks of a reported backlog. The first
// notice is routed by the oldest task, and the scan finds the receivers that select only later ones.
type backlogScan struct {
	At      time.Time `json:"t"`
	Ready   string    `json:"r,omitempty"` // cursor of the ready tasks
	Waiting string    `json:"w,omitempty"` // cursor of the tasks in groups

	Outdated []string                     `json:"o,omitempty"` // the alert's receivers that lack its latest notice
	Labels   map[string]map[string]string `json:"l,omitempty"` // of the task that was found for each receiver
}

// scanBacklog continues the scan that has waited longest, and notifies the receivers that it finds.
func (n *Notifier) scanBacklog(ctx context.Context, m *state, found []summary, x *snapshot) error {
	found = slices.DeleteFunc(slices.Clone(found), func(s summary) bool {
		return s.backlog == nil || x.freezes(s.Kind, s.about.queue) || len(n.uninformed(m.Summaries[s.Job])) == 0
	})
	if len(found) == 0 {
		return nil
	}
	s := slices.MinFunc(found, func(a, b summary) int { return m.Summaries[a.Job].Scan.At.Compare(m.Summaries[b.Job].Scan.At) })
	alert := m.Summaries[s.Job]
	alert.Scan.At = x.Now
	tasks, err := alert.Scan.next(ctx, n.s, core.TaskFilter{Queue: alert.Queue, Handler: s.backlog.Task.Handler})
	if err != nil {
		return fmt.Errorf("cannot check the tasks of %s: %w", s.Job, err)
	}
	tasks = slices.DeleteFunc(tasks, func(task core.JobStatus) bool {
		due := health.DueTime(&task)
		isOverdue := !due.IsZero() && x.Now.Sub(due) > core.OverdueAfter // an urgent task passes the backlog
		return !isOverdue || task.Labels[LabelNotify] == off || health.TasksName(&task) != s.Job
	})

	for _, r := range n.uninformed(alert) {
		i := slices.IndexFunc(tasks, func(task core.JobStatus) bool { return r.matches(subjectOf(&task.Job), task.Labels) })
		if i < 0 {
			continue
		}
		notice := s.Notice
		notice.routeBy(&tasks[i].Job)
		notice.receivers = []string{r.Name}
		notice.Problem = fmt.Sprintf("at least %d due, including %s: %s", s.Tasks, tasks[i].ID, explain.Brief(s.backlog.Cause))
		n.enqueue(m, []Notice{notice})
		if alert.Scan.Labels == nil {
			alert.Scan.Labels = map[string]map[string]string{}
		}
		alert.Scan.Labels[r.Name] = notice.Labels
	}
	return nil
}

// uninformed returns the receivers that cover the queue of a reported summary but lack its latest notice.
func (n *Notifier) uninformed(a *summaryAlert) (found []*Receiver) {
	for i := range n.config.Receivers {
		r := &n.config.Receivers[i]
		informed := slices.Contains(a.Receivers, r.Name) && !slices.Contains(a.Scan.Outdated, r.Name)
		if len(a.Kinds) > 0 && r.coversQueue(a.Queue) && !informed {
			found = append(found, r)
		}
	}
	return found
}

// next returns the next due tasks that match the filter. After the last page, it starts again.
func (at *backlogScan) next(ctx context.Context, s *core.Scheduler, filter core.TaskFilter) ([]core.JobStatus, error) {
	page := func(state core.TaskState, cursor *string) (tasks []core.JobStatus, err error) {
		filter.State = state
		tasks, *cursor, err = s.TaskPage(ctx, core.TaskQuery{TaskFilter: filter, After: *cursor, Limit: core.MaxBatch, Brief: true})
		return tasks, err
	}
	ready, err := page(core.TaskReady, &at.Ready)
	if err != nil {
		return nil, err
	}
	waiting, err := page(core.TaskWaiting, &at.Waiting)
	return append(ready, waiting...), err
}
