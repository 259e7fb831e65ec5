package core

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// TaskState is the state of a task.
type TaskState uint8

// Task states.
const (
	TaskReady     TaskState = iota + 1 // due, and without a group
	TaskWaiting                        // due, and waiting for its turn in a group
	TaskRunning                        // claimed by a pod
	TaskScheduled                      // waiting for its start time
	TaskRetrying                       // waiting for a retry, or snoozed
	TaskFailed                         // listed by [Scheduler.FailedTasks]
	TaskPaused                         // paused before its first attempt
	TaskFinished                       // ended without a failure, and kept for its retention
)

//nolint:gochecknoglobals // constant table
var taskStateNames = []string{"", "ready", "waiting", "running", "scheduled", "retrying", "failed", "paused", "finished"}

// String returns the state's name.
func (s TaskState) String() string { return format.EnumString("state", taskStateNames, uint8(s)) }

// MarshalText returns the state's name.
func (s TaskState) MarshalText() ([]byte, error) {
	return format.EnumText("state", taskStateNames, uint8(s))
}

// UnmarshalText parses the name of a state.
func (s *TaskState) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(s, "state", taskStateNames, b)
}

// TaskState returns the state by which a [TaskFilter] selects the task at the time now, which should
// come from [Scheduler.Now]. It returns 0 if the job is not a task or has been deleted.
func (s *JobStatus) TaskState(now time.Time) TaskState {
	if !s.IsTask() {
		return 0
	}
	facts := taskindex.Facts{
		Deleted: s.Deleted,
		Paused:  s.Paused != nil,
		Group:   s.Group,
		HasRun:  len(s.Pending) > 0,
		Claimed: slices.ContainsFunc(s.Pending, func(r RunStatus) bool { return r.State >= RunClaimed }),
	}
	switch {
	case facts.HasRun:
		facts.ReadyAt = clock.FromTime(s.Pending[0].At)
	case facts.Paused:
		facts.ReadyAt = cmp.Or(clock.FromTime(s.Paused.Until), clock.MaxInstant)
	case !s.Next.IsZero():
		facts.ReadyAt = clock.FromTime(s.Next)
	case s.Downstream != nil: // a failure counts once it has been delivered
	case len(s.Recent) > 0:
		facts.Failed = step.FailsTask(s.Recent[0].Kind)
	default:
		facts.Failed = s.PodFailure != nil
	}
	return TaskState(facts.State(clock.FromTime(now)))
}

// A TaskFilter selects tasks. Empty fields match all tasks.
type TaskFilter struct {
	Queue   string    `json:"queue,omitempty"`
	Handler string    `json:"handler,omitempty"` // matches only enqueued tasks, and not those of [Scheduler.RunWith]
	State   TaskState `json:"state,omitempty"`

	IDPrefix string `json:"id_prefix,omitempty"` // start of [Task.ID]
	Group    string `json:"group,omitempty"`
}

// Matches reports whether a job is a task that matches all fields except State. It can filter the
// results of [Scheduler.Jobs].
func (f *TaskFilter) Matches(job *Job) bool {
	return job.IsTask() && f.matches(job.internal())
}

// mayMatch reports whether all fields but State can match a task whose definition has not been
// read, and whether access can include that task.
func (f *TaskFilter) mayMatch(task *taskindex.Task, access authz.Access) bool {
	job := task.Job()
	switch {
	case !f.matchesKey(task.Key), f.Group != "" && task.Group != "" && f.Group != task.Group:
		return false
	case task.Queue == "" || task.RunsWithPayload():
		return access.AdmitsID(admintype.RoleViewer, job.ID)
	}
	return (f.Queue == "" || f.Queue == task.Queue) && access.AllowsJob(admintype.RoleViewer, job)
}

// matches reports whether all fields but State match a task.
func (f *TaskFilter) matches(job *jobdef.Job) bool {
	return f.matchesKey(keyspace.JobPrefix+job.ID) &&
		(f.Queue == "" || f.Queue == job.QueueName()) &&
		(f.Group == "" || f.Group == job.Group)
}

// matchesKey reports whether Handler and IDPrefix match the key of a task's record.
func (f *TaskFilter) matchesKey(key string) bool {
	if f.Handler != "" && f.Handler != lane.HandlerOf(key) {
		return false
	}
	_, id, _ := strings.Cut(key, keyspace.TaskMark)
	return strings.HasPrefix(id, f.IDPrefix)
}

// mayLearnKey reports whether access may learn the key of a task whose definition has not been read.
func mayLearnKey(task *taskindex.Task, access authz.Access) bool {
	job := task.Job()
	if task.Queue != "" && !task.RunsWithPayload() && access.AllowsJob(admintype.RoleViewer, job) {
		return true
	}
	return access.Some(admintype.RoleViewer, func(g *authz.Grant) bool { return g.Unlimited() || len(g.Prefixes) > 0 && g.AdmitsID(job.ID) })
}
