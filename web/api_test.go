package web

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestDefinitions checks that two users who edit the same job cannot overwrite each other's
// changes.
func TestDefinitions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const job = "/api/v1/jobs/team~backup"
		body := `{"schedule": "cron 0 2 * * * Europe/Berlin", "handler": "work", "payload": {"a": null, "big": 12345678901234567890}}`
		created := b.send("PUT", job, body, "If-None-Match", "*")
		if created.Code != http.StatusCreated || created.Header().Get("Location") != "./team~backup" {
			t.Fatalf("create: %d %v %s", created.Code, created.Header(), created.Body)
		}
		if w := b.send("PUT", job, body, "If-None-Match", "*"); w.Code != http.StatusPreconditionFailed || !strings.Contains(w.Body.String(), "problem:exists") {
			t.Errorf("create again: %d %s", w.Code, w.Body)
		}
		read := b.send("GET", job, "")
		tag := read.Header().Get("ETag")
		if tag == "" || tag != created.Header().Get("ETag") {
			t.Errorf("the ETag is %s when it is created and %s when it is read", created.Header().Get("ETag"), tag)
		}
		if !strings.Contains(read.Body.String(), "12345678901234567890") || !strings.Contains(read.Body.String(), `"a":null`) {
			t.Errorf("the payload has changed: %s", read.Body)
		}
		b.read("PATCH", job, `{"timeout": "5m", "retry": {"max": 3}}`, "If-Match", tag)
		if w := b.send("PATCH", job, `{"timeout": "6m"}`, "If-Match", tag); w.Code != http.StatusPreconditionFailed || !strings.Contains(w.Body.String(), "problem:changed") {
			t.Errorf("PATCH with a stale ETag: %d %s", w.Code, w.Body)
		}
		patched := b.read("PATCH", job, `{"retry": {"delay": "1s"}, "timeout": null}`)
		if got := fmt.Sprint(patched["changed"]); got != "[retry.delay timeout]" && got != "[timeout retry.delay]" {
			t.Errorf("changed: %s", got)
		}
		got, err := b.s.Job(t.Context(), "team/backup")
		if err != nil || got.Retry.Max != 3 || got.Retry.Delay != time.Second || got.Timeout != 0 {
			t.Errorf("after the patches: %+v, %v", got.Job, err)
		}
		if w := b.send("DELETE", job, "", "If-Match", tag); w.Code != http.StatusPreconditionFailed {
			t.Errorf("DELETE with a stale ETag: %d", w.Code)
		}
		if w := b.send("DELETE", job, ""); w.Code != http.StatusNoContent {
			t.Errorf("delete: %d %s", w.Code, w.Body)
		}
		if w := b.send("GET", job, ""); w.Code != http.StatusNotFound {
			t.Errorf("GET after DELETE: %d %s", w.Code, w.Body)
		}
	})
}

// TestRuns runs a job with a custom payload and checks the explanation of the run.
func TestRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{User: func(*http.Request) (string, bool) { return "ann", true }})
		b.put(hourly("a/b", "work"), hourly("fails", "bad"), hourly("hangs", "slow"))
		time.Sleep(time.Second)
		started := b.send("POST", "/api/v1/jobs/a~b/runs", `{"payload": [1,2]}`)
		where := strings.Replace(started.Header().Get("Location"), "../../", "/api/v1/", 1)
		if started.Code != http.StatusAccepted {
			t.Fatalf("run: %d %s", started.Code, started.Body)
		}
		time.Sleep(time.Second)
		why := b.send("GET", where, "").Body.String()
		if !strings.Contains(why, "done with [1,2]") || !strings.Contains(why, `"verdict":"succeeded"`) || strings.Contains(why, ", session ") {
			t.Errorf("why: %s", why)
		}
		b.read("POST", "/api/v1/jobs/fails/runs", "")
		run := b.read("POST", "/api/v1/jobs/hangs/runs", "")["run"].(string)
		time.Sleep(time.Second)
		over := b.read("GET", "/api/v1/overview", "")
		if needs := over["needs"].([]any); len(needs) != 1 || needs[0].(map[string]any)["detail"] != "no luck: the disk is full" || over["running_count"] != 1.0 {
			t.Errorf("overview: %v", over)
		}
		b.read("POST", "/api/v1/runs/"+run+"/cancel", `{"reason": "too long"}`)
		time.Sleep(10 * time.Second)
		list := b.send("GET", "/api/v1/runs?kind=cancelled", "").Body.String()
		if !strings.Contains(list, "by ann: too long") {
			t.Errorf("the cancelled run does not name the user: %s", list)
		}
		b.read("PUT", "/api/v1/jobs/hangs/pause", `{"reason": "disk full", "until": "2000-01-02T00:00:00Z"}`)
		if j, err := b.s.Job(t.Context(), "hangs"); err != nil || j.Paused == nil || j.Paused.Reason != "by ann: disk full" {
			t.Errorf("pause: %+v, %v", j.Paused, err)
		}
		b.read("DELETE", "/api/v1/jobs/hangs/pause", "")
		acts := b.read("GET", "/api/v1/jobs/hangs", "")["acts"].([]any)
		if first := acts[0].(map[string]any); len(acts) != 4 || first["did"] != "resumed" || first["by"] != "ann" {
			t.Errorf("audit entries: %v", acts)
		}
		if log := b.logged.String(); strings.Count(log, "user=ann") != 6 || !strings.Contains(log, `did="PUT /jobs/{id}/pause" job=hangs`) {
			t.Errorf("the log:\n%s", log)
		}
	})
}

// TestBackfill checks that a dry run lists the fire times without starting any runs.
func TestBackfill(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"))
		const ask = `{"from": "1999-12-31T00:00:00Z", "to": "2000-01-01T00:00:00Z", "dry_run": `
		dry := b.read("POST", "/api/v1/jobs/a/backfills", ask+"true}")
		if dry["count"] != 24.0 || len(dry["first"].([]any)) != 5 || len(dry["last"].([]any)) != 2 {
			t.Errorf("dry run: %v", dry)
		}
		if b.logged.Len() > 0 {
			t.Errorf("a dry run was logged: %s", b.logged)
		}
		b.read("POST", "/api/v1/jobs/a/backfills", ask+"false}")
		time.Sleep(time.Minute)
		if j, err := b.s.Job(t.Context(), "a"); err != nil || j.Counts.Succeeded != 24 {
			t.Errorf("counts: %+v, %v", j.Counts, err)
		}
		if end := b.read("DELETE", "/api/v1/jobs/a/backfills", ""); len(end["ended"].([]any)) != 0 {
			t.Errorf("end: %v", end)
		}
	})
}

// TestPagination checks that cursors neither drop nor repeat items, even for runs with the same end
// time.
func TestPagination(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for i := range 17 {
			b.put(core.Job{ID: fmt.Sprintf("job-%02d", i), Handler: "bad", Schedule: core.Every(time.Minute)})
		}
		time.Sleep(150 * time.Second) // all runs end at one of two times
		for _, c := range []struct {
			path, list, key string
			want            int
		}{
			{"/api/v1/jobs?q=job-", "jobs", "id", 17},
			{"/api/v1/runs?kind=failed", "runs", "job", 34},
			{"/api/v1/jobs/job-03/runs?kind=failed", "runs", "fire", 2},
		} {
			for _, limit := range []int{1, 3, 5, 17, 100} {
				seen, after, pages := map[string]int{}, "", 0
				for {
					page := b.read("GET", fmt.Sprintf("%s&limit=%d&after=%s", c.path, limit, after), "")
					for _, x := range page[c.list].([]any) {
						seen[fmt.Sprint(x.(map[string]any)[c.key], x.(map[string]any)["fire"])]++
					}
					pages++
					if after = page["after"].(string); after == "" || pages > 100 {
						break
					}
				}
				if len(seen) != c.want || pages != (c.want+limit-1)/limit {
					t.Errorf("%s by %d: %d of %d on %d pages", c.path, limit, len(seen), c.want, pages)
				}
			}
		}
	})
}

// TestErrorResponses checks that every error response names the problem and its remedy.
func TestErrorResponses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"))
		const v1 = "/api/v1"
		for _, c := range []struct {
			method, path, body string
			status             int
			says               string
		}{
			{"PUT", "/jobs/x", `{"schedule": "foo"}`, 422, `"field":"schedule"|"remedy":"`},
			{"PUT", "/jobs/x", `{"schedule": "every 5m", "retry": {"max": -1}}`, 422, `"field":"retry.max"`},
			{"PUT", "/jobs/x", `{"schedule": "every 5m", "handler": "sh -c \"echo up; exit 3\""}`, 422, `exit 3\\\"\"|"field":"handler"|"remedy":"use`},
			{"PUT", "/jobs/x", `{"schedule": "every 5m", "timeot": "5m"}`, 422, `timeot|did you mean`},
			{"PUT", "/jobs/x", `{"schedule": "every 5m", "id": "y"}`, 422, `"field":"id"`},
			{"PUT", "/jobs/x", `{"schedule": "every 5m", "paused": {"reason": "x"}}`, 422, `/pause`},
			{"PUT", "/jobs/x", `[1]`, 422, `"field":"body"`},
			{"PUT", "/jobs/x", `{"payload": "` + strings.Repeat("x", maxBody) + `"}`, 413, `too-long`},
			{"PATCH", "/jobs/a", `{"schedule": null}`, 422, `schedule`},
			{"PATCH", "/jobs/none", `{}`, 404, `not-found`},
			{"POST", "/jobs/none/runs", ``, 404, `not-found`},
			{"POST", "/jobs/a/runs", `{"payloat": 1}`, 422, `"field":"payloat"`},
			{"PUT", "/jobs/a/pause", `{"until": "tomorrow"}`, 422, `not a valid timestamp|2026-01-02`},
			{"PUT", "/jobs/a/pause", `{"until": "1999-01-02T03:04:05Z"}`, 422, `"field":"until"`},
			{"POST", "/jobs/a/backfills", `{"from": "1999-01-02T03:04:05Z"}`, 422, `"field":"to"`},
			{"POST", "/runs/a/cancel", ``, 422, `JOB@TIME`},
			{"GET", "/jobs?limit=0", ``, 422, `"field":"limit"`},
			{"GET", "/jobs?q=is:odd", ``, 422, `is:odd|failing`},
			{"GET", "/runs?after=x", ``, 422, `"field":"after"`},
			{"GET", "/runs?kind=x", ``, 422, `"field":"kind"`},
			{"GET", "/day/x", ``, 422, `"field":"at"`},
			{"GET", "/schedules/preview?text=foo", ``, 422, `"field":"schedule"`},
			{"GET", "/schedules/preview?text=every+night+at+2:00", ``, 422, `"field":"schedule"|write \"0 2 * * *\"`},
			{"GET", "/schedules/preview?text=0+9+*+*+*&zone=Mars", ``, 422, `Mars`},
			{"GET", "/nothing", ``, 404, `openapi.json`},
			{"POST", "/jobs/a", ``, 405, `PATCH`},
			{"PUT", "/session", `{"token": "x"}`, 401, `no-token`},
		} {
			w := b.send(c.method, v1+c.path, c.body)
			if w.Code != c.status || w.Header().Get("Content-Type") != "application/problem+json" {
				t.Errorf("%s %s %.60s: %d, want %d: %s", c.method, c.path, c.body, w.Code, c.status, w.Body)
			}
			for part := range strings.SplitSeq(c.says, "|") {
				if !strings.Contains(w.Body.String(), part) {
					t.Errorf("%s %s %.60s: %q is not in %s", c.method, c.path, c.body, part, w.Body)
				}
			}
		}
	})
}

// TestCheckJob checks that an invalid payload is rejected on submission, and that a stored invalid
// payload does not block changes to other fields.
func TestCheckJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{CheckJob: func(j *core.Job) error {
			if string(j.Payload.Bytes()) == `"bad"` {
				return core.Permanent(&core.FieldError{Field: "payload.argv", Problem: "is empty", Remedy: "write it"})
			}
			return nil
		}})
		old := hourly("old", "work")
		old.Payload = core.JSON("bad")
		b.put(old, hourly("a", "work"))
		for _, c := range []struct {
			method, path, body string
			status             int
		}{
			{"PUT", "jobs/x", `{"schedule": "every 5m", "payload": "bad"}`, 422},
			{"PUT", "jobs/x", `{"schedule": "every 5m", "payload": "good"}`, 201},
			{"PATCH", "jobs/x", `{"payload": "bad"}`, 422},
			{"PATCH", "jobs/old", `{"timeout": "5m"}`, 200},
			{"POST", "jobs/a/runs", `{"payload": "bad"}`, 422},
		} {
			w := b.send(c.method, "/api/v1/"+c.path, c.body)
			if w.Code != c.status || c.status == 422 && !strings.Contains(w.Body.String(), `{"field":"payload.argv","problem":"is empty","remedy":"write it"}`) {
				t.Errorf("%s %s %s: %d %s, want %d", c.method, c.path, c.body, w.Code, w.Body, c.status)
			}
		}
	})
}

// TestJobsComeFirst checks that alerts about jobs are listed before alerts about the store.
func TestJobsComeFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Check: func(context.Context) ([]core.Finding, error) {
			return []core.Finding{{Severe: true, Problem: "only one machine keeps the jobs"}}, nil
		}})
		b.put(hourly("fails", "bad"))
		b.read("POST", "/api/v1/jobs/fails/runs", "")
		time.Sleep(time.Second)
		needs := b.read("GET", "/api/v1/overview", "")["needs"].([]any)
		if len(needs) != 2 || needs[0].(map[string]any)["kind"] != "failing" {
			t.Errorf("needs: %v", needs)
		}
	})
}

// TestPreview checks that the API interprets schedules in the same way as the command line.
func TestPreview(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for text, want := range map[string]string{
			"0+9+*+*+MON-FRI&zone=Asia/Seoul": "at 09:00, Monday to Friday, Asia/Seoul",
			"every+5m":                        "every 5 minutes",
			"90s":                             "every 90 seconds",
			"H+3+*+*+*&id=backup":             "at 03:48, every day, UTC",
			"every+1d":                        "every 24 hours, at 00:00, UTC",
		} {
			p := b.read("GET", "/api/v1/schedules/preview?text="+text, "")
			if p["words"] != want || len(p["fires"].([]any)) != 10 {
				t.Errorf("%s: %v, want %s", text, p, want)
			}
		}
	})
}

// TestFilter checks the search syntax of the job list.
func TestFilter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		media := hourly("media/Encode", "work")
		media.Labels = map[string]string{"team": "tv"}
		gone := hourly("orphan", "nowhere")
		gone.Queue = "gpu"
		b.put(media, gone, hourly("mail", "work"))
		time.Sleep(time.Second)
		for q, want := range map[string]int{
			"": 3, "m": 2, "encode": 1, "handler:work": 2, "queue:gpu": 1, "label:team": 1, "label:team=tv": 1, "label:team=x": 0, "is:unserved": 1,
			"is:waiting+mail": 1, "is:unserved+mail": 0,
		} {
			if got := b.read("GET", "/api/v1/jobs?q="+q, "")["total"]; got != float64(want) {
				t.Errorf("%q finds %v jobs, want %d", q, got, want)
			}
		}
	})
}

// TestUnreadableJob checks that a job that this pod cannot read is listed with the reason.
func TestUnreadableJob(t *testing.T) {
	t.Parallel()
	j := core.JobStatus{ID: "a", Schedule: core.Cron("0 9 * * *", "Mars/Base"), Problem: "no such zone"}
	x := newSnapshot(&admin.Survey{Now: time.Now(), Jobs: []core.JobStatus{j}}, time.Now())
	x.problems = x.Problems()
	x.health = []health.Health{x.Health(&j)}
	if o := x.summary(); len(o.Needs) != 1 || o.Needs[0].Kind != health.StateUnreadable || o.Needs[0].Detail != "no such zone" {
		t.Errorf("needs: %+v", o.Needs)
	}
	if r := rowOf(&j, &x.health[0]); r.Words == "" {
		t.Errorf("row: %+v", r)
	}
}

// TestOutputOfLiveRun checks that one endpoint serves a run's output both during the run and after
// it.
func TestOutputOfLiveRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a/b", "chatty"), hourly("new", "work"))
		run := b.read("POST", "/api/v1/jobs/a~b/runs", "")["run"].(string)
		time.Sleep(6 * time.Second)
		where := "/api/v1/runs/" + strings.Replace(run, "/", "~", 1) + "/output"
		if got := b.read("GET", where, ""); got["live"] != true || got["state"] != "started" || got["output"] != "<b>half</b> of it\n" {
			t.Errorf("during the run: %v", got)
		}
		b.read("POST", strings.Replace(where, "/output", "/cancel", 1), "")
		time.Sleep(10 * time.Second)
		if got := b.read("GET", "/api/v1/runs/a~b/output", ""); got["live"] != false || got["state"] != "cancelled" || got["wrote"] != 18.0 {
			t.Errorf("after the run: %v", got)
		}
		if w := b.send("GET", "/api/v1/runs/new/output", ""); w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), "no such run") {
			t.Errorf("output of a job that never ran: %d %s", w.Code, w.Body)
		}
	})
}

func TestStatusShowsFailureStreakAndHeldQueues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "bad"))
		b.read("POST", "/api/v1/jobs/a/runs", "")
		time.Sleep(5 * time.Second)
		b.read("PUT", "/api/v1/jobs/a/pause", "")
		b.read("PUT", "/api/v1/maintenance/hold", `{"reason": "x", "strict": true}`)
		time.Sleep(5 * time.Second)
		b.want(http.StatusOK, `"failure_streak":{"times":1`, "GET", "jobs/a", "")
		b.want(http.StatusOK, `"held":["default"],"held_strictly":["default"]`, "GET", "pods", "")
	})
}
