package compat_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// requests are sent to both versions in this order. Each line has the expected status, the method,
// the path below /api/v1 and an optional body.
const requests = `
200 GET /jobs/fails
200 GET /jobs/fails/runs
200 GET /runs
200 GET /runs/fails
200 GET /runs/fails/output
200 GET /jobs
200 GET /pods
200 GET /groups
200 GET /overview
200 GET /schedules/preview?text=every+5m
201 PUT /calendars/holidays {"days":[{"day":"2099-12-24"}]}
200 GET /calendars
200 GET /calendars/holidays
201 PUT /jobs/a {"schedule":"cron 0 3 1 1 * UTC","handler":"log","queue":"none","days_off":["holidays"]}
200 PATCH /jobs/a {"timeout":"1m"}
422 PATCH /jobs/a {"priority":300}
200 POST /jobs/a/skips {"reason":"maintenance"}
200 POST /jobs/a/backfills {"from":"2020-01-01T00:00:00Z","to":"2023-01-01T00:00:00Z","dry_run":true}
202 POST /jobs/a/runs {}
204 PUT /jobs/a/pause {"reason":"maintenance"}
200 GET /jobs/a
204 DELETE /jobs/a/pause
204 DELETE /jobs/a
204 DELETE /calendars/holidays
404 GET /jobs/nobody
201 POST /tasks {"handler":"log","id":"a","queue":"none","at":"2099-01-01T00:00:00Z"}
200 GET /tasks
200 GET /jobs/log,a
200 PATCH /tasks/log,a {"at":"2099-02-01T00:00:00Z"}
422 POST /tasks/log,a/retry {}
204 DELETE /tasks/log,a
200 GET /failed-tasks
200 GET /groups/db
200 PATCH /jobs/works {"timeout":"1m"}
200 POST /jobs/works/rollback {}
200 GET /audit
200 POST /tokens {"name":"ci","role":"editor","prefixes":["billing/"]}
200 GET /tokens
204 DELETE /tokens/ci
200 PUT /maintenance/hold {"reason":"upgrade","queue":"none"}
204 PUT /pods/pod/cordon {"reason":"kernel"}
200 GET /maintenance
204 DELETE /maintenance/hold?queue=none
204 DELETE /pods/pod/cordon
200 POST /task-batches {"tasks":[{"handler":"log","id":"b","queue":"none","group":"g","ordered":true},{"id":"c"}]}
200 GET /tasks?state=waiting
200 POST /task-changes {"action":"cancel","queue":"none"}
404 GET /tasks/log,nobody/outcome
200 GET /me
200 PUT /groups/db/override {"limit":1,"reason":"campaign"}
200 PUT /queues/none/override {"rate":"50/1s"}
200 GET /task-groups
200 GET /maintenance
204 DELETE /groups/db/override
204 DELETE /queues/none/override
404 DELETE /queues/none/override
200 GET /recent-runs
201 PUT /jobs/resend {"schedule":"manual","handler":"log","queue":"none","params":[{"name":"who"}]}
202 POST /jobs/resend/runs {"params":{"who":"ann"}}
422 POST /jobs/resend/runs {"params":{"nobody":"1"}}
`

// testHTTP compares the OpenAPI description, the metrics and the responses to requests.
func testHTTP(t *testing.T, released, current string) {
	old, now := startAPI(t, released), startAPI(t, current)
	checkKept(t, "OpenAPI", 500, old.contract(t), now.contract(t))
	checkKept(t, "metrics", 40, old.metrics(t), now.metrics(t))
	for _, path := range []string{"/", "/healthz", "/readyz"} {
		if a := now.request(t, http.MethodGet, path, ""); a.code != http.StatusOK {
			t.Errorf("GET %s: status %d", path, a.code)
		}
	}
	for line := range strings.Lines(strings.TrimSpace(requests)) {
		f := append(strings.SplitN(strings.TrimSpace(line), " ", 4), "")
		status, method, path, body := f[0], f[1], "/api/v1"+f[2], f[3]
		a, b := old.request(t, method, path, body), now.request(t, method, path, body)
		if b.code != a.code && isDeliberate(line) {
			continue
		}
		if fmt.Sprint(a.code) != status || b.code != a.code {
			t.Errorf("%s: status %d, in the release %d, want %s\n%s", a.line, b.code, a.code, status, b.out)
		}
		for _, what := range lacks("$", a.json(t), b.json(t), false) {
			t.Errorf("%s: %s", a.line, what)
		}
	}
}

// checkKept checks that every item in before is also in after. To catch an empty comparison, it
// also requires a minimum number of items in before.
func checkKept(t *testing.T, what string, least int, before, after []string) {
	t.Helper()
	if len(before) < least {
		t.Errorf("%s: only %d items in the release", what, len(before))
	}
	for _, item := range before {
		if !slices.Contains(after, item) && !isDeliberate(item) {
			t.Errorf("%s: %s is gone", what, item)
		}
	}
}

// sharedToken gives read-write access to every server that the tests start.
const sharedToken = "a-shared-token-of-more-than-thirty-two-bytes"

// sharedTokenFile returns a file for --http-token-file.
func sharedTokenFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "shared-token")
	write(t, file, sharedToken)
	return file
}

// An api is the base URL of a pod's HTTP server.
type api string

// startAPI starts a pod on which a job has failed after a retry, so that every metric has a sample.
// The successful job takes more than a millisecond, because responses omit a duration of zero.
func startAPI(t *testing.T, bin string) api {
	t.Helper()
	x, addr := newScenario(t, redisStore(t)), proctest.QuietAddr(t)
	startServing(t, bin, x.s, "pod", "--http", addr, "--http-token-file", sharedTokenFile(t), "--http-job-metrics")
	x.do(bin, `job add fails --schedule manual --group db --retry-max 1 --retry-delay 100ms -- sh -c "echo broken; exit 3"
		job add works --schedule manual -- sleep 0.01
		job run fails
		job run works`)
	x.pending(bin, 0, "fails", "works")
	a := api("http://" + addr)
	for _, sample := range []string{`outcome="failed"} 1`, `outcome="succeeded"} 1`, `belfry_jobs{state="failing"} 1`, "belfry_running 0", "belfry_job_last_success"} {
		waitfor.Condition(t, "the metrics have "+sample, func() bool {
			return strings.Contains(a.request(t, http.MethodGet, "/metrics", "").out, sample)
		})
	}
	return a
}

func (a api) request(t *testing.T, method, path, body string) result {
	t.Helper()
	return a.requestAs(t, sharedToken, method, path, body)
}

// requestAs sends a request with a bearer token.
func (a api) requestAs(t *testing.T, token, method, path, body string) result {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, string(a)+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return result{line: method + " " + path, out: string(text), code: resp.StatusCode}
}

// metrics returns the type of each belfry metric, and each series with its labels.
func (a api) metrics(t *testing.T) []string {
	t.Helper()
	text := a.request(t, http.MethodGet, "/metrics", "").out
	return regexp.MustCompile(`(?m)^(# TYPE belfry_.*|belfry_\w+(\{.*\})?)`).FindAllString(text, -1)
}

// contract flattens the OpenAPI description into one line per route, parameter, status and field.
// The server generates that description from the table that it serves.
func (a api) contract(t *testing.T) []string {
	t.Helper()
	doc, _ := a.request(t, http.MethodGet, "/api/v1/openapi.json", "").json(t).(map[string]any)
	return slices.Concat(flatten("paths", doc["paths"]), flatten("components", doc["components"]))
}

// flatten lists every node of an OpenAPI value by its path. It leaves out prose and list order.
func flatten(path string, v any) []string {
	all := []string{path}
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			if _, text := member.(string); !text || name != "summary" && name != "description" {
				all = append(all, flatten(path+"."+name, member)...)
			}
		}
	case []any:
		for _, item := range v {
			parameter, _ := item.(map[string]any)
			name, _ := parameter["name"].(string)
			all = append(all, flatten(path+"["+name+"]", item)...)
		}
	case nil:
	default:
		all = append(all, fmt.Sprint(path, " = ", v))
	}
	return all
}
