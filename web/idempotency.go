package web

import (
	"context"
	"encoding/json/jsontext"
	"strconv"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/requestkey"
)

const idempotencyHeader = "Idempotency-Key"

// workKey identifies the work that a request with an Idempotency-Key asks for, and is "" without that
// header. It covers the client and the content, so that a reused key never drops other work.
func (q *request) workKey(target string, content []byte) string {
	key := q.Header.Get(idempotencyHeader)
	if key == "" {
		return ""
	}
	normalized := jsontext.Value(content).Clone()
	_ = normalized.Format(jsontext.ReorderRawObjects(true)) // the body has been checked
	return requestkey.New(q.user.name, key, target, string(normalized))
}

// runContext returns the context in which to start the manual run that body describes.
func (q *request) runContext(body []byte) context.Context {
	return requestkey.With(q.Context(), q.workKey(q.id(), body))
}

// identifyTask gives a task without an ID one that a repeat of the request gives it too. Equal tasks
// in one request are numbered, so that a client can also repeat a part of a batch.
func (q *request) identifyTask(t *core.Task, written []byte) error {
	key := q.workKey("", written)
	switch {
	case key == "":
	case t.UniqueWhileUnfinished:
		return &core.FieldError{
			Field:   "unique_while_unfinished",
			Problem: "a repeated request would replace the finished task, so the " + idempotencyHeader + " header cannot be honoured",
			Remedy:  "remove the header or the field",
		}
	case t.Debounce != 0:
		return &core.FieldError{
			Field:   "debounce",
			Problem: "every request replaces a debounced task, so the " + idempotencyHeader + " header cannot be honoured",
			Remedy:  "omit the header, or leave it empty",
		}
	case t.ID == "":
		if q.equalTasks == nil {
			q.equalTasks = map[string]int{}
		}
		q.equalTasks[key]++
		t.ID = requestkey.New(key, strconv.Itoa(q.equalTasks[key]))
	}
	return nil
}
