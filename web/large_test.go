package web

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/collector"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A meteredStore counts reads, and can slow down the reads of jobs.
type meteredStore struct {
	core.Store

	calls, records atomic.Int64
	delay          time.Duration // for each listing of jobs
	down           bool          // Sessions does not respond
}

func metered[T any](s *meteredStore, list []T, err error) ([]T, error) {
	s.calls.Add(1)
	s.records.Add(int64(len(list)))
	return list, err
}

func (s *meteredStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	list, err := s.Store.Get(ctx, q)
	return metered(s, list, err)
}

func (s *meteredStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	list, err := s.Store.Due(ctx, q)
	return metered(s, list, err)
}

func (s *meteredStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	if strings.HasPrefix(q.Prefix, "job/") {
		<-time.After(s.delay)
	}
	list, err := s.Store.List(ctx, q)
	return metered(s, list, err)
}

func (s *meteredStore) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	list, err := s.Store.Log(ctx, q)
	return metered(s, list, err)
}

func (s *meteredStore) Sessions(ctx context.Context) ([]core.Session, error) {
	if s.down {
		<-ctx.Done()
	}
	list, err := s.Store.Sessions(ctx)
	return metered(s, list, err)
}

// client returns a fixture with a new handler, whose scheduler does not run.
func (b *fixture) client() (*fixture, *meteredStore) {
	b.t.Helper()
	store := &meteredStore{Store: b.store}
	s, err := core.New(store, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	return &fixture{t: b.t, s: s, handler: Handler(s, &Options{Trust: everybody, Logger: slog.New(slog.DiscardHandler)})}, store
}

func userID(i int) string { return fmt.Sprintf("user-%06d", i) }

// putUsers adds jobs that are not due soon, and waits until a pod has counted them.
func (b *fixture) putUsers(n int, edit func(i int, j *core.Job)) {
	b.t.Helper()
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: userID(i), Handler: "work", Schedule: core.Every(240 * time.Hour).From(time.Now().Add(time.Hour + time.Duration(i)*time.Second))}
		if edit != nil {
			edit(i, &jobs[i])
		}
	}
	b.put(jobs...)
	b.read("GET", "/api/v1/overview", "")
	advanceTime(15 * time.Second)
}

// advanceTime advances the fake clock of a synctest bubble by d. It also waits for the work that is
// due at the same instant, such as a heartbeat, so that goroutine order does not affect the test.
func advanceTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// events returns what /events sends while during runs.
func (b *fixture) events(during func()) string {
	ctx, cancel := context.WithCancel(b.t.Context())
	w, done := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(done)
		b.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/events", http.NoBody))
	}()
	synctest.Wait()
	during()
	cancel()
	<-done
	return w.Body.String()
}

// readsOfRoutes returns the store calls and records of each route, as the first request of a handler.
func readsOfRoutes(t *testing.T, jobs int) map[string][2]int64 {
	t.Helper()
	b, reads := newFixture(t, Options{}), map[string][2]int64{}
	b.read("PUT", "/api/v1/calendars/x", `{"days": []}`)
	b.putUsers(jobs, nil)
	measure := func(method, path, body string) {
		c, store := b.client()
		if path == "/api/v1/events" {
			c.events(func() {})
		} else if w := c.send(method, path, body); w.Code >= http.StatusBadRequest && path != "/api/v1/session" { // there is no token to sign in with
			t.Errorf("%s %s: %d %s", method, path, w.Code, w.Body)
		}
		path, _, _ = strings.Cut(path, "@")
		reads[method+" "+path] = [2]int64{store.calls.Load(), store.records.Load()}
	}
	for _, path := range []string{"/metrics", "/api/v1/jobs?q=is:failing", "/api/v1/jobs?q=is:finished", "/api/v1/jobs?q=nothing", "/api/v1/jobs?q=user-010900"} {
		measure("GET", path, "")
	}
	bodies := map[string]string{
		"PUT " + pathJob: `{"handler": "work", "schedule": "every 1h"}`, "POST " + pathTasks: `{"handler": "work"}`, "PUT " + pathCal: `{"days": []}`,
		"POST " + pathJob + "/backfills": `{"from": "1999-12-31T00:00:00Z", "to": "1999-12-31T01:00:00Z"}`, "PATCH " + pathTask: `{"at": "2001-01-01T00:00:00Z"}`,
		"POST " + pathTokens: `{"name": "x", "role": "viewer"}`, "PUT " + pathHold: `{"reason": "x"}`,
		"PUT " + pathGroupOverride: `{"hold": true}`, "PUT " + pathQueueOverride: `{"rate": "5/1s"}`,
		"POST " + pathTaskBatches: `{"tasks": [{"handler": "work"}]}`, "POST " + pathTaskChanges: `{"action": "cancel", "handler": "none"}`,
	}
	for i, r := range routeTable() {
		if r.method == http.MethodDelete && r.path == pathCal {
			continue // it has to check every job, as does a PUT without dry_run
		}
		if slices.ContainsFunc(archiveRoutes(), func(a route) bool { return a.path == r.path }) {
			continue // it reads the archive and at most one job
		}
		id, run := fmt.Sprint("job-", i), ""
		switch {
		case r.path == pathTask+"/retry", r.path == pathTask+"/outcome":
			b.enqueue(1, core.Task{ID: id, Handler: "bad", Retry: core.Retry{Max: -1}})
			id = "bad," + id
		case r.path == pathTask:
			b.enqueue(1, core.Task{ID: id, Handler: "work", At: time.Now().Add(time.Hour)})
			id = "work," + id
		case strings.HasPrefix(r.path, pathRun):
			b.put(hourly(id, "slow"))
			run = fmt.Sprint(b.read("POST", "/api/v1/jobs/"+id+"/runs", "")["run"])
		case r.path == pathJob+"/rollback":
			b.put(hourly(id, "work"))
			b.read("DELETE", "/api/v1/jobs/"+id, "")
		default:
			b.put(hourly(id, "work"))
		}
		advanceTime(time.Second)
		path := strings.NewReplacer("/pods/{name}", "/pods/p", "{id}", id, "{run}", run, "{name}", "x", "{at}", "2000-01-01T01:00:00Z").Replace(r.path)
		path += map[string]string{pathCal: "?dry_run=true", "/schedules/preview": "?text=every+1h"}[r.path]
		measure(r.method, "/api/v1"+path, bodies[r.method+" "+r.path])
	}
	return reads
}

func TestRelease_ReadsDoNotGrowWithTheJobs(t *testing.T) {
	t.Parallel()
	var few, many map[string][2]int64
	bubble.Test(t, func(t *testing.T) { few = readsOfRoutes(t, 11_000) })
	bubble.Test(t, func(t *testing.T) { many = readsOfRoutes(t, 16_000) })
	for route, n := range many {
		if n[0] > few[route][0] || n[1] > few[route][1] {
			t.Errorf("%s: the calls and records grew from %v to %v", route, few[route], n)
		}
		if strings.Contains(route, "/jobs/") && n[1] > 50 || route == "GET /api/v1/jobs" && n[1] > 250 {
			t.Errorf("%s read %d records", route, n[1])
		}
	}
}

// search follows the cursors of a search, and returns all IDs and the first page.
func (b *fixture) search(q string) (ids []string, first jobList) {
	b.t.Helper()
	for after := ""; ; {
		var list jobList
		w := b.send("GET", "/api/v1/jobs?limit=1000&q="+url.QueryEscape(q)+"&after="+url.QueryEscape(after), "")
		if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil || w.Code != http.StatusOK {
			b.t.Fatal(err, w.Body)
		}
		for i := range list.Jobs {
			ids = append(ids, list.Jobs[i].ID)
		}
		if after == "" {
			first = list
		}
		if after = list.After; after == "" {
			return ids, first
		}
	}
}

func TestRelease_LargeCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(core.Job{ID: "a/user-010900", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{userID(7000)}})
		b.put(hourly(userID(7000), "work"))
		b.want(200, `"upstream":[{"id":"a/user-010900"`, "GET", "jobs/"+userID(7000), "")
		b.want(422, "cursor has expired", "GET", "jobs?q=a&after="+phaseRest, "")
		b.read("PUT", "/api/v1/calendars/x", `{"days": []}`)
		time.Sleep(time.Second)
		b.putUsers(11_000, func(i int, j *core.Job) {
			switch {
			case i == 9000:
				j.Handler = "bad"
			case i >= 10_990:
				j.Handler, j.Group, j.DaysOff = "missing", "g", []string{"x"}
			}
		})
		events := b.events(func() {
			time.Sleep(time.Second / 2) // the changes must be later than the first snapshot
			b.read("POST", "/api/v1/jobs/"+userID(9000)+"/runs", "")
			b.read("PUT", "/api/v1/jobs/"+userID(8000)+"/pause", "")
			time.Sleep(5 * time.Second)
			b.read("DELETE", "/api/v1/jobs/"+userID(8000)+"/pause", "")
			time.Sleep(5 * time.Second)
		})
		for kind, n := range map[string]int{"partial": 1, "ended": 1, "paused": 1, "resumed": 1, "added": 0, "deleted": 0} {
			if strings.Count(events, "event: "+kind+"\n") != n {
				t.Errorf("want %d %s events in:\n%s", n, kind, events)
			}
		}
		b.checkLargeSearches()
		b.want(200, `"states":{"failing":1,"unserved":10,"waiting":10990}`, "GET", "overview", "")
		b.want(200, "No pod can run 10 jobs", "GET", "overview", "")
		b.want(200, `"census":{"jobs":11001,"counted":"2000`, "GET", "day", "")
		b.want(200, `{"name":"g","limit":1,"jobs":10}`, "GET", "groups", "")
		b.want(200, `"jobs":10}`, "GET", "calendars", "")
		b.want(200, `"upstream":[{"id":"a/user-010900"`, "GET", "jobs/"+userID(7000), "")
		b.wantMetrics(`belfry_jobs{state="waiting"} 10990`, `belfry_jobs{state="unserved"} 10`, "belfry_store_up 1")

		c, store := b.client()
		c.want(200, `"upstream"]`, "GET", "jobs/"+userID(7000), "")
		store.delay = 5 * time.Second
		c.want(503, "belfry calendar put NAME FILE", "PUT", "calendars/x", `{"days": []}`)
		c.want(503, "problem:unfinished", "DELETE", "calendars/x", "")
	})
}

func (b *fixture) checkLargeSearches() {
	t := b.t
	if ids, first := b.search(""); len(ids) != 11_001 || len(slices.Compact(ids)) != 11_001 || first.Total != 11_001 || first.Census.StoppedEarly {
		t.Errorf("all jobs: %d IDs, total %d", len(ids), first.Total)
	}
	if ids, first := b.search("user-010900"); !slices.Equal(ids, []string{"user-010900", "a/user-010900"}) || len(first.Jobs) != 1 || !first.Census.LowerBounds {
		t.Errorf("a search for an ID: %v, %+v", ids, first)
	}
	if ids, _ := b.search("user-00"); len(ids) != 10_000 {
		t.Errorf("a search for a prefix found %d jobs", len(ids))
	}
	if ids, first := b.search("is:failing"); !slices.Equal(ids, []string{userID(9000)}) || first.After != "" || first.Total != 1 {
		t.Errorf("the failing jobs: %v, %+v", ids, first)
	}
	if ids, first := b.search("is:unserved"); len(ids) != 10 || !first.Census.StoppedEarly || first.Total != 10 {
		t.Errorf("the unserved jobs: %v, %+v", ids, first)
	}
	for _, word := range []string{"\xff\x00", "work~", strings.Repeat("x", 5000)} {
		if ids, _ := b.search(word); len(ids) > 0 {
			t.Errorf("%q matches %v", word, ids)
		}
	}
}

func TestSlowSurveyIsNoOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, store := newFixture(t, Options{}).client()
		store.delay = collector.ScrapeTimeout + time.Millisecond
		c.wantMetrics("belfry_store_up 1")
		store.down = true
		c.wantMetrics("belfry_store_up 0")
	})
}

func TestRelease_MoreFailuresThanASurveyHolds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const failing = 1500
		b := newFixture(t, Options{})
		b.putUsers(11_000, func(i int, j *core.Job) {
			if i >= 11_000-failing {
				j.Handler, j.Schedule = "bad", core.Every(240*time.Hour).From(time.Now().Add(20*time.Second))
			}
		})
		time.Sleep(time.Minute)
		ids, first := b.search("is:failing")
		if len(ids) != failing || first.Total != failing || !slices.Contains(first.Census.Truncated, "failing") {
			t.Errorf("%d IDs, total %d, %+v", len(ids), first.Total, first.Census)
		}
		b.want(200, "jobs also failed", "GET", "overview", "")
		b.want(200, fmt.Sprintf(`"wrong":%d`, failing), "GET", "day", "")
	})
}

func TestHeavy_StateFilterIsCompleteBeforeTheFirstCount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		jobs := make([]core.Job, 12_000)
		for i := range jobs {
			jobs[i] = hourly(userID(i), "work")
		}
		b.put(jobs...)
		last := jobs[len(jobs)-1].ID
		if err := b.s.Pause(t.Context(), last, "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		if ids, _ := b.search("is:paused"); len(ids) != 1 || ids[0] != last {
			t.Errorf("paused jobs: %q", ids)
		}
	})
}

// A new failure is on the first page, even before the first census has reached the job.
func TestHeavy_FailureBeforeFirstCensus(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.putUsers(11_000, func(i int, j *core.Job) {
			if i == 10_900 {
				j.Handler = "bad"
			}
		})
		if _, err := b.s.RunNow(t.Context(), userID(10_900)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		b.want(200, `"id":"`+userID(10_900), "GET", "jobs?q=is:failing", "")
		if ids, _ := b.search("is:failing"); len(ids) != 1 {
			t.Errorf("the failing jobs: %v", ids)
		}
	})
}
