package web

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/termtext"
)

// A taskList is a page of tasks. Only the last page has an empty cursor. Any page may be short.
type taskList struct {
	Tasks []taskRow `json:"tasks"`
	After string    `json:"after"`
}

// A taskRow summarizes a task for a list.
type taskRow struct {
	jobRow

	TaskState core.TaskState `json:"task_state,omitempty"`

	State    string    `json:"state,omitempty"` // see releasedTaskState
	Group    string    `json:"group,omitempty"`
	Start    time.Time `json:"start,omitzero"` // when the current attempt is due, or when it was claimed
	Deadline time.Time `json:"deadline,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`     // when the task's latest run ended
	Attempts int       `json:"attempts,omitempty"` // attempts that have started
	Error    string    `json:"error,omitempty"`    // error of the latest unsuccessful attempt; not set in a list without a state or a prefix

	PayloadPreview string `json:"payload_preview,omitempty"` // at most maxPayloadPreview bytes, as text
	PayloadBytes   int    `json:"payload_bytes,omitempty"`

	ErrorSpans []termtext.Span `json:"error_spans,omitempty"` // Error as a terminal would show it
}

// maxPayloadPreview bounds the size of a page of tasks with large payloads.
const maxPayloadPreview = 512

func (l *taskList) add(x *snapshot, j *core.JobStatus) {
	state := (&health.Judge{Now: x.clock(), Pods: x.Pods}).Health(j)
	payload := j.Payload.Bytes()
	row := taskRow{
		jobRow: rowOf(j, &state), TaskState: j.TaskState(x.clock()), State: releasedTaskState(j),
		Group: j.Group, Start: j.Next, Deadline: j.Deadline,
		PayloadPreview: strings.ToValidUTF8(string(payload[:min(len(payload), maxPayloadPreview)]), "\uFFFD"), PayloadBytes: len(payload),
	}
	if len(j.Recent) > 0 {
		o := &j.Recent[0]
		row.Ended, row.Attempts, row.Error = o.Ended, o.Attempt, o.Error
		if o.Started.IsZero() && o.Kind == core.TimedOut { // the deadline has passed before this attempt
			row.Attempts = max(0, o.Attempt-1)
		}
	}
	if len(j.Pending) > 0 {
		row.describeRun(&j.Pending[0])
	}
	row.ErrorSpans = termtext.Spans(row.Error)
	l.Tasks = append(l.Tasks, row)
}

// releasedTaskState returns the value of the field "state", which is older than [core.TaskState].
// It does not depend on whether the task is due.
func releasedTaskState(j *core.JobStatus) string {
	state := j.TaskState(time.Time{}) // no task is due at this time
	if state == core.TaskRetrying && j.Pending[0].Attempt <= 1 {
		return "queued"
	}
	return cmp.Or(explain.TaskDetail(j), state.String())
}

// describeRun sets the fields of a task that is running or waits for an attempt.
func (row *taskRow) describeRun(r *core.RunStatus) {
	row.Start, row.Attempts = r.Claimed, r.Attempt
	if explain.IsWaiting(r) {
		row.Start, row.Attempts = orTime(r.At, r.Fire), max(0, r.Attempt-1)
	}
	if n := len(r.Attempts); n > 0 {
		row.Error = r.Attempts[n-1].Error
	}
}

// tasks serves one page of tasks. It reads them from the store, because the snapshot holds no tasks.
func (q *request) tasks() (any, error) {
	limit, err := q.limit(100, 1000)
	if err != nil {
		return nil, err
	}
	query := core.TaskQuery{Prefix: q.query.Get("prefix"), After: q.query.Get("after"), Limit: limit}
	if query.TaskFilter, err = q.taskFilter(); err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	query.Brief = explain.NeedsTaskScan(&query.TaskFilter) && query.Prefix == ""
	tasks, next, err := q.api.s.TaskPage(q.Context(), query)
	return pageOfTasks(x, tasks, next), err
}

func (q *request) taskFilter() (core.TaskFilter, error) {
	f := core.TaskFilter{Queue: q.query.Get("queue"), Handler: q.query.Get("handler"), IDPrefix: q.query.Get("id_prefix"), Group: q.query.Get("group")}
	state := q.query.Get("state")
	if state == "" {
		return f, nil
	}
	err := f.State.UnmarshalText([]byte(state))
	return f, err
}

// failedTasks serves one page of failed tasks.
func (q *request) failedTasks() (any, error) {
	limit, err := q.limit(100, 1000)
	if err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	tasks, next, err := q.api.s.TaskPage(q.Context(), core.TaskQuery{State: core.TaskFailed, After: q.query.Get("after"), Limit: limit})
	return pageOfTasks(x, tasks, next), err
}

func pageOfTasks(x *snapshot, tasks []core.JobStatus, next string) *taskList {
	list := &taskList{Tasks: []taskRow{}, After: next}
	for i := range tasks {
		list.add(x, &tasks[i])
	}
	return list
}
