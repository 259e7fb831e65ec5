package notify

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// scanRest is the pause between two passes over the tasks in one state. It limits the reads for a
// receiver that selects none of the tasks, and can delay that receiver's first notice by as much.
const scanRest = 2 * time.Minute

// A backlogScan is the position of a rolling scan over the tasks of a reported backlog, which wait for
// a pod or keep failing. The first notice is routed by one example, and the scan finds the receivers
// that select only other tasks.
type backlogScan struct {
	At      time.Time                 `json:"t"`
	Cursors map[core.TaskState]string `json:"cursors,omitempty"` // of the passes that are in progress

	// Ended holds the end of the latest pass over each state. The states rest separately, so that a long
	// pass over one state does not delay the next pass over another.
	Ended map[core.TaskState]time.Time `json:"ended,omitempty"`

	Outdated []string                     `json:"o,omitempty"` // the alert's receivers that lack its latest notice
	Labels   map[string]map[string]string `json:"l,omitempty"` // of the task that was found for each receiver
}

// scanBacklog continues the scan that has waited longest, and notifies the receivers that it finds.
func (n *Notifier) scanBacklog(ctx context.Context, m *state, found []summary, x *snapshot) error {
	found = slices.DeleteFunc(slices.Clone(found), func(s summary) bool {
		if s.backlog == nil || x.freezes(s.Kind, s.about.queue) {
			return true
		}
		alert := m.Summaries[s.Job]
		return len(n.uninformed(alert)) == 0 || len(alert.Scan.dueStates(&s, x.Now)) == 0
	})
	if len(found) == 0 {
		return nil
	}
	s := slices.MinFunc(found, func(a, b summary) int { return m.Summaries[a.Job].Scan.At.Compare(m.Summaries[b.Job].Scan.At) })
	alert := m.Summaries[s.Job]
	alert.Scan.At = x.Now
	for _, state := range alert.Scan.dueStates(&s, x.Now) {
		tasks, err := alert.Scan.next(ctx, n.s.Scheduler, core.TaskFilter{Queue: alert.Queue, Handler: s.backlog.Task.Handler, State: state})
		if err != nil {
			return fmt.Errorf("cannot check the tasks of %s: %w", s.Job, err)
		}
		for _, r := range n.uninformed(alert) {
			if notice := s.noticeFor(r, tasks, x); notice != nil {
				n.enqueue(m, []Notice{*notice})
				alert.Scan.Labels = lazymap.Set(alert.Scan.Labels, r.Name, notice.Labels)
			}
		}
	}
	return nil
}

// taskStates returns the states in which the tasks of a backlog can be. A failing task passes through
// all of them, and can spend most of its time in any one.
func (s *summary) taskStates() []core.TaskState {
	if s.backlog.Kind == health.TasksFailing {
		return []core.TaskState{core.TaskRetrying, core.TaskRunning, core.TaskReady, core.TaskWaiting}
	}
	return []core.TaskState{core.TaskReady, core.TaskWaiting}
}

// noticeFor returns the notice about the first of the tasks that the receiver selects and that has the
// backlog's problem. It returns nil if there is none.
func (s *summary) noticeFor(r *Receiver, tasks []core.JobStatus, x *snapshot) *Notice {
	for i := range tasks {
		task := &tasks[i]
		if !r.matches(subjectOf(&task.Job), task.Labels) || task.Labels[LabelNotify] == off || health.TasksName(task) != s.Job {
			continue
		}
		if notice := s.noticeAbout(task, x); notice != nil {
			notice.routeBy(&task.Job)
			notice.receivers = []string{r.Name}
			return notice
		}
	}
	return nil
}

// noticeAbout returns the backlog's notice with the given task as its example, or nil if that task does
// not have the problem.
func (s *summary) noticeAbout(task *core.JobStatus, x *snapshot) *Notice {
	if s.backlog.Kind != health.TasksFailing {
		return aboutWaitingTask(s.Notice, s.backlog, task, x.Now)
	}

	notice := s.Notice
	if p := x.WithFailingExample(*s.backlog, task); p != nil { // the error of the first example may belong to another team
		notice.Problem = explain.Printable(p.Cause)
		notice.Remedy = p.Remedy.String()
		notice.Output = endOfOutput(explain.LastFailedAttempt(task))
		return &notice
	}

	wait := s.backlog.Backlog // the task may be waiting behind the failing ones
	if wait == nil || !isSelected(wait) {
		return nil
	}
	notice.Remedy = wait.Remedy.String()
	notice.Output = ""
	return aboutWaitingTask(notice, wait, task, x.Now)
}

// aboutWaitingTask returns the notice with the task as its example of the wait, or nil if the task is
// not overdue, as when an urgent task passes the backlog.
func aboutWaitingTask(notice Notice, wait *health.Problem, task *core.JobStatus, now time.Time) *Notice {
	if due := health.DueTime(task); due.IsZero() || now.Sub(due) <= core.OverdueAfter {
		return nil
	}
	notice.Problem = fmt.Sprintf("at least %d due, including %s: %s", wait.Count, task.ID, explain.Brief(wait.Cause))
	return &notice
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

// dueStates returns the states of the backlog's tasks in which the scan is not resting. The jitter of the
// checks must not extend a rest by a whole check.
func (at *backlogScan) dueStates(s *summary, now time.Time) []core.TaskState {
	return slices.DeleteFunc(s.taskStates(), func(state core.TaskState) bool {
		return now.Sub(at.Ended[state]).Abs() < scanRest-checkInterval/2
	})
}

// next returns the next tasks that match the filter. After the last page of a state, it starts the rest.
func (at *backlogScan) next(ctx context.Context, s *core.Scheduler, filter core.TaskFilter) ([]core.JobStatus, error) {
	tasks, cursor, err := s.TaskPage(ctx, core.TaskQuery{TaskFilter: filter, After: at.Cursors[filter.State], Limit: core.MaxBatch, Brief: true})
	delete(at.Cursors, filter.State) // after an error, the pass starts again
	switch {
	case err != nil:
		return nil, err
	case cursor == "":
		at.Ended = lazymap.Set(at.Ended, filter.State, at.At)
	default:
		at.Cursors = lazymap.Set(at.Cursors, filter.State, cursor)
	}
	return tasks, nil
}

// restart begins a new pass for a new notice. The given receivers have only an earlier notice.
func (at *backlogScan) restart(receivers []string) {
	*at = backlogScan{At: at.At, Outdated: slices.Clone(receivers), Labels: at.Labels}
}
