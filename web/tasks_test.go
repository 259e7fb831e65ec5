package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/metrics"
)

// want sends a request below /api/v1 and checks the status and a part of the response.
func (b *fixture) want(status int, part, method, path, body string, headers ...string) http.Header {
	b.t.Helper()
	w := b.send(method, "/api/v1/"+path, body, headers...)
	if w.Code != status || !strings.Contains(w.Body.String(), part) {
		b.t.Errorf("%s %s: got %d %s, want %d with %s", method, path, w.Code, w.Body, status, part)
	}
	return w.Header()
}

func (b *fixture) enqueue(n int, task core.Task) {
	b.t.Helper()
	for range n {
		if _, err := b.s.Enqueue(b.t.Context(), task); err != nil {
			b.t.Fatal(err)
		}
	}
}

// taskPage returns the IDs and the cursor of a page of tasks.
func (b *fixture) taskPage(path, after string) (ids []string, next string) {
	b.t.Helper()
	var list taskList
	w := b.send("GET", "/api/v1/"+path+"&after="+url.QueryEscape(after), "")
	if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil || w.Code != http.StatusOK {
		b.t.Fatal(err, w.Body)
	}
	for i := range list.Tasks {
		ids = append(ids, list.Tasks[i].ID)
	}
	return ids, list.After
}

func TestTaskLifecycle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const task = `{"handler": "work", "id": "auth0|1/a", "at": "2001-01-01T00:00:00Z", "payload": %d, "timeout": "5m"}`
		job := b.want(201, `"duplicate":false`, "POST", "tasks", fmt.Sprintf(task, 1)).Get("Location")
		if job != "jobs/work,auth0%7C1~a" {
			t.Fatal(job)
		}
		b.want(200, `"duplicate":true`, "POST", "tasks", fmt.Sprintf(task, 2))
		path := strings.Replace(job, "jobs", "tasks", 1)
		b.want(422, "has not failed", "POST", path+"/retry", "")
		b.want(422, "start time is missing", "PATCH", path, "{}")
		b.want(200, `"fire":"2000-01-01T00:01:00Z"`, "PATCH", path, `{"at": "2000-01-01T00:01:00Z"}`)
		time.Sleep(2 * time.Minute)
		b.want(200, "done with 1", "GET", job, "")
		b.want(404, "already finished", "DELETE", path, "")

		b.want(201, "work~later", "POST", "tasks", `{"handler": "work", "id": "later", "at": "2001-01-01T00:00:00Z"}`)
		b.want(422, "GET /tasks?prefix=ID", "DELETE", "tasks/later", "")
		b.want(204, "", "DELETE", "tasks/work,later", "")
		b.want(404, "", "GET", "jobs/work,later", "")

		b.want(201, "bad~x", "POST", "tasks", `{"handler": "bad", "id": "x", "retry": {"max": -1}}`)
		time.Sleep(5 * time.Second)
		b.want(200, `"error":"no luck"`, "GET", "failed-tasks", "")
		run := b.want(202, "bad~x@", "POST", "tasks/bad,x/retry", "").Get("Location")
		time.Sleep(5 * time.Second)
		b.want(200, "no luck", "GET", strings.TrimPrefix(run, "../../"), "")
		b.want(200, `"failed":2`, "GET", "jobs/bad,x", "")
		if !strings.Contains(b.logged.String(), `did="POST /tasks" job=bad~x`) {
			t.Error(b.logged)
		}
	})
}

func TestRunningTaskShowsItsCheckpoint(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		job := b.want(201, "", "POST", "tasks", `{"handler": "chatty"}`).Get("Location")
		time.Sleep(3 * time.Second)
		b.want(200, `"checkpoint":"half"`, "GET", job, "")
	})
}

func TestTaskRequestsAreChecked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{CheckJob: func(j *core.Job) error {
			if j.Handler == "work" && string(j.Payload.Bytes()) == "13" {
				return &core.FieldError{Field: "payload", Problem: "unlucky"}
			}
			return nil
		}})
		for body, field := range map[string]string{
			`{}`:                                     "handler",
			`[]`:                                     "body",
			`{"handler": "work", "payload": 13}`:     "payload",
			`{"handler": "work", "schedule": "x"}`:   "schedule",
			`{"handler": "work", "retry": {"n": 1}}`: "retry.n",
			`{"handler": "work", "group_rate": "x"}`: "group_rate",
			`{"handler": "work", "id": "a,b"}`:       "id",
			`{"handler": "work", "at": "soon"}`:      "at",
			`{"handler": "work", "timeout": "long"}`: "",
		} {
			b.want(422, `"field":"`+field, "POST", "tasks", body)
		}
		b.want(403, "other-origin", "POST", "tasks", `{"handler": "work"}`, "Sec-Fetch-Site", "cross-site")
		b.want(200, `"tasks":[]`, "GET", "tasks", "")
		b.want(422, `"field":"after"`, "GET", "failed-tasks?after=x", "")
		b.want(422, `"field":"limit"`, "GET", "failed-tasks?limit=1001", "")
		b.put(hourly("a", "work"))
		b.want(422, "not a task", "DELETE", "tasks/a", "")

		b = newFixture(t, Options{Token: "a-token-to-write", ReadToken: "a-token-to-read"})
		for _, r := range [][2]string{{"POST", "tasks"}, {"PATCH", "tasks/a,b"}, {"DELETE", "tasks/a,b"}, {"POST", "tasks/a,b/retry"}} {
			b.want(401, "no-token", r[0], r[1], "")
			b.want(403, "read-only", r[0], r[1], "", "Authorization", "Bearer a-token-to-read")
		}
	})
}

// TestTaskPages checks that the pages hold each task once, even if a cursor's task is deleted.
func TestTaskPages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"), hourly("z", "work"))
		b.enqueue(6, core.Task{Handler: "bad", AtMostOnce: true})
		b.enqueue(3, core.Task{Handler: "work"})
		time.Sleep(5 * time.Second)
		for _, c := range []struct {
			path  string
			tasks int
		}{{"tasks?limit=3", 9}, {"tasks?limit=3&prefix=work~", 3}, {"failed-tasks?limit=3", 6}} {
			all, after := b.taskPage(c.path, "")
			for after != "" {
				if strings.HasPrefix(c.path, "failed") {
					b.want(204, "", "DELETE", "jobs/"+inPath(all[len(all)-1]), "")
				}
				var ids []string
				if ids, after = b.taskPage(c.path, after); len(ids) != 3 {
					t.Fatalf("%s: a page has %v", c.path, ids)
				}
				all = append(all, ids...)
			}
			if slices.Sort(all); len(all) != c.tasks || len(slices.Compact(all)) != c.tasks {
				t.Errorf("%s: got %v, want %d tasks", c.path, all, c.tasks)
			}
		}
	})
}

// A countingStore counts the records that listings return.
type countingStore struct {
	core.Store

	listed atomic.Int64
}

func (s *countingStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	recs, err := s.Store.List(ctx, q)
	s.listed.Add(int64(len(recs)))
	return recs, err
}

func TestListingsAreBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, checkListingsAreBounded)
}

func checkListingsAreBounded(t *testing.T) {
	t.Helper()
	store := &countingStore{Store: memory.New()}
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody})}
	b.enqueue(1000, core.Task{Handler: "work"})
	b.want(200, `"jobs":0`, "GET", "overview", "")
	if n := store.listed.Load(); n > 200 {
		t.Errorf("the overview read %d records", n)
	}
	jobs := make([]core.Job, maxScanned+1)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprint("a", i), Schedule: core.Manual()}
	}
	b.put(jobs...)
	ids, after := b.taskPage("tasks?limit=1000", "")
	if len(ids) > 0 || after == "" {
		t.Fatalf("the first page has %d tasks and the cursor %q", len(ids), after)
	}
	if ids, after = b.taskPage("tasks?limit=1000", after); len(ids) != 1000 || after != "" {
		t.Errorf("the second page has %d tasks and the cursor %q", len(ids), after)
	}
}

func TestOverviewOnlyCountsFailedTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		collector := metrics.New()
		collector.JobLabel = true
		b := newFixture(t, Options{Metrics: collector})
		b.put(hourly("report", "bad"))
		b.enqueue(2, core.Task{Handler: "bad", AtMostOnce: true})
		b.enqueue(2, core.Task{Handler: "work"})
		child, _ := b.read("POST", "/api/v1/jobs/report/runs", `{"payload": 1}`)["job"].(string)
		time.Sleep(5 * time.Second)
		b.want(200, "no luck", "GET", "jobs/"+child, "")
		b.want(200, `"failed_tasks":3`, "GET", "overview", "")
		b.want(200, "3 tasks have failed", "GET", "overview", "")
		b.want(200, `"states":{"waiting":1}`, "GET", "jobs", "")
		collector.Observe(core.Event{Kind: core.EventEnded, Handler: "work~deleted"})
		collector.Observe(core.Event{Kind: core.EventRetry, Handler: "work", Tried: jobtype.Attempt{Snoozed: true}})
		for _, path := range []string{"/api/v1/overview", "/api/v1/day", "/api/v1/jobs", "/metrics"} {
			if text := b.send("GET", path, "").Body.String(); strings.Contains(text, jobfield.TaskMark) {
				t.Errorf("%s names a task: %s", path, text)
			}
		}
		for _, want := range []string{"belfry_failed_tasks 3\n", `belfry_retries_total{handler="work"} 0`} {
			if !strings.Contains(b.send("GET", "/metrics", "").Body.String(), want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
	})
}

func TestSnoozeIsNotARetryEvent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "later"))
		time.Sleep(10 * time.Second)
		b.read("POST", "/api/v1/jobs/a/runs", "")
		time.Sleep(10 * time.Second)
		x, err := newSnapshotCache(clusterwatch.NewReader(admin.New(b.s), nil)).get(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := eventsOf(&core.JobStatus{}, &x.Jobs[0], x); len(got) != 1 || got[0].Kind != "snoozed" || len(alertsOf(x.problems)) > 0 {
			t.Errorf("events %+v, alerts %+v", got, alertsOf(x.problems))
		}
	})
}

func TestGroupRate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		rate := core.Rate{Starts: 2, Per: time.Hour}
		b.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), Group: "smtp", GroupRate: rate})
		b.enqueue(5, core.Task{Handler: "work", Group: "smtp", GroupRate: rate})
		time.Sleep(time.Minute)
		b.want(200, `"limit":200,"jobs":1,"rate":"2/1h"`, "GET", "groups", "")
		b.want(200, `"starts":2,"waiting":3`, "GET", "groups/smtp", "")
		b.want(200, `"waiting":3,"starts":2`, "GET", "jobs/a", "")
	})
}

// TestPunctuationInIDs follows the URLs that the API returns for an ID with every allowed
// punctuation mark.
func TestPunctuationInIDs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const id = "auth0|1 ._/:@+-=#$%2F%&!?*'()"
		job := "jobs/" + strings.TrimPrefix(b.want(201, "", "PUT", "jobs/"+inPath(id), `{"schedule": "every 1h", "handler": "work"}`).Get("Location"), "./")
		if _, err := b.s.Job(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		for _, body := range []string{"", `{"payload": 1}`} {
			run := strings.TrimPrefix(b.want(202, "", "POST", job+"/runs", body).Get("Location"), "../../")
			time.Sleep(5 * time.Second)
			b.want(200, "succeeded", "GET", run, "")
			b.want(200, "done with", "GET", run+"/output", "")
		}
		b.want(200, `"total":1`, "GET", "jobs?q="+url.QueryEscape(id), "")
		b.want(204, "", "PUT", job+"/pause", "")
		b.want(204, "", "DELETE", job, "")
	})
}

func TestWaitingTaskIsNotRunning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, id := range []string{"first", "second"} {
			b.enqueue(1, core.Task{Handler: "slow", ID: id, Group: "one"})
		}
		time.Sleep(10 * time.Second)
		b.want(200, `"health":{"state":"running"}`, "GET", "jobs/slow,first", "")
		b.want(200, `"health":{"state":"waiting"}`, "GET", "jobs/slow,second", "")
		b.want(200, `"health":{"state":"waiting"}`, "GET", "tasks?prefix=slow~second", "")
	})
}
