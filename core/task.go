package core

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A Task is a request to call a handler once, now or at a given time. Pass it to
// [Scheduler.Enqueue] or [Kind.Enqueue]. Only Handler is required.
//
// By default, a task runs at least once. A failed attempt is retried. An attempt that is
// interrupted by a shutdown or a crash is repeated on another pod. A task never expires while it
// waits, however long the pods are down.
//
// A task is stored as a one-off job whose ID is given by [TaskID]. Methods that take a job ID, such
// as [Scheduler.Job], therefore accept tasks too.
type Task struct {
	// ID makes Enqueue idempotent. While a task with the same Handler and ID is stored, Enqueue
	// does not store another one. A finished task stays stored for its Retention. If ID is empty,
	// Enqueue generates a unique ID. Handler and ID together are limited to 199 bytes.
	ID string `json:"id,omitempty"`

	Handler string    `json:"handler"`
	Payload Payload   `json:"payload,omitzero"`
	At      time.Time `json:"at,omitzero"` // earliest start; a zero or past time means now

	// Retry is the retry policy. Unlike in a Job, a Max of 0 means 20 retries, which last about 12
	// hours with the default delays. A Max of -1 means no retries.
	Retry Retry `json:"retry,omitzero"`

	// AtMostOnce disables retries and the repetition of an interrupted attempt.
	AtMostOnce bool `json:"at_most_once,omitempty"`

	// Retention is how long the task is kept after it has finished (see [Job.Retention]). The
	// default is 24 hours if ID is set, and one hour otherwise.
	Retention time.Duration `json:"retention,omitempty"`

	// These fields have the same meaning as in a [Job].
	Timeout    time.Duration     `json:"timeout,omitempty"`
	Priority   int               `json:"priority,omitempty"`
	Queue      string            `json:"queue,omitempty"`
	Group      string            `json:"group,omitempty"`
	GroupLimit int               `json:"group_limit,omitempty"`
	GroupRate  Rate              `json:"group_rate,omitzero"`
	Labels     map[string]string `json:"labels,omitempty"`
}

// Defaults of a Task.
const (
	taskRetries        = 20
	taskRetention      = time.Hour
	namedTaskRetention = 24 * time.Hour
)

// taskMark ends the first part of a task's job ID. No other job ID contains it. All tasks with the
// same first part are adjacent in the store, so a listing can skip them in one step.
const taskMark = "~"

// maxTaskID is the maximum length of a task's job ID. It leaves room for the suffix that RunWith
// adds to the longest job ID.
const maxTaskID = maxID + 32

// TaskID returns the job ID of the task with the given [Task.Handler] and [Task.ID].
func TaskID(handler, id string) string { return handler + taskMark + id }

// IsTask reports whether the job was created by [Scheduler.Enqueue] or [Scheduler.RunWith].
func (j *Job) IsTask() bool {
	if strings.Contains(j.ID, taskMark) {
		return true
	}
	of := j.Labels[LabelRunOf] // the IDs that version 0.2.0 generates have no taskMark
	return of != "" && strings.HasPrefix(j.ID, of+runOfInfix)
}

// enqueued reports whether the job was created by [Scheduler.Enqueue].
func (j *Job) enqueued() bool { return strings.Contains(j.ID, taskMark) && j.Labels[LabelRunOf] == "" }

// job returns the validated definition under which the task is stored.
func (t *Task) job(now micros) (*Job, error) {
	j := &Job{
		ID: TaskID(t.Handler, t.ID), Handler: t.Handler, Payload: t.Payload, Schedule: taskSchedule(t.At),
		Misfire: Misfire{After: maxDuration}, Recover: RecoverRerun, Retry: t.Retry, Retention: t.Retention,
		Timeout: t.Timeout, Priority: t.Priority, Queue: t.Queue, Labels: t.Labels,
		Group: t.Group, GroupLimit: t.GroupLimit, GroupRate: t.GroupRate,
	}
	retention := namedTaskRetention
	if t.ID == "" {
		j.ID, retention = TaskID(t.Handler, newTaskID(now)), taskRetention
	}
	if j.Retention == 0 {
		j.Retention = retention
	}
	var c validator
	switch {
	case t.AtMostOnce && t.Retry.Max > 0:
		c.field("at_most_once", "a task that runs at most once cannot have retries", "remove at_most_once or retry.max")
	case t.AtMostOnce:
		j.Recover, j.Retry = RecoverAbandon, Retry{}
	case t.Retry.Max < -1:
		c.field("retry.max", fmt.Sprintf("%d is out of range", t.Retry.Max), "use -1 for no retries, 0 for the default, or 1 to 1000")
		j.Retry.Max = 0
	case t.Retry.Max == -1:
		j.Retry.Max = 0
	case t.Retry.Max == 0:
		j.Retry.Max = taskRetries
	}
	if t.Handler == "" {
		c.field("handler", "the name is empty", "name the handler that runs the task")
		return nil, errors.Join(c...)
	}
	if t.ID != "" && len(j.ID) > maxID {
		c.field("id", fmt.Sprintf("the handler name and the ID have %d bytes together", len(j.ID)-len(taskMark)), fmt.Sprintf("use at most %d", maxID-len(taskMark)))
		return nil, errors.Join(c...)
	}
	c.add(j.Validate())
	return j, errors.Join(c...)
}

// taskSchedule returns the schedule of a task that must not start before at. The state transition
// moves a past time to the present.
func taskSchedule(at time.Time) Schedule {
	if at.Unix() < 1 {
		at = time.Unix(1, 0)
	}
	return At(at)
}

//nolint:gochecknoglobals // constant encoding
var taskIDEncoding = base32.NewEncoding("0123456789abcdefghijklmnopqrstuv").WithPadding(base32.NoPadding)

// newTaskID returns a unique ID of 24 characters. Newer IDs sort first, so the first page of a
// listing holds the newest tasks.
func newTaskID(now micros) string {
	var b [15]byte
	binary.BigEndian.PutUint64(b[:], ^uint64(now)<<8) //nolint:gosec // 56 bits of time
	_, _ = rand.Read(b[7:])                           // never fails
	return taskIDEncoding.EncodeToString(b[:])
}

type plainTask Task

type taskJSON struct {
	plainTask
	Timeout   durationText `json:"timeout,omitempty"`
	Retention durationText `json:"retention,omitempty"`
}

// MarshalJSON encodes the task with durations as strings such as "1m30s".
func (t Task) MarshalJSON() ([]byte, error) {
	return json.Marshal(taskJSON{plainTask(t), durationText(t.Timeout), durationText(t.Retention)})
}

// UnmarshalJSON decodes the format written by MarshalJSON. It does not validate the task.
func (t *Task) UnmarshalJSON(b []byte) error {
	var v taskJSON
	if err := json.Unmarshal(b, &v); err != nil {
		return err //nolint:wrapcheck // the caller adds the context
	}
	*t = Task(v.plainTask)
	t.Timeout, t.Retention = time.Duration(v.Timeout), time.Duration(v.Retention)
	return nil
}
