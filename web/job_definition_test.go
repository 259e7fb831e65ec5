package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestResponseDescribesTheStoredDefinition covers the definitions that the scheduler ignores or completes.
func TestResponseDescribesTheStoredDefinition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		const path = "/api/v1/jobs/a"
		b.read("PUT", path, `{"schedule": "every 1h", "revision": 2}`)
		for _, c := range []struct {
			method, body string
			headers      []string
			ignored      bool
		}{
			{"PUT", `{"schedule": "every 2h", "revision": 1}`, nil, true},
			{"PUT", `{"schedule": "every 2h", "revision": 1}`, []string{"If-Match", "*"}, true},
			{"PATCH", `{"timeout": "5m", "revision": 1}`, nil, true},
			{"PUT", `{"schedule": "every 3h"}`, nil, false},
			{"PUT", `{"schedule": "every 4h", "revision": 3}`, nil, false},
		} {
			got := b.read(c.method, path, c.body, c.headers...)
			if stored := b.read("GET", path, ""); got["etag"] != stored["etag"] || (got["ignored"] != nil) != c.ignored || got["changed"] != nil {
				t.Errorf("%s %s: got %v, and the stored ETag is %v", c.method, c.body, got, stored["etag"])
			}
		}
		w := b.send("PUT", "/api/v1/jobs/old", `{"schedule": "at 1990-01-01T00:00:00Z"}`)
		if body := w.Body.String(); w.Code != http.StatusOK || !strings.Contains(body, `"ignored"`) || strings.Contains(body, `"created"`) {
			t.Errorf("an expired one-off job: %d %s", w.Code, body)
		}
	})
}

func TestEveryStoredPayloadIsEditable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
		wantPayload := func(want string) {
			t.Helper()
			if j, err := b.s.Job(t.Context(), "a"); err != nil || string(j.Payload.Bytes()) != want {
				t.Errorf("got the payload %.40s, want %.40s: %v", j.Payload.Bytes(), want, err)
			}
		}
		for _, payload := range []string{nested(600), nested(9990), `{"a":1,"a":2}`, "text"} {
			j := hourly("a", "x")
			j.Payload = core.Bytes([]byte(payload))
			b.put(j)
			b.want(http.StatusOK, `"changed":["priority"]`, "PATCH", "jobs/a", `{"priority":1}`)
			wantPayload(payload)
		}
		b.want(http.StatusOK, "", "PUT", "jobs/a", `{"schedule":"manual","payload":`+nested(9900)+`}`)
		wantPayload(nested(9900))
		b.want(http.StatusOK, "", "PATCH", "jobs/a", `{"payload": `+nested(600)+`}`)
		wantPayload(nested(600))
		b.want(http.StatusOK, "", "PATCH", "jobs/a", `{"payload":null}`)
		wantPayload("")
	})
}
