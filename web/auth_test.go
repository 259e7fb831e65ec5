package web

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestAuthentication checks bearer tokens, session cookies and custom authentication.
func TestAuthentication(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Token: "write-token", ReadToken: "read-token"})
		b.put(hourly("a", "work"))
		forged := func(text string) []string {
			return []string{"Cookie", cookieName("key") + "=" + encryptCookie("key", text), sessionKeyHeader, "key"}
		}
		bearer := func(token string) []string { return []string{"Authorization", "Bearer " + token} }
		tomorrow := time.Now().Add(24 * time.Hour).Unix()
		for _, c := range []struct {
			name         string
			headers      []string
			read, change int
		}{
			{"nobody", nil, 401, 401},
			{"a wrong token", bearer("x"), 401, 401},
			{"no token at all", bearer(""), 401, 401},
			{"a reader", bearer("read-token"), 200, 403},
			{"a writer", bearer("write-token"), 200, 202},
			{"a reader's browser", b.signIn("read-token"), 200, 403},
			{"a writer's browser", b.signIn("write-token"), 200, 202},
			{"a forged cookie", forged(signExpiry("guess", tomorrow)), 401, 401},
			{"an extended cookie", forged(strings.Replace(signExpiry("read-token", tomorrow), ".", "0.", 1)), 401, 401},
			{"a cookie of last year", forged(signExpiry("write-token", 900000000)), 401, 401},
			{"the token as a cookie", forged("read-token"), 401, 401},
		} {
			read, change := b.send("GET", "/api/v1/jobs", "", c.headers...), b.send("POST", "/api/v1/jobs/a/runs", "", c.headers...)
			if read.Code != c.read || change.Code != c.change {
				t.Errorf("%s: read status %d, write status %d; want %d, %d", c.name, read.Code, change.Code, c.read, c.change)
			}
			if c.read == 200 && strings.Contains(read.Body.String(), `"read_only":true`) != (c.change == 403) {
				t.Errorf("%s: wrong read_only value: %s", c.name, read.Body)
			}
		}
		for path, want := range map[string]int{"/": 200, "/app.js": 200, "/healthz": 200, "/readyz": 200, "/metrics": 401, "/api/v1/openapi.json": 401, "/none": 404} {
			if w := b.send("GET", path, ""); w.Code != want {
				t.Errorf("%s without a token: %d, want %d", path, w.Code, want)
			}
		}
	})
}

// TestCrossOriginAndHostChecks checks the protection against cross-site request forgery and DNS
// rebinding.
func TestCrossOriginAndHostChecks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		named := Handler(b.s, &Options{Hosts: []string{"belfry.example"}, User: func(*http.Request) (string, bool) { return "", true }})
		b.put(hourly("a", "work"))
		if w := b.send("POST", "/api/v1/jobs/a/runs", "", "Sec-Fetch-Site", "cross-site"); w.Code != http.StatusForbidden {
			t.Errorf("another site runs a job: %d", w.Code)
		}
		if w := b.send("POST", "/api/v1/jobs/a/runs", "", "Origin", "https://evil.example"); w.Code != http.StatusForbidden {
			t.Errorf("another origin runs a job: %d", w.Code)
		}
		for host, want := range map[string][2]int{ // expected status without and with Options.Hosts
			"localhost:8080": {200, 200}, "127.0.0.1": {200, 200}, "[::1]:80": {200, 200}, "belfry.example": {421, 200}, "evil.example": {421, 421},
			"127.0.0.1.evil.example:8080": {421, 421}, "": {421, 421},
		} {
			for i, h := range []http.Handler{b.handler, named} {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/jobs", http.NoBody)
				r.Host = host
				if i == 0 {
					r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080}))
				}
				w := httptest.NewRecorder()
				h.ServeHTTP(w, r)
				if w.Code != want[i] {
					t.Errorf("host %q: %d, want %d", host, w.Code, want[i])
				}
			}
		}
	})
}

// TestHeaders checks the dashboard's Content-Security-Policy, caching and download size. The files
// may contain no external URLs other than examples.
func TestHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		size := 0
		files, err := dashboard.ReadDir("dashboard")
		if err != nil || len(files) < 10 {
			t.Fatal(err, files)
		}
		lazy := []string{ // these pages load on first use
			"calendars.js", "log.js", "history.js", "audit.js", "admin.js", "tasks.js", "queues.js", "task_row.js", "task_bulk.js",
			"task_errors.js", "tasks.css", "runs.js", "runs.css",
			"maintenance.js", "tokens.js", "edit.js", "durations.js", "log_source.js", "output.css", "join.js", "schedule_fields.js",
			"groups.js", "overrides.js", "backfill.js", "job.js", "run_form.js", "fields.js", "builtin.js", "output.js",
		}
		for _, file := range files {
			name := strings.TrimSuffix(file.Name(), "index.html")
			w := b.send("GET", "/"+name, "")
			if !slices.Contains(lazy, name) {
				size += w.Body.Len()
			}
			text := strings.NewReplacer("http://www.w3.org/", "", "https://example.com/", "").Replace(w.Body.String())
			if w.Code != 200 || !strings.Contains(w.Header().Get("Content-Security-Policy"), "default-src 'none'") || strings.Contains(text, "http://") || strings.Contains(text, "https://") {
				t.Errorf("%s: %d %v", name, w.Code, w.Header())
			}
			if again := b.send("GET", "/"+name, "", "If-None-Match", w.Header().Get("ETag")); again.Code != http.StatusNotModified {
				t.Errorf("%s is sent again: %d", name, again.Code)
			}
		}
		if size > 100_000 {
			t.Errorf("the first visit downloads %d bytes", size)
		}
	})
}

// TestMetrics checks that labels contain no job IDs or user-supplied text, and that the number of
// handler label values is limited.
func TestMetrics(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour - 5*time.Second) // simulated time costs no CPU until a pod runs
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"), hourly("b", "bad"))
		time.Sleep(time.Minute)
		text := b.send("GET", "/metrics", "").Body.String()
		for _, want := range []string{
			`belfry_fire_times_total{handler="work",outcome="succeeded"} 1`, `belfry_fire_times_total{handler="bad",outcome="failed"} 1`,
			`belfry_jobs{state="failing"} 1`, `belfry_jobs{state="overdue"} 0`, `belfry_pods{state="serving"} 1`, `belfry_slots 256`, `belfry_store_up 1`,
			`belfry_run_duration_seconds_count{handler="work"}`, `belfry_start_delay_seconds_count 2`,
		} {
			if !strings.Contains(text, want) {
				t.Errorf("%s is not in\n%s", want, text)
			}
		}
	})
}

func TestHandlerRefusesByDefault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"))
		named := b.as("ops", admintype.RoleAdmin, admintype.Grant{})
		for _, opts := range []*Options{nil, {}, {ReadOnly: true}, {Trust: nobody}} {
			b.handler = Handler(b.s, opts)
			for request, want := range map[string]int{
				"GET /api/v1/jobs": 401, "POST /api/v1/jobs/a/runs": 401, "POST /api/v1/rpc/Put": 401, "GET /metrics": 401,
				"GET /healthz": 200, "GET /": 200,
			} {
				method, path, _ := strings.Cut(request, " ")
				if w := b.send(method, "http://localhost"+path, ""); w.Code != want {
					t.Errorf("%+v: %s: status %d, want %d", opts, request, w.Code, want)
				}
			}
			if w := b.send("GET", "/api/v1/jobs", "", named...); w.Code != http.StatusOK {
				t.Errorf("%+v: a named token gets status %d", opts, w.Code)
			}
		}
	})
}
