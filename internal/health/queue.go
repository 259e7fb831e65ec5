package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A QueueReport is a queue's status with the conclusions that the API and "belfry queues" show.
type QueueReport struct {
	core.QueueStatus

	Drain    int64          `json:"drain_ms,omitempty"` // estimated time until the backlog ends; 0 if it is not shrinking
	Problems []QueueProblem `json:"problems"`
}

// QueueReports returns a report for each queue.
func QueueReports(queues []core.QueueStatus) []QueueReport {
	reports := make([]QueueReport, len(queues))
	for i := range queues {
		q := &queues[i]
		reports[i] = QueueReport{QueueStatus: *q, Problems: queueProblems(q)}
		if drain, ok := q.DrainTime(); ok {
			reports[i].Drain = drain.Milliseconds()
		}
	}
	return reports
}

// A QueueProblem is a reason why the due tasks of a queue cannot start.
type QueueProblem struct {
	Handler string `json:"handler,omitempty"` // set if only the tasks of this handler are affected
	Tasks   int    `json:"tasks"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}

// queueProblems returns the reasons why no pod can start some due tasks of the queue.
func queueProblems(q *core.QueueStatus) []QueueProblem {
	problems := []QueueProblem{}
	if due := q.Ready + q.Waiting; q.Pods == 0 && due > 0 {
		missing := missingQueue(q.Name)
		return append(problems, QueueProblem{Tasks: due, Problem: missing.Cause, Remedy: missing.Remedy})
	}
	for _, u := range q.Unserved {
		missing := missingTaskHandler(q.Name, u.Handler)
		if u.Feature != "" {
			missing = missingFeature(q.Name, u.Handler, u.Feature)
		}
		problems = append(problems, QueueProblem{Handler: u.Handler, Tasks: u.Tasks, Problem: missing.Cause, Remedy: missing.Remedy})
	}
	return problems
}

func missingTaskHandler(queue, handler string) Obstacle {
	missing := missingHandler(queue, handler)
	missing.Remedy += " (after a rename, register the old name too), or cancel the tasks with belfry task cancel " + taskFlags(queue, handler)
	return missing
}

// taskFlags returns the flags that select the tasks of one handler in one queue.
func taskFlags(queue, handler string) string {
	return "--queue " + explain.ShellQuote(queue) + " --handler " + explain.ShellQuote(handler)
}

// StalledTasks are due tasks of one queue that cannot start for the same reason.
type StalledTasks struct {
	Health

	Queue   string
	Count   int
	Counted bool   // Count comes from the queue's status; otherwise it is a lower bound
	Oldest  string // job ID; empty if the survey did not reach these tasks
}

// StalledTasks combines a survey's overdue tasks with the status of the queues. The survey has the
// examples and the detailed causes, but it reads only a sample. The queues have the full counts, and
// also show the tasks without a handler that are hidden behind a backlog.
func (x *Judge) StalledTasks(overdue []core.OverdueTasks, queues []core.QueueStatus) []StalledTasks {
	var list []StalledTasks
	for i := range overdue {
		oldest := &overdue[i].Oldest
		s := StalledTasks{Health: x.StalledTask(oldest), Queue: cmp.Or(oldest.Queue, core.DefaultQueue), Count: overdue[i].Count, Oldest: oldest.ID}
		if same := findStalled(list, func(t *StalledTasks) bool { return t.Queue == s.Queue && t.Problem == s.Problem }); same != nil {
			same.Count += s.Count
		} else {
			list = append(list, s)
		}
	}
	for i := range queues {
		list = x.addQueueCounts(list, &queues[i])
	}
	return list
}

func (x *Judge) addQueueCounts(list []StalledTasks, q *core.QueueStatus) []StalledTasks {
	backlog := q.Runnable
	for _, p := range queueProblems(q) {
		backlog -= p.Tasks
		s := findStalled(list, func(s *StalledTasks) bool {
			return s.Queue == q.Name && s.State == StateUnserved && (p.Handler == "" || s.Problem == p.Problem)
		})
		if s == nil {
			if !q.OldestReady.IsZero() && x.Now.Sub(q.OldestReady) <= overdueAfter {
				continue // a pod may be about to start
			}
			list = append(list, StalledTasks{Health: Health{State: StateUnserved, Problem: p.Problem}, Queue: q.Name})
			s = &list[len(list)-1]
		}
		if s.Problem == p.Problem {
			s.Remedy = p.Remedy
		}
		s.raiseCount(q, p.Tasks)
	}
	if s := findStalled(list, func(s *StalledTasks) bool { return s.Queue == q.Name && s.State == StateOverdue }); s != nil {
		s.raiseCount(q, backlog)
	}
	return list
}

// raiseCount replaces the survey's lower bound with a count from the queue's status.
func (s *StalledTasks) raiseCount(q *core.QueueStatus, count int) {
	if count >= s.Count {
		s.Count, s.Counted = count, !q.AtLeast
	}
}

func findStalled(list []StalledTasks, matches func(*StalledTasks) bool) *StalledTasks {
	if i := slices.IndexFunc(list, func(s StalledTasks) bool { return matches(&s) }); i >= 0 {
		return &list[i]
	}
	return nil
}

// FailedTasks completes a count of failed tasks that has stopped at limit, using the status of the queues.
// If counted is false, the result is a lower bound.
func FailedTasks(count, limit int, queues []core.QueueStatus) (n int, counted bool) {
	if count < limit {
		return count, true
	}
	counted = true
	for i := range queues {
		n += queues[i].Failed
		counted = counted && !queues[i].AtLeast
	}
	return max(n, count), counted && n >= count
}

// StalledTask returns the health of a task that is due and that no pod has claimed. The state is
// [StateUnreadable], [StateUnserved] or [StateOverdue].
func (x *Judge) StalledTask(j *core.JobStatus) Health {
	if j.Problem != "" {
		return x.Health(j)
	}
	l := Health{
		State: StateOverdue, Problem: "a suitable pod is running, but no pod has claimed the tasks",
		Remedy: "check whether the pods have free workers (belfry pods); add pods or raise --concurrency, and check --queue-limits and --reserved-workers",
	}
	if j.Ordered {
		l.Remedy += "; pods of version 0.3.0 must be upgraded to run ordered tasks"
	}
	if len(j.Pending) > 0 {
		l.Since = j.Pending[0].At
	} else if !j.Next.IsZero() {
		l.Since = j.Due(j.Next)
	}
	if missing := UnservedJob(x.Pods, &j.Job, x.Now).String(); missing != "" {
		l.State = StateUnserved
		l.Problem, l.Remedy, _ = strings.Cut(missing, "; ")
	}
	return l
}
