package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/taskindex"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// A TaskAction is what [Scheduler.ChangeTasks] does to each task.
type TaskAction uint8

// Task actions.
const (
	CancelTasks TaskAction = iota + 1 // [Scheduler.CancelTask] for the unfinished tasks
	RetryTasks                        // [Scheduler.RetryTask] for the failed tasks, or for the state [TaskRetrying]
	DeleteTasks                       // like CancelTasks, but also for the failed and finished tasks
	EraseTasks                        // like DeleteTasks, but also erases the errors in the incident log
)

//nolint:gochecknoglobals // constant table
var taskActionNames = []string{"", "cancel", "retry", "delete", "erase"}

// String returns the action's name.
func (a TaskAction) String() string { return format.EnumString("action", taskActionNames, uint8(a)) }

func (a TaskAction) deletes() bool { return a == DeleteTasks || a == EraseTasks }

// MarshalText returns the action's name.
func (a TaskAction) MarshalText() ([]byte, error) {
	return format.EnumText("action", taskActionNames, uint8(a))
}

// UnmarshalText parses the name of an action.
func (a *TaskAction) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(a, "action", taskActionNames, b)
}

// A TaskChange applies an action to the tasks that match a filter. At least one field of the filter
// must be set.
type TaskChange struct {
	Action TaskAction `json:"action"`
	TaskFilter

	DryRun bool   `json:"dry_run,omitempty"` // only count the tasks
	After  string `json:"after,omitempty"`   // [TaskChanges.After] of the previous call; empty for the first call
}

// TaskChanges is the result of one call of [Scheduler.ChangeTasks].
type TaskChanges struct {
	Tasks    int      `json:"tasks"`              // tasks that this call has changed, or that a dry run would change
	Scanned  int      `json:"scanned"`            // tasks and jobs that this call has examined
	Examples []string `json:"examples,omitempty"` // job IDs of up to ten of the changed tasks
	After    string   `json:"after"`              // cursor for the next call; empty if the change is complete

	// Errors counts the incidents whose error [EraseTasks] has erased, or would erase. Unattributed counts
	// those that it has kept because neither they nor a task show the queue or group that the filter names.
	Errors       int `json:"errors,omitempty"`
	Unattributed int `json:"unattributed,omitempty"`
}

// Bounds of one call of ChangeTasks.
const (
	changeBatch    = 250
	maxChangeTasks = 4 * changeBatch
	maxExamples    = 10
)

// ChangeTasks cancels, retries or deletes up to about 1,000 tasks. To change all matching tasks,
// repeat the call with the After of its result until that is empty. After an error, the After of the
// result lets the next call try again.
//
// Each task is checked against the filter in the write that changes it. The series of calls leaves
// alone the tasks that were enqueued after its first call, and does not retry a task that has failed
// again since then or whose deadline has passed. Retried tasks with [Task.Ordered] keep their order
// among themselves. Unlike for single tasks, the series adds an audit entry and no incidents.
//
// [EraseTasks] also erases the errors of the matching tasks that no longer exist, whatever the State of
// the filter. It needs an [IncidentRewriter]. A handler that is still running can leave another error,
// so repeat the change when it has returned.
func (s *Scheduler) ChangeTasks(ctx context.Context, change TaskChange) (TaskChanges, error) {
	b := &bulkChange{TaskChange: change, scheduler: s, access: authz.Of(ctx), resume: change.After}
	if err := b.run(ctx); err != nil {
		b.result.After = b.resume
		return b.result, fmt.Errorf("%s tasks: %w", cmp.Or(change.Action.String(), "change"), err)
	}
	return b.result, nil
}

// A bulkChange is the state of one call of ChangeTasks.
type bulkChange struct {
	TaskChange

	scheduler *Scheduler
	access    authz.Access
	began     clock.Micros // time of the first call of the series
	now       clock.Micros
	resume    string // the cursor that repeats this call
	result    TaskChanges
}

func (b *bulkChange) run(ctx context.Context) error {
	if err := b.check(); err != nil {
		return err
	}
	_, env, err := b.scheduler.requests.Env(ctx)
	if err != nil {
		return err
	}
	switch {
	case env.Move.Outgoing():
		return env.Move.MigratedError()
	case env.Move.Incoming(): // the change would miss the tasks that have not arrived
		return ErrMigrating
	}

	b.now = env.Now
	position, err := b.decodeCursor()
	if err != nil {
		return err
	}
	if _, ok := As[IncidentRewriter](b.scheduler.store); b.Action == EraseTasks && !ok {
		return errCannotErase()
	}
	if b.After == "" && !b.DryRun {
		if err := b.audit(ctx); err != nil {
			return err
		}
	}
	b.resume = b.cursorAt(position)
	if b.Action == EraseTasks {
		return b.eraseNext(ctx, position)
	}
	return b.changeNext(ctx, position)
}

func (b *bulkChange) retriesFailed() bool { return b.Action == RetryTasks && b.State != TaskRetrying }

// check validates the change, and checks that the caller has its role.
func (b *bulkChange) check() error {
	ended := b.State == TaskFailed || b.State == TaskFinished
	role := admintype.RoleOperator
	if b.Action.deletes() {
		role = admintype.RoleEditor
	}
	switch {
	case b.Action < CancelTasks || b.Action > EraseTasks:
		return &FieldError{Field: "action", Problem: "the action is missing or unknown", Remedy: "use cancel, retry, delete or erase"}
	case b.State > TaskFinished:
		return errUnknownTaskState()
	case b.TaskFilter == TaskFilter{}:
		return &FieldError{Field: "queue", Problem: "the filter would match all tasks", Remedy: "name a queue, a handler, an ID prefix, a group or a state"}
	case b.retriesFailed() && b.State != 0 && b.State != TaskFailed:
		return &FieldError{Field: "state", Problem: "a " + b.State.String() + " task cannot be retried", Remedy: "use the state failed or retrying"}
	case b.Action == CancelTasks && ended:
		return &FieldError{Field: "state", Problem: "a " + b.State.String() + " task cannot be cancelled", Remedy: "delete the tasks instead"}
	case !b.access.Allows(role):
		return b.access.Deny(role, "these tasks")
	}
	return nil
}

func (b *bulkChange) audit(ctx context.Context) error {
	did := map[TaskAction]string{CancelTasks: "cancelled", RetryTasks: "retried", DeleteTasks: "deleted", EraseTasks: "erased"}[b.Action]
	var filter []string
	if b.Handler != "" {
		filter = append(filter, "handler "+b.Handler)
	}
	if b.IDPrefix != "" {
		filter = append(filter, "ID prefix "+textutil.Head(b.IDPrefix, validate.MaxName))
	}
	if b.Group != "" {
		filter = append(filter, "group "+textutil.Head(b.Group, validate.MaxName))
	}
	if b.State != 0 {
		filter = append(filter, "state "+b.State.String())
	}
	return b.scheduler.audit.Add(ctx, admintype.AuditTasks, textutil.Head(b.Queue, validate.MaxName), did, strings.Join(filter, ", "))
}

// selects reports whether the filter and the action apply to a task in the given state.
func (b *bulkChange) selects(state taskindex.State) bool {
	switch {
	case state == 0 || b.State != 0 && state != taskindex.State(b.State):
		return false
	case b.retriesFailed():
		return state == taskindex.Failed
	case b.Action == CancelTasks:
		return state != taskindex.Failed && state != taskindex.Finished
	}
	return true
}

// errNotSelected makes a request leave its task alone.
var errNotSelected = errors.New("the task does not match")

// event returns the event for a task as it is stored now.
func (b *bulkChange) event(spec *jobdef.Spec, state *step.State) (step.Event, error) {
	enqueuedLater := state.SpecRev > uint64(b.began)
	selected := b.matches(&spec.Job) && b.selects(taskindex.StateOf(state, spec.Group, b.now))
	switch {
	case !selected || enqueuedLater || b.retriedAlready(state):
		return step.Event{}, errNotSelected
	case b.Action == RetryTasks:
		return retryEvent(state), nil
	}
	return step.Event{Type: step.EventDelete, Task: true}, nil
}

// retriedAlready reports whether the series may have retried a task before.
func (b *bulkChange) retriedAlready(state *step.State) bool {
	if b.retriesFailed() {
		return state.Manual/clock.Millisecond >= b.began/clock.Millisecond
	}
	return b.Action == RetryTasks && state.AttemptEndedSince(b.began)
}

// change applies the action to those of the records that match.
func (b *bulkChange) change(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, changeBatch) {
		requests := b.requestsFor(ctx, batch)
		if err := b.scheduler.requests.DoAll(ctx, requests, b.DryRun); err != nil {
			return err
		}
		for _, req := range requests {
			if req.Err != nil && !isLeftAlone(req) {
				return req.Err
			}
			if req.Err == nil {
				b.result.add(req.Id)
			}
		}
	}
	return nil
}

func (b *bulkChange) requestsFor(ctx context.Context, keys []string) []*request.Request {
	full := b.Action != RetryTasks && b.scheduler.lacksRoomForTombstones(ctx)
	requests := make([]*request.Request, len(keys))
	for i, key := range keys {
		requests[i] = newTaskRequest(b.Action.String(), strings.TrimPrefix(key, keyspace.JobPrefix), b.event)
		requests[i].InBulk = true
		requests[i].StoreFull = full
		if b.Action.deletes() {
			requests[i].Makes = step.EventDelete
		}
	}
	return requests
}

// isLeftAlone reports whether a request's error only means that the change does not apply to its task.
func isLeftAlone(req *request.Request) bool {
	return errors.Is(req.Err, errNotSelected) || isRejection(req.Err) || req.Spec != nil && req.Spec.Problem != nil
}

func (c *TaskChanges) add(id string) {
	c.Tasks++
	if len(c.Examples) < maxExamples {
		c.Examples = append(c.Examples, id)
	}
}
