package web

import (
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestDecodeErrorsNameTheJSONField(t *testing.T) {
	t.Parallel()
	type batch struct {
		Tasks []core.Task   `json:"tasks"`
		Days  *calendarBody `json:"calendar"`
	}
	for task, want := range map[string]string{
		`{"handler": 5}`:                       "handler: this field does not accept a JSON number; use a value of type string",
		`{"priority": true}`:                   "priority: this field does not accept a JSON boolean; use a value of type integer",
		`{"priority": 1.5}`:                    "priority: 1.5 is not an integer",
		`{"ordered": "yes"}`:                   "ordered: this field does not accept a JSON string; use a value of type boolean",
		`{"labels": ["a"]}`:                    "labels: this field does not accept a JSON array; use a value of type object",
		`{"labels": {"a": "b", "c": {"d":1}}}`: "labels.c: this field does not accept a JSON object; use a value of type string",
		`{"timeout": 30}`:                      `timeout: this field does not accept a JSON number; use a value of type string, such as "30s"`,
		`{"retention": "long"}`:                `retention: "long" is not a valid duration`,
		`{"retry": 3}`:                         "retry: this field does not accept a JSON number; use a value of type object",
		`{"retry": {"max": "3"}}`:              "retry.max: this field does not accept a JSON string; use a value of type integer",
		`{"retry": {"max": 3, "delay": "x"}}`:  `retry.delay: "x" is not a valid duration`,
		`{"at": 5}`:                            "at: the value is not a valid timestamp",
		`{"at": "noon"}`:                       "at: the value is not a valid timestamp",
		`{"retry": {"tries": 1}}`:              "retry.tries: this is not a known field",
		`{"retention": "0s"}`:                  "retention: the duration is zero",
		`{"group":"g","group_limit":0}`:        "group_limit: the limit is zero",
		`{"max_delay": "0s"}`:                  "max_delay: the duration is zero",
		`{"retry": {"delay": "0s"}}`:           "retry.delay: the duration is zero",
		`{"retry": {"cap": "0s"}}`:             "retry.cap: the duration is zero",
	} {
		for prefix, err := range map[string]error{
			"":          decode([]byte(task), &core.Task{}),
			"tasks[1].": decode([]byte(`{"tasks": [{}, `+task+`]}`), &batch{}),
		} {
			wrong, ok := errors.AsType[*core.FieldError](err)
			if !ok || !strings.HasPrefix(wrong.Field+": "+wrong.Problem+"; "+wrong.Remedy, prefix+want) {
				t.Errorf("%s: got %v, want %s%s", task, err, prefix, want)
			}
		}
	}
	err := decode([]byte(`{"calendar": {"days": [{"colour": "red"}]}}`), &batch{})
	if wrong, ok := errors.AsType[*core.FieldError](err); !ok || wrong.Field != "calendar.days[0].colour" {
		t.Errorf("a nested unknown field: got %v", err)
	}
}

// goTerms matches the names of Go types and packages, and the wording of package json.
var goTerms = regexp.MustCompile(`\b(u?int\d*|float\d+|bool|struct|plain[A-Z]\w*|\w+JSON|Go|[uU]nmarshal\w*)\b|\[\]\w|map\[|\b[a-z]+\.[A-Z]\w+`)

// wrongBodies returns bodies that give each field of the struct type t a value of each JSON type.
func wrongBodies(t reflect.Type) (bodies []string) {
	for _, field := range jsontag.Fields(t) {
		values := []string{`true`, `1.5`, `7`, `"?"`, `[[]]`, `{"x": []}`}
		if field.Type.Kind() == reflect.Struct {
			values = append(values, wrongBodies(field.Type)...)
		}
		for _, value := range values {
			bodies = append(bodies, `{"`+field.Name+`": `+value+`}`)
		}
	}
	return bodies
}

func TestNoRouteNamesAGoType(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("ours/job", "work"))
		for _, r := range routeTable() {
			if r.in == nil {
				continue
			}
			path, _ := example(&r, "ours", "work")
			for _, body := range wrongBodies(reflect.TypeOf(r.in)) {
				w := b.send(r.method, path, body)
				if w.Code < http.StatusBadRequest {
					continue
				}
				var p problem
				if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code >= http.StatusInternalServerError || goTerms.Match(w.Body.Bytes()) {
					t.Errorf("%s %s %s: %d %s", r.method, r.path, body, w.Code, w.Body)
				}
			}
		}
	})
}

func TestOnlyAnOmittedRetryFieldSelectsItsDefault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for options, want := range map[string]core.Retry{
			`"retry": {"max": 0}`:                       {},
			`"retry": {"max": -1}`:                      {},
			`"retry": {"max": 0}, "at_most_once": true`: {},
			`"retry": {"max": 2, "jitter": 0}`:          {Max: 2, Jitter: -1},
			`"retry": {"max": null, "delay": null}`:     {Max: core.DefaultTaskRetries},
			`"payload": {"retry": {"max": 0}}`:          {Max: core.DefaultTaskRetries},
		} {
			task := `{"handler": "idle", ` + options + `}`
			results, _ := b.read("POST", "/api/v1/task-batches", `{"tasks": [`+task+`]}`)["results"].([]any)
			for _, response := range []map[string]any{b.read("POST", "/api/v1/tasks", task), results[0].(map[string]any)} {
				stored, err := b.s.Job(t.Context(), response["job"].(string))
				if err != nil || stored.Retry != want {
					t.Errorf("%s: got %+v, %v; want %+v", options, stored.Retry, err, want)
				}
			}
		}
	})
}

func TestNoRouteAltersItsBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("ours/job", "work"))
		for _, r := range routeTable() {
			if r.in == nil {
				continue
			}
			path, _ := example(&r, "ours", "work")
			for body, want := range map[string]string{
				`{"reason": "a", "reason": "b"}`:         "reason: the key appears twice",
				`{"payload": {"a": [{"b": 1, "b": 2}]}}`: "payload.a[0].b: the key appears twice",
				"{\"reason\": \"M\xfcller\"}":            "UTF-8",
				`{"reason": "\ud83d"}`:                   "surrogate",
			} {
				if w := b.send(r.method, path, body); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), want) {
					t.Errorf("%s %s %q: %d %s", r.method, r.path, body, w.Code, w.Body)
				}
			}
		}
	})
}
