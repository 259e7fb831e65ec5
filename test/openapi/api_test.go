// Package openapi validates a running handler against the OpenAPI document that it serves.
package openapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/web"
)

// send sends a request to the API.
func send(t *testing.T, h http.Handler, method, path, body string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "/api/v1/"+path, strings.NewReader(body)))
	return w
}

// newValidator returns a validator for the handler's OpenAPI document.
func newValidator(t *testing.T, h http.Handler) validator.Validator {
	t.Helper()
	doc, err := libopenapi.NewDocument(send(t, h, http.MethodGet, "openapi.json", "").Body.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	v, errs := validator.NewValidator(doc)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	if ok, problems := v.ValidateDocument(); !ok {
		t.Fatalf("the description is not valid: %v", problems)
	}
	return v
}

// age is how long the pod runs, in simulated time, to build up a history.
const age = 2*time.Hour + 90*time.Second

// pod starts a pod with sample jobs and returns it with its HTTP handler.
func pod(t *testing.T) (*core.Scheduler, http.Handler) {
	t.Helper()
	store := memory.New()
	s, err := core.New(store, &core.Options{Name: "p", OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", func(context.Context, core.Run) error { return nil })
	s.Handle("bad", func(context.Context, core.Run) error { return errors.New("no luck") })
	s.Handle("slow", func(ctx context.Context, _ core.Run) error { <-ctx.Done(); return context.Cause(ctx) })
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-ended, store.Close()); err != nil && !errors.Is(err, core.ErrDrained) {
			t.Error(err)
		}
	})
	for _, j := range []core.Job{
		{ID: "team/a", Handler: "work", OnSuccess: []string{"join"}},
		{ID: "bad"},
		{ID: "slow"},
		{ID: "orphan"},
		{ID: "tries", Handler: "bad", Retry: core.Retry{Max: 2, Delay: time.Minute}},
	} {
		j.Schedule = core.Every(time.Hour)
		if err := s.Put(t.Context(), j); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Put(t.Context(), core.Job{ID: "join", Handler: "work", Schedule: core.Manual(), Requires: []string{"team/a", "orphan"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enqueue(t.Context(), core.Task{Handler: "bad", ID: "1", AtMostOnce: true}); err != nil {
		t.Fatal(err)
	}
	return s, web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }})
}

func TestResponsesMatchDocument(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := pod(t)
		time.Sleep(age)
		v := newValidator(t, h)
		slow, err := s.Job(t.Context(), "slow")
		if err != nil || len(slow.Pending) == 0 {
			t.Fatal(err, slow.Pending)
		}
		run := slow.Pending[0].String()
		const past = `{"from": "2000-01-01T00:00:00Z", "to": "2000-01-01T02:00:00Z"`
		for _, c := range []struct{ method, path, body string }{
			{"GET", "overview", ""},
			{"GET", "day", ""},
			{"GET", "day/2000-01-01T01:00:00Z", ""},
			{"GET", "jobs", ""},
			{"GET", "jobs/team~a", ""},
			{"GET", "jobs/slow", ""},
			{"GET", "jobs/tries", ""},
			{"PUT", "jobs/new", `{"schedule": "every 1h", "retry": {"max": 2, "delay": "5s"}, "misfire": {"after": "1m"}, "timeout": "5m"}`},
			{"PATCH", "jobs/new", `{"timeout": "6m"}`},
			{"GET", "jobs/new", ""},
			{"PUT", "jobs/new/pause", `{"reason": "x"}`},
			{"GET", "jobs/new", ""},
			{"DELETE", "jobs/new/pause", ""},
			{"POST", "jobs/new/skips", `{"reason": "x"}`},
			{"POST", "jobs/new/backfills", past + `, "dry_run": true}`},
			{"POST", "jobs/new/backfills", past + `}`},
			{"DELETE", "jobs/new/backfills", ""},
			{"POST", "jobs/new/runs", `{"payload": {"x": 1}}`},
			{"PUT", "jobs/form", `{"schedule": "manual", "params": [{"name": "n", "type": "integer", "default": "1"}]}`},
			{"POST", "jobs/form/runs", `{"params": {"n": 2}}`},
			{"GET", "jobs/form", ""},
			{"DELETE", "jobs/new", ""},
			{"GET", "runs", ""},
			{"GET", "runs?kind=failed&kind=lost&limit=1", ""},
			{"GET", "jobs/team~a/runs", ""},
			{"GET", "runs/team~a", ""},
			{"GET", "runs/bad", ""},
			{"GET", "runs/tries", ""},
			{"GET", "runs/orphan", ""},
			{"GET", "runs/" + run, ""},
			{"GET", "runs/" + run + "/output", ""},
			{"GET", "runs/bad/output", ""},
			{"GET", "runs/new/output", ""},
			{"GET", "runs/bad/log", ""},
			{"GET", "jobs/bad/archived-runs", ""},
			{"POST", "runs/" + run + "/cancel", `{"reason": "x"}`},
			{"GET", "pods", ""},
			{"PUT", "calendars/de", `{"days": [{"day": "2000-01-01", "name": "New Year"}, {"day": "2000-01-03", "last": "2000-01-05"}]}`},
			{"PUT", "calendars/de?dry_run=true", `{"days": []}`},
			{"GET", "calendars", ""},
			{"GET", "calendars/de", ""},
			{"PUT", "jobs/night", `{"schedule": "cron 0 12 * * * UTC", "days_off": ["de"], "group": "x", "group_limit": 2}`},
			{"GET", "jobs/night", ""},
			{"GET", "day", ""},
			{"GET", "groups", ""},
			{"GET", "groups/x", ""},
			{"POST", "tasks", `{"handler": "work", "id": "1", "at": "2001-01-01T00:00:00Z", "retention": "2h", "group": "x", "group_rate": "5/s"}`},
			{"POST", "tasks", `{"handler": "work", "id": "1", "retry": {"max": 2, "delay": "5s"}}`},
			{"GET", "jobs/work,1", ""},
			{"PATCH", "tasks/work,1", `{"at": "2002-01-01T00:00:00Z"}`},
			{"GET", "tasks?limit=1", ""},
			{"DELETE", "tasks/work,1", ""},
			{"GET", "failed-tasks", ""},
			{"POST", "tasks/bad,1/retry", ""},
			{"GET", "schedules/preview?text=@daily&days_off=de", ""},
			{"DELETE", "jobs/night", ""},
			{"DELETE", "calendars/de", ""},
			{"DELETE", "calendars/none", ""},
			{"GET", "schedules/preview?text=@daily", ""},
			{"PUT", "jobs/union", `{"schedule": "cron 0 9 * * * Asia/Seoul; every 1h"}`},
			{"GET", "jobs/union", ""},
			{"PUT", "jobs/poll", `{"handler": "slow", "schedule": "every 5m after completion"}`},
			{"GET", "jobs/poll", ""},
			{"GET", "schedules/preview?text=every+5m+after+completion", ""},
			{"PATCH", "jobs/join", `{"requires": ["team/a", "bad"], "requires_within": "6h"}`},
			{"GET", "jobs/join", ""},
			{"GET", "jobs", ""},
			{"POST", "jobs/new/rollback", `{}`},
			{"POST", "tokens", `{"name": "ci", "role": "editor", "prefixes": ["a/"]}`},
			{"DELETE", "tokens/ci", ""},
			{"GET", "tokens", ""},
			{"PUT", "groups/acme/override", `{"limit": 2, "rate": "5/1m", "hold": true}`},
			{"PUT", "queues/other/override", `{"rate": "5/1m"}`},
			{"GET", "task-groups", ""},
			{"DELETE", "groups/acme/override?setting=hold", ""},
			{"DELETE", "queues/other/override", ""},
			{"PUT", "maintenance/hold", `{"reason": "x", "queue": "other"}`},
			{"PUT", "pods/p/cordon", `{"reason": "x"}`},
			{"GET", "maintenance", ""},
			{"DELETE", "pods/p/cordon", ""},
			{"DELETE", "maintenance/hold?queue=other", ""},
			{"GET", "audit", ""},
			{"GET", "openapi.json", ""},
			{"GET", "jobs/none", ""},
			{"GET", "jobs?limit=0x", ""},
		} {
			resp := send(t, h, c.method, c.path, c.body)
			req := httptest.NewRequestWithContext(t.Context(), c.method, "/"+c.path, strings.NewReader(c.body)) // the document's server URL is ".", so paths have no prefix
			req.Header.Set("Content-Type", "application/json")
			if ok, problems := v.ValidateHttpResponse(req, resp.Result()); !ok {
				for _, p := range problems {
					t.Errorf("%s %s: %d: %s: %s", c.method, c.path, resp.Code, p.Message, p.Reason)
				}
			}
			if c.body == "" {
				continue
			}
			if ok, problems := v.ValidateHttpRequest(req); !ok {
				t.Errorf("%s %s: the request is not as described: %v", c.method, c.path, problems)
			}
		}
	})
}

// TestValidatorRejectsWrongResponse checks that a response from a different path fails validation.
func TestValidatorRejectsWrongResponse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, h := pod(t)
		time.Sleep(age)
		req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/jobs/slow", http.NoBody)
		if ok, _ := newValidator(t, h).ValidateHttpResponse(req, send(t, h, http.MethodGet, "pods", "").Result()); ok {
			t.Error("the list of pods passes for a job")
		}
	})
}
