package web

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/strictjson"
)

// A request is an API request that has passed authentication. Its context expires after
// requestTimeout.
type request struct {
	*http.Request

	w         http.ResponseWriter
	api       *api
	user      user
	query     url.Values
	task      string    // job ID of the task that the request has enqueued
	dry       bool      // whether the request was a dry run
	streaming bool      // whether a stream has already sent this response, so that the client is not waiting
	seen      *snapshot // snapshot from which the response is built; nil unless the route is cacheable

	equalTasks map[string]int // how often identifyTask has seen each task

	// The results of id and trigger, which may read the store.
	resolvedID string
	resolved   *core.Trigger
}

// instant parses a timestamp query parameter. It returns the zero time if the parameter is missing.
func (q *request) instant(field string) (time.Time, error) {
	text := q.query.Get(field)
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil || t.Year() < 1970 || t.Year() > 9999 {
		return t, &core.FieldError{Field: field, Problem: strconv.Quote(text) + " is not a valid timestamp", Remedy: strictjson.TimestampRemedy}
	}
	return t.UTC(), nil
}

// limit parses the query parameter "limit", given its default and maximum values.
func (q *request) limit(defaultLimit, maxLimit int) (int, error) {
	text := q.query.Get("limit")
	if text == "" {
		return defaultLimit, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxLimit {
		return 0, &core.FieldError{
			Field: "limit", Problem: fmt.Sprintf("%q is not an integer from 1 to %d", text, maxLimit),
			Remedy: fmt.Sprintf("omit the parameter to use the default of %d", defaultLimit),
		}
	}
	return n, nil
}

// maxBody is the size limit of a request body. It exceeds the size of the largest job definition.
const maxBody = 2 << 20

// content returns the raw request body.
func (q *request) content() ([]byte, error) {
	data, err := io.ReadAll(http.MaxBytesReader(q.w, q.Body, maxBody))
	if tooLong, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, tooLong
	}
	if err != nil {
		return nil, fmt.Errorf("read request body: %w", err)
	}
	return data, nil
}

// body returns the request body, which must be a JSON object. An empty body counts as {}.
func (q *request) body() ([]byte, error) {
	data, err := q.content()
	if err != nil {
		return nil, err
	}
	if data = bytes.TrimSpace(data); len(data) == 0 {
		data = []byte("{}")
	}
	return data, isObject(data)
}

// decode decodes the JSON request body into v and rejects unknown fields.
func (q *request) decode(v any) error {
	data, err := q.body()
	if err != nil {
		return err
	}
	return strictjson.Decode(data, v)
}

// withBody adapts a handler that takes the decoded request body to [route.handle].
func withBody[T any](handle func(*request, T) (any, error)) func(*request) (any, error) {
	return func(q *request) (any, error) {
		var in T
		if err := q.decode(&in); err != nil {
			return nil, err
		}
		return handle(q, in)
	}
}

func isObject(data []byte) error {
	if data[0] != '{' {
		return &core.FieldError{Field: "body", Problem: "the request body is not a JSON object", Remedy: `send an object such as {"name": "value"}`}
	}
	err := strictjson.Check(data)
	if e, ok := errors.AsType[*strictjson.Error](err); ok && e.Field == "" {
		e.Field = "body"
	}
	return err
}

func decode(data []byte, v any) error {
	if err := isObject(data); err != nil {
		return err
	}
	return strictjson.Decode(data, v)
}

// actor returns the name to record in the job's audit entries. It is the user's name or, if that is
// unknown, the client's address.
func (q *request) actor() string { return cmp.Or(q.user.name, "somebody at "+hostOf(q.RemoteAddr)) }

// reason prefixes text with the user's name, if the name is known.
func (q *request) reason(text string) string {
	switch {
	case q.user.name == "":
		return text
	case text == "":
		return "by " + q.user.name
	}
	return "by " + q.user.name + ": " + text
}
