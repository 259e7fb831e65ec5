package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	busyStall       = 5 * time.Minute // the least time for which busy workers may start nothing
	busyStallFactor = 3               // or this multiple of their longest attempt
)

// A Backlog is a set of overdue tasks with the same [TasksName]. It is not a problem by itself.
type Backlog struct {
	Oldest  *core.JobStatus
	Since   time.Time // zero if unknown
	Count   int
	AtLeast bool

	missing Obstacle // set if the pods lack a feature that Oldest does not show
}

// DueTime returns when a task's next attempt is due, or the zero time if it is not waiting for one.
func DueTime(task *core.JobStatus) time.Time {
	switch {
	case len(task.Pending) > 0 && explain.IsWaiting(&task.Pending[0]):
		return task.Pending[0].At
	case len(task.Pending) > 0, task.Next.IsZero():
		return time.Time{}
	}
	return task.Due(task.Next)
}

// oldestReadyTasks returns the ID of the oldest overdue task of each handler that the queues have counted.
func (c *Cluster) oldestReadyTasks() (ids []string) {
	for i := range c.Queues {
		for _, ready := range c.Queues[i].ReadyByHandler {
			if ready.Oldest != "" && c.Now.Sub(ready.Since) > core.OverdueAfter {
				ids = append(ids, ready.Oldest)
			}
		}
	}
	return ids
}

// Backlogs returns the overdue tasks. The survey's sample includes the tasks of groups, whereas the
// queues have full counts and show every handler, however large the backlogs of the others are.
func (c *Cluster) Backlogs() []Backlog {
	byName := map[string]Backlog{}
	for i := range c.Survey.OverdueTasks {
		sample := &c.Survey.OverdueTasks[i]
		byName[TasksName(&sample.Oldest)] = Backlog{Oldest: &sample.Oldest, Since: sample.Since, Count: sample.Count, AtLeast: true}
	}

	for i := range c.Queues {
		c.addCountedBacklogs(byName, &c.Queues[i])
	}

	var list []Backlog
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		list = append(list, byName[name])
	}
	return list
}

// addCountedBacklogs completes the sampled backlogs from the counts of a queue.
func (c *Cluster) addCountedBacklogs(byName map[string]Backlog, q *core.QueueStatus) {
	count := func(example *core.JobStatus, since time.Time, tasks int) {
		if b := byName[TasksName(example)]; tasks >= b.Count {
			byName[TasksName(example)] = Backlog{Oldest: cmp.Or(b.Oldest, example), Since: explain.Earliest(b.Since, since), Count: tasks, AtLeast: q.AtLeast}
		}
	}
	for _, ready := range q.ReadyByHandler {
		if oldest := c.tasks[ready.Oldest]; oldest != nil {
			count(oldest, ready.Since, ready.Tasks)
		}
	}
	if c.Now.Sub(q.OldestReady) <= core.OverdueAfter {
		return
	}

	for _, u := range unservedIn(q) {
		placeholder := &core.JobStatus{Queue: q.Name, Handler: u.Handler} // the tasks may be deep in the lanes of groups
		name := TasksName(placeholder)
		example := cmp.Or(byName[name].Oldest, placeholder)
		if u.Feature == "" || UnservedJob(c.Pods, &example.Job, c.Now).Exists() {
			count(placeholder, time.Time{}, u.Tasks)
			continue
		}
		byName[name] = Backlog{Oldest: placeholder, Count: u.Tasks, AtLeast: q.AtLeast, missing: missingFeature(q.Name, u.Handler, u.Feature)}
	}
}

// backlogProblem returns nil for a backlog that is being worked off.
func (c *Cluster) backlogProblem(b *Backlog) *Problem {
	task := b.Oldest
	p := &Problem{Subject: TasksName(task), Severity: Severe, Since: b.Since, Task: task, Count: b.Count, AtLeast: b.AtLeast}
	queue := c.queue(queueOf(&task.Job))
	missing := b.missing
	if !missing.Exists() {
		missing = UnservedJob(c.Pods, &task.Job, c.Now)
	}
	if missing.Cause == missingHandler(queue.Name, task.Handler).Cause {
		missing = missingTaskHandler(queue.Name, task.Handler)
	}

	switch {
	case task.Problem != "":
		p.Kind, p.Cause = TasksUnreadable, task.Problem
		p.Remedy = Advise("upgrade the machines that report it, or ", deleteTask(task.ID))
	case c.Now.Sub(p.Since) <= core.OverdueAfter, task.AwaitsMigration:
		return nil
	case missing.Exists():
		p.Kind = TasksUnserved
		p.Cause = missing.Cause
		p.Remedy = missing.Remedy
	case p.Since.IsZero():
		return nil
	default:
		return c.judgeWait(p, queue)
	}
	return p
}

// oldTasks reports the tasks that are about to lose their order. No hold or limit excuses that wait. The
// problems have subjects of their own, so that they are notified beside the cause of the wait.
func (c *Cluster) oldTasks() (found []Problem) {
	for i := range c.Survey.OldTasks {
		old := &c.Survey.OldTasks[i]
		found = append(found, Problem{
			Kind: TasksOld, Subject: "old " + TasksName(&old.Oldest), Severity: Severe,
			Since: old.Since, Task: &old.Oldest, Count: old.Count, AtLeast: true,
			Cause:  "tasks have been due for over 40 days, and after 48 days later tasks can pass them, even in an ordered group",
			Remedy: Advise("let these tasks finish or cancel them; see what they wait for ", withWhy(old.Oldest.ID)),
		})
	}
	return found
}

func (c *Cluster) queue(name string) *core.QueueStatus {
	if i := slices.IndexFunc(c.Queues, func(q core.QueueStatus) bool { return q.Name == name }); i >= 0 {
		return &c.Queues[i]
	}
	return &core.QueueStatus{Name: name}
}

// judgeWait completes the problem of tasks that wait although pods can run them, or returns nil.
func (c *Cluster) judgeWait(p *Problem, q *core.QueueStatus) *Problem {
	job := &p.Task.Job
	waited := c.timeSince(p.Since, job)
	lastStart, stallLimit := c.progress(job, q)
	p.Remedy = Advise("start more pods for the queue ", q.Name, ", or raise their --concurrency or --queue-limits")
	if q.Throttled {
		p.Remedy = Advise("raise the queue's rate of ", q.Rate, " ", withQueueRate(q.Name))
	}

	switch idle := c.timeSince(explain.Later(lastStart, p.Since), job); {
	case idle > stallLimit:
		p.Kind = TasksStalled
		p.Cause = fmt.Sprintf("the pods with the handler %s have started no task of the queue %s for %v", job.Handler, q.Name, explain.Round(idle))
		p.Remedy = Advise(p.Remedy, "; if ", taskList("running", ""), " shows tasks that hang, restart their pods; if workers are free, check the pods' logs")
	case q.MaxWait > 0 && waited > q.MaxWait:
		p.Kind = TasksLate
		p.Cause = fmt.Sprintf("tasks of the queue %s have waited for %v, but its limit is %s", q.Name, explain.Round(waited), timetext.Short(q.MaxWait))
	case waited > LongWait && keepsGrowing(q):
		p.Kind = TasksGrowing
		p.Cause = fmt.Sprintf("tasks arrive faster than they start, so the queue %s has grown from %d to %d due tasks", q.Name, q.Trend[0], q.Ready+q.Waiting)
	default:
		return nil
	}
	if o := c.missingWorker(job); o.Cause != "" {
		p.Cause, p.Remedy = o.Cause, o.Remedy
	}
	return p
}

// progress returns when the pods that can run a task last started any task of its queue, and for how
// long they may start none. Long attempts look like hung ones, so busy pods get more time.
func (c *Cluster) progress(task *core.Job, q *core.QueueStatus) (lastStart time.Time, limit time.Duration) {
	able := map[string]bool{}
	busy, reported := false, false
	for _, p := range AblePods(c.Pods, task, c.Now) {
		able[p.Session] = true
		busy = busy || p.Running > 0
		if c.Now.Sub(p.Started) <= Silence { // its heartbeat may not show its first tasks yet
			lastStart = c.Now
		}
	}

	limit = max(busyStall, q.MaxWait)
	for i := range c.Survey.Activity {
		a := &c.Survey.Activity[i]
		reported = reported || a.Tasks && a.Queue == q.Name
		if !a.Tasks || !able[a.Session] {
			continue
		}
		limit = max(limit, busyStallFactor*a.Longest)
		if a.Queue == q.Name {
			lastStart = explain.Later(lastStart, a.Started)
		}
	}
	if !reported && q.Out > 0 { // only the rate shows that tasks start
		lastStart = c.Now
	}
	if c.timeSince(c.Now.Add(-Silence), task) < Silence { // a hold has only just ended
		lastStart = c.Now
	}
	if !busy {
		limit = LongWait
	}
	// A queue's rate excuses the wait until NextStart. That time is unknown once the previous start has
	// left the rate's window, so the limit also includes one interval between two starts.
	if !q.Rate.IsZero() {
		lastStart = explain.Later(lastStart, q.NextStart)
		limit += q.Rate.Per / time.Duration(q.Rate.Starts)
	}
	return lastStart, limit
}

// keepsGrowing reports whether each count of the queue's backlog was larger than the one before, and
// the latest growth has not been worked off.
func keepsGrowing(q *core.QueueStatus) bool {
	if len(q.Trend) < 2 {
		return false
	}
	for i, count := range q.Trend[1:] {
		if count <= q.Trend[i]+q.Margin {
			return false
		}
	}
	return q.Ready+q.Waiting > q.Trend[len(q.Trend)-2]
}
