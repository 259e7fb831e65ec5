package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// taskMark appears in the job ID of every task, and in no other job ID. See [core.TaskID].
const taskMark = "~"

// aboutTask reports whether the request changes only a task.
func (q *request) aboutTask(to *route) bool {
	return strings.HasPrefix(to.path, pathTasks) || strings.Contains(q.id()+q.trigger().Job, taskMark)
}

// An enqueueResponse identifies a stored task.
type enqueueResponse struct {
	runResponse

	Duplicate bool `json:"duplicate"` // the task was already stored, and the request changed nothing
}

func (a *enqueueResponse) location() (int, string) {
	if a.Duplicate {
		return http.StatusOK, "jobs/" + inPath(a.Job)
	}
	return http.StatusCreated, "jobs/" + inPath(a.Job)
}

func (q *request) enqueue() (any, error) {
	data, err := q.body()
	if err != nil {
		return nil, err
	}
	var t core.Task
	if err := errors.Join(checkFields(data, reflect.TypeOf(t), ""), decode(data, &t)); err != nil {
		return nil, err
	}
	err = q.api.check(jobOfTask(&t))
	if err != nil {
		return nil, err
	}
	e, err := q.api.s.Enqueue(q.Context(), t)
	q.task = cmp.Or(e.Job, core.TaskID(t.Handler, t.ID))
	return &enqueueResponse{runResponse{e.String(), e.Job, e.Fire}, e.Duplicate}, err
}

// A rescheduleBody holds the new start time of a task. A past time means now.
type rescheduleBody struct {
	At time.Time `json:"at"`
}

// A rescheduleResponse is a runResponse with the status 200, because the change is complete.
type rescheduleResponse runResponse

func (q *request) rescheduleTask() (any, error) {
	var in rescheduleBody
	if err := q.decode(&in); err != nil {
		return nil, err
	}
	if in.At.IsZero() {
		return nil, &core.FieldError{Field: "at", Problem: "the start time is missing", Remedy: "specify a time; a past time starts the task now"}
	}
	t, err := q.api.s.RescheduleTask(q.Context(), q.id(), in.At)
	return &rescheduleResponse{t.String(), t.Job, t.Fire}, q.withPathHint(err)
}

func (q *request) cancelTask() (any, error) {
	return nil, q.withPathHint(q.api.s.CancelTask(q.Context(), q.id()))
}

func (q *request) retryTask() (any, error) {
	t, err := q.api.s.RetryTask(q.Context(), q.id())
	return &runResponse{t.String(), t.Job, t.Fire}, q.withPathHint(err)
}

// withPathHint explains the encoding of a task's ID if the client seems to have omitted it.
func (q *request) withPathHint(err error) error {
	if errors.Is(err, core.ErrNotFound) && !strings.Contains(q.id(), taskMark) {
		return fmt.Errorf("%w, which is written as HANDLER,ID in a path", err)
	}
	return err
}

// A taskList is a page of tasks. Only the last page has an empty cursor. Any page may be short.
type taskList struct {
	Tasks []taskRow `json:"tasks"`
	After string    `json:"after"`
}

// A taskRow summarizes a task for a list.
type taskRow struct {
	jobRow

	Ended time.Time `json:"ended,omitzero"`  // when the task's latest run ended
	Error string    `json:"error,omitempty"` // error of that run; set only in the list of failed tasks
}

func (l *taskList) add(x *snapshot, j *core.JobStatus) {
	health := (&explain.Judge{Now: x.clock(), Pods: x.pods}).Health(j)
	row := taskRow{jobRow: rowOf(j, &health)}
	if len(j.Recent) > 0 {
		row.Ended, row.Error = j.Recent[0].Ended, j.Recent[0].Error
	}
	l.Tasks = append(l.Tasks, row)
}

// maxScanned limits how many jobs one request reads in search of tasks.
const maxScanned = 10_000

// tasks serves one page of tasks, sorted by job ID. It reads them from the store, because the
// snapshot holds no tasks.
func (q *request) tasks() (any, error) {
	limit, err := q.limit(100, 1000)
	if err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	list, scanned, last := &taskList{Tasks: []taskRow{}}, 0, ""
	for j, err := range q.api.s.Jobs(q.Context(), core.JobQuery{Prefix: q.query.Get("prefix"), After: q.query.Get("after")}) {
		if err != nil {
			return nil, err
		}
		if scanned == maxScanned || j.IsTask() && len(list.Tasks) == limit {
			list.After = last
			break
		}
		if scanned, last = scanned+1, j.ID; j.IsTask() {
			list.add(x, &j)
		}
	}
	return list, nil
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
	tasks, next, err := q.api.s.FailedTaskPage(q.Context(), core.FailedTaskQuery{After: q.query.Get("after"), Limit: limit})
	list := &taskList{Tasks: []taskRow{}, After: next}
	for i := range tasks {
		list.add(x, &tasks[i])
	}
	return list, err
}

// jobOfTask returns the job that would be stored for a task.
func jobOfTask(t *core.Task) *core.Job {
	return &core.Job{
		ID: core.TaskID(t.Handler, t.ID), Handler: t.Handler, Payload: t.Payload, Schedule: core.At(orTime(t.At, time.Now())),
		Retry: t.Retry, Retention: t.Retention, Timeout: t.Timeout, Priority: t.Priority, Queue: t.Queue, Labels: t.Labels,
		Group: t.Group, GroupLimit: t.GroupLimit, GroupRate: t.GroupRate, Ordered: t.Ordered, Discard: t.Discard,
	}
}
