package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/strictjson"
)

// aboutTask reports whether the request changes only a task.
func (q *request) aboutTask(to *route) bool {
	return to.aboutTasks() || strings.Contains(q.id()+q.trigger().Job, jobfield.TaskMark)
}

// An enqueueResponse identifies a stored task.
type enqueueResponse struct {
	runResponse

	Duplicate bool `json:"duplicate"` // the task was already stored, and the request changed nothing

	Replaced bool `json:"replaced,omitempty"` // the request has replaced a debounced task
}

func (a *enqueueResponse) location() (int, string) {
	if a.Duplicate || a.Replaced {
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
	if err := q.decodeTask(data, &t); err != nil {
		return nil, err
	}
	e, err := q.api.s.Enqueue(q.Context(), t)
	q.task = cmp.Or(e.Job, core.TaskID(t.Handler, t.ID))
	return &enqueueResponse{runResponse{e.String(), e.Job, e.Fire}, e.Duplicate, e.Replaced}, err
}

// decodeTask decodes a task, and applies [Options.CheckJob] and the request's Idempotency-Key to it.
func (q *request) decodeTask(data []byte, t *core.Task) error {
	if err := strictjson.DecodeTask(data, t); err != nil {
		return err
	}
	if err := q.api.checkTask(t); err != nil {
		return err
	}
	return q.identifyTask(t, data)
}

// A rescheduleBody holds the new start time of a task. A past time means now.
type rescheduleBody struct {
	At time.Time `json:"at"`
}

// A rescheduleResponse is a runResponse with the status 200, because the change is complete.
type rescheduleResponse runResponse

func (q *request) rescheduleTask(in rescheduleBody) (any, error) {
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

// withPathHint explains how to find a task if the client seems to have omitted its handler. A scope
// can refuse such an ID although it includes the task.
func (q *request) withPathHint(err error) error {
	const hint = "use the task's full ID, which GET /tasks?prefix=ID returns"
	invalid, _ := errors.AsType[*core.FieldError](err)
	switch {
	case strings.Contains(q.id(), jobfield.TaskMark):
	case invalid != nil && invalid.Field == "id":
		return &core.FieldError{Field: invalid.Field, Problem: invalid.Problem, Remedy: hint}
	case errors.Is(err, core.ErrNotFound), errors.Is(err, core.ErrForbidden):
		return fmt.Errorf("%w; %s", err, hint)
	}
	return err
}
