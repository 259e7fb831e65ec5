package core

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A Task is a request to call a handler once, now or at a given time. Pass it to
// [Scheduler.Enqueue] or [Kind.Enqueue]. Only Handler is required.
//
// By default, a task runs at least once. A failed attempt is retried. An attempt that is
// interrupted by a shutdown or a crash is repeated on another pod. Without a Deadline, a task
// never expires while it waits, however long the pods are down.
//
// A task is stored as a one-off job whose ID is given by [TaskID]. Methods that take a job ID, such
// as [Scheduler.Job], therefore accept tasks too. The exceptions are [Scheduler.RunNow],
// [Scheduler.Backfill] and [Scheduler.Skip], which would make the task run twice or never.
type Task struct {
	// ID makes Enqueue idempotent. While a task with the same Handler and ID is stored, Enqueue
	// does not store another one. A finished task stays stored for its Retention. If ID is empty,
	// Enqueue generates a unique ID. Handler and ID together are limited to 199 bytes.
	ID string `json:"id,omitempty"`

	// UniqueWhileUnfinished makes the ID deduplicate only while the stored task waits, runs or is being
	// retried. Enqueue replaces a task that has succeeded or failed. It needs an ID.
	UniqueWhileUnfinished bool `json:"unique_while_unfinished,omitempty"`

	Handler string    `json:"handler"`
	Payload Payload   `json:"payload,omitzero"`
	At      time.Time `json:"at,omitzero"` // earliest start; a zero or past time means now

	// Retry is the retry policy. Unlike in a Job, a Max of 0 means [DefaultTaskRetries]. To disable
	// retries, use [NoTaskRetries]. In JSON, an explicit 0 disables them too.
	Retry Retry `json:"retry,omitzero"`

	// AtMostOnce disables retries and the repetition of an interrupted attempt.
	AtMostOnce bool `json:"at_most_once,omitempty"`

	// Retention is how long the task is kept after it has finished (see [jobtype.Job.Retention]). The
	// default is 24 hours if ID is set, and one hour otherwise. The minimum is one minute.
	Retention time.Duration `json:"retention,omitempty"`

	// These fields have the same meaning as in a [Job].
	Timeout    time.Duration     `json:"timeout,omitempty"`
	Priority   int               `json:"priority,omitempty"`
	Queue      string            `json:"queue,omitempty"`
	Group      string            `json:"group,omitempty"`
	GroupLimit int               `json:"group_limit,omitempty"`
	GroupRate  Rate              `json:"group_rate,omitzero"`
	Labels     map[string]string `json:"labels,omitempty"`

	// OnFailure lists the jobs to run once the task has failed permanently, through an error, a
	// timeout, its Deadline or the loss of its pod. Each job runs once for each failure, even after a
	// crash. The job must exist, and usually has the schedule [Manual]. Its [Run.After] has the job ID of the
	// task, for which [Scheduler.Job] returns the payload and the outcome. A task with UniqueWhileUnfinished or
	// Debounce can have OnFailure only if it has no payload, because the next Enqueue would replace that.
	OnFailure []string `json:"on_failure,omitempty"`

	// Ordered makes the later tasks with the same Group, Queue and Priority wait until this task has
	// an outcome, even while it waits for a retry. It needs a Group, whose limit is then 1.
	//
	// If one Enqueue returns before another begins, and neither sets a future At, their tasks run in
	// that order, even if the clients' clocks differ. The same holds for tasks with the same At. Each
	// ordered task costs one or two more round trips, also in EnqueueAll.
	Ordered bool `json:"ordered,omitempty"`

	// Discard removes the payload and the outcome as soon as the task has succeeded. Only a small
	// marker stays for the Retention, so that the ID still deduplicates. Without an ID, the default
	// Retention is then one minute. A task that fails is kept as usual.
	Discard bool `json:"discard,omitempty"`

	// Debounce makes Enqueue replace the stored task with the same ID, and start it after this delay.
	// If that task has started or finished, it runs once more. An attempt with the latest payload
	// therefore always follows the call. Debounce needs an ID. The task never starts before At.
	Debounce time.Duration `json:"debounce,omitempty"`

	// MaxDelay limits how long a series of debounced calls can postpone the task, counted from the
	// first of them. The default is ten times Debounce.
	MaxDelay time.Duration `json:"max_delay,omitempty"`

	// Deadline is the time from which no attempt starts, and at which a running attempt is cancelled
	// with [ErrTimeout]. A task that is still waiting then fails with the outcome [TimedOut].
	Deadline time.Time `json:"deadline,omitzero"`
}

// Values for [jobtype.Retry.Max] in a [Task]. A [Job] has no retries unless its Max is positive.
const (
	NoTaskRetries      = -1 // the first failure is final
	DefaultTaskRetries = 20 // selected by a Max of 0; they last about 12 hours with the default delays
)

// Defaults of a Task.
const (
	taskRetention      = time.Hour
	markerRetention    = time.Minute // covers the resends of an Enqueue
	namedTaskRetention = 24 * time.Hour
	maxDelayFactor     = 10
)

// TaskID returns the job ID of the task with the given [Task.Handler] and [Task.ID].
func TaskID(handler, id string) string { return keyspace.TaskID(handler, id) }

// Job returns the one-off job that [Scheduler.Enqueue] would store for the task, with the task's
// defaults filled in. It does not validate the task. Enqueue also generates a missing ID, applies
// Debounce, and moves a zero or past start time to the present.
func (t Task) Job() Job { return publicJob(t.definition()) }

// Validate applies the checks of [Scheduler.Enqueue] that need no store. It returns one
// [*FieldError] for each problem, combined with [errors.Join].
func (t Task) Validate() error {
	_, err := t.validDefinition(new(keyspace.TaskIDs), 0)
	return err
}

// definition is the only conversion from a task to a job.
func (t *Task) definition() *jobdef.Job {
	j := &jobdef.Job{
		ID:         TaskID(t.Handler, t.ID),
		Handler:    t.Handler,
		Payload:    t.Payload,
		Schedule:   Schedule(taskSchedule(t.At)),
		Misfire:    Misfire{After: validate.MaxDuration},
		Recover:    RecoverRerun,
		Retry:      t.Retry,
		Retention:  t.retention(),
		Timeout:    t.Timeout,
		Priority:   t.Priority,
		Queue:      t.Queue,
		Labels:     t.Labels,
		Group:      t.Group,
		GroupLimit: t.GroupLimit,
		GroupRate:  t.GroupRate,
		OnFailure:  t.OnFailure,
		Ordered:    t.Ordered,
		Discard:    t.Discard,
		Deadline:   t.Deadline.UTC(),
	}
	switch {
	case t.AtMostOnce:
		j.Recover = RecoverAuto
		j.Retry = Retry{}
	case t.Retry.Max < 0:
		j.Retry.Max = 0
	case t.Retry.Max == 0:
		j.Retry.Max = DefaultTaskRetries
	}
	return j
}

// fillFrom gives each unset option of the task its default.
func (t *Task) fillFrom(defaults *Task) {
	if !t.AtMostOnce {
		t.Retry.Max = cmp.Or(t.Retry.Max, defaults.Retry.Max)
		t.Retry.Delay = cmp.Or(t.Retry.Delay, defaults.Retry.Delay)
		t.Retry.Cap = cmp.Or(t.Retry.Cap, defaults.Retry.Cap)
		t.Retry.Jitter = cmp.Or(t.Retry.Jitter, defaults.Retry.Jitter)
	}
	t.AtMostOnce = cmp.Or(t.AtMostOnce, defaults.AtMostOnce)
	t.Retention = cmp.Or(t.Retention, defaults.Retention)
	t.Timeout = cmp.Or(t.Timeout, defaults.Timeout)
	t.Priority = cmp.Or(t.Priority, defaults.Priority)
	t.Queue = cmp.Or(t.Queue, defaults.Queue)
	t.Group = cmp.Or(t.Group, defaults.Group)
	t.GroupLimit = cmp.Or(t.GroupLimit, defaults.GroupLimit)
	t.GroupRate = cmp.Or(t.GroupRate, defaults.GroupRate)
	t.Ordered = cmp.Or(t.Ordered, defaults.Ordered)
	t.Discard = cmp.Or(t.Discard, defaults.Discard)
	t.Debounce = cmp.Or(t.Debounce, defaults.Debounce)
	t.MaxDelay = cmp.Or(t.MaxDelay, defaults.MaxDelay)
	t.UniqueWhileUnfinished = cmp.Or(t.UniqueWhileUnfinished, defaults.UniqueWhileUnfinished)
	if t.OnFailure == nil {
		t.OnFailure = defaults.OnFailure
	}
	if t.At.IsZero() {
		t.At = defaults.At
	}
	if t.Deadline.IsZero() {
		t.Deadline = defaults.Deadline
	}
	if len(defaults.Labels) > 0 {
		labels := maps.Clone(defaults.Labels)
		maps.Copy(labels, t.Labels)
		t.Labels = labels
	}
}

func (t *Task) retention() time.Duration {
	switch {
	case t.Retention != 0:
		return t.Retention
	case t.ID != "":
		return namedTaskRetention
	case t.Discard:
		return markerRetention
	}
	return taskRetention
}

// validDefinition returns the validated definition under which the task is stored.
func (t *Task) validDefinition(ids *keyspace.TaskIDs, now clock.Micros) (*jobdef.Job, error) {
	j := t.definition()
	if t.ID == "" {
		j.ID += ids.Next(keyspace.JobPrefix+j.ID, now)
	}

	var c validate.Errors
	switch {
	case t.AtMostOnce && t.Retry.Max > 0:
		c.Field("at_most_once", "a task that runs at most once cannot have retries", "remove at_most_once or retry.max")
	case !t.AtMostOnce && t.Retry.Max < NoTaskRetries:
		c.Field("retry.max", fmt.Sprintf("%d is out of range", t.Retry.Max), "use -1 for no retries, or 1 to 1000")
	}
	if t.UniqueWhileUnfinished && t.ID == "" {
		c.Field("unique_while_unfinished", "the task has no ID that could be unique", "set id as well")
	}
	t.checkDebounce(&c)
	t.checkOnFailure(&c)
	c.Add(checkStartBeforeDeadline(t.At, t.Deadline))

	if t.Handler == "" {
		c.Field("handler", "the name is empty", "name the handler that runs the task")
		return nil, errors.Join(c...)
	}
	if t.ID != "" && len(j.ID) > validate.MaxID {
		c.Field("id", fmt.Sprintf("the handler name and the ID have %d bytes together", len(j.ID)-len(keyspace.TaskMark)),
			fmt.Sprintf("use at most %d", validate.MaxID-len(keyspace.TaskMark)))
		return nil, errors.Join(c...)
	}
	c.Add(j.Validate())
	return j, errors.Join(c...)
}

// checkStartBeforeDeadline rejects a start time at which the task could never run.
func checkStartBeforeDeadline(at, deadline time.Time) error {
	if deadline.IsZero() || at.Before(deadline.Truncate(time.Millisecond)) {
		return nil
	}
	return &FieldError{
		Field:   "at",
		Problem: "the start time is not before the deadline, " + deadline.UTC().Format(clock.TimeLayout),
		Remedy:  "use an earlier start time, or a task with a later deadline",
	}
}

// taskSchedule returns the schedule of a task that must not start before at. The state transition
// moves a past time to the present.
func taskSchedule(at time.Time) schedule.Schedule {
	if at.Unix() < 1 {
		at = time.Unix(1, 0)
	}
	return schedule.At(at)
}
