package web

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// post sends a request with an Idempotency-Key, and returns the run in the response.
func (b *fixture) post(path, body, key string, headers ...string) any {
	b.t.Helper()
	return b.read("POST", "/api/v1/"+path, body, append(headers, idempotencyHeader, key)...)["run"]
}

func TestHeavy_OnlyARepeatedRequestIsDeduplicated(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, body, respelled, other string }{
		{"tasks", `{"handler":"work","payload":1}`, `{"payload": 1, "handler": "work"}`, `{"handler":"work","payload":2}`},
		{"tasks", `{"handler":"work","discard":true}`, `{"discard": true, "handler": "work"}`, `{"handler":"bad"}`},
		{"jobs/a/runs", ``, `{ }`, `{"params":{"n":"2"}}`},
		{"jobs/a/runs", `{"payload":{"a":1,"b":2}}`, `{"payload": {"b": 2, "a": 1}}`, `{"payload":3}`},
	} {
		bubble.Test(t, func(t *testing.T) {
			b := newFixture(t, Options{Token: "the-shared-token"})
			b.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), Params: []core.Param{{Name: "n"}}})
			secret, err := admin.New(b.s).CreateToken(t.Context(), admintype.Token{Name: "app", Role: admintype.RoleEditor})
			if err != nil {
				t.Fatal(err)
			}
			post := func(body, key, token string) any { return b.post(c.path, body, key, "Authorization", "Bearer "+token) }

			first := post(c.body, "k", secret)
			time.Sleep(70 * time.Minute) // longer than the retention of a task without an ID
			if again := post(c.respelled, "k", secret); again != first {
				t.Errorf("%s %s: the repeat got %v, want %v", c.path, c.body, again, first)
			}
			runs := map[any]bool{first: true}
			for _, run := range []any{
				post(c.other, "k", secret), post(c.body, "k2", secret), post(c.body, "k", "the-shared-token"),
				post(c.body, "", secret), post(c.body, "", secret),
			} {
				if runs[run] {
					t.Errorf("%s %s: other work was taken for the run %v", c.path, c.body, run)
				}
				runs[run] = true
			}
		})
	}
}

func TestHeavy_KeyOutlastsLaterRequestsForItsJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual()})
		const keys = 30
		var first [2][keys]any
		var clients sync.WaitGroup
		for i := range 2 * keys {
			clients.Go(func() { first[i%2][i/2] = b.post("jobs/a/runs", "", strconv.Itoa(i/2)) })
		}
		clients.Wait()
		for range 5 {
			b.read("PUT", "/api/v1/jobs/a/pause", "")
			b.read("DELETE", "/api/v1/jobs/a/pause", "")
		}
		time.Sleep(23 * time.Hour)
		for i := range keys {
			if again := b.post("jobs/a/runs", "", strconv.Itoa(i)); again != first[0][i] || again != first[1][i] {
				t.Errorf("key %d has started %v, %v and %v", i, first[0][i], first[1][i], again)
			}
		}
		if j, err := b.s.Job(t.Context(), "a"); err != nil || j.Counts.Fires != keys {
			t.Errorf("got %+v, %v; want %d runs", j.Counts, err, keys)
		}
		b.want(http.StatusOK, `"tasks":[]`, "GET", "tasks", "")

		time.Sleep(2 * time.Hour)
		if recs, err := b.store.List(t.Context(), core.ListQuery{Prefix: "job/", Limit: 100}); err != nil || len(recs) != 1 {
			t.Errorf("%d records remain after a day, want only the job's: %v", len(recs), err)
		}
		if b.post("jobs/a/runs", "", "0") == first[0][0] {
			t.Error("the key has not expired")
		}
	})
}

func TestRepeatedBatchStoresOnlyItsNewTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const a, c, named = `{"handler": "work", "payload": "a"}`, `{"handler": "work", "payload": "c"}`, `{"handler": "work", "id": "n"}`
		for _, step := range []struct{ tasks, duplicates string }{
			{a + "," + a + "," + named, "[<nil> <nil> <nil>]"},
			{a + "," + a + "," + named, "[true true true]"},
			{c + "," + a, "[<nil> true]"},
		} {
			var got []any
			for _, result := range b.read("POST", "/api/v1/task-batches", `{"tasks": [`+step.tasks+`]}`, idempotencyHeader, "k")["results"].([]any) {
				got = append(got, result.(map[string]any)["duplicate"])
			}
			if fmt.Sprint(got) != step.duplicates {
				t.Errorf("%s: got the duplicates %v, want %s", step.tasks, got, step.duplicates)
			}
		}
		if _, err := b.s.Job(t.Context(), "work~n"); err != nil {
			t.Errorf("the task has lost its own ID: %v", err)
		}
	})
}

func TestTaskThatReplacesAnotherRefusesAKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, field := range []string{`"debounce": "1m"`, `"unique_while_unfinished": true`} {
			w := b.send("POST", "/api/v1/tasks", `{"handler": "work", "id": "d", `+field+`}`, idempotencyHeader, "k")
			if _, err := b.s.Job(t.Context(), "work~d"); w.Code != http.StatusUnprocessableEntity || !errors.Is(err, core.ErrNotFound) {
				t.Errorf("%s: got %d %s, and %v", field, w.Code, w.Body, err)
			}
		}
	})
}
