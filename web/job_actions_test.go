package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// shows checks whether a successful response contains text.
func (b *fixture) shows(method, path, body, text string, want bool) {
	b.t.Helper()
	if got := fmt.Sprint(b.read(method, "/api/v1/"+path, body)); strings.Contains(got, text) != want {
		b.t.Errorf("%s %s: contains %q should be %t: %s", method, path, text, want, got)
	}
}

func TestUndoneSkipIsHidden(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"))
		b.shows("POST", "jobs/a/skips", "{}", "count:1", true)
		for _, skipped := range []bool{true, false} {
			time.Sleep(5 * time.Second)
			b.shows("GET", "jobs/a", "", "skips:", skipped)
			b.shows("GET", "runs", "", "skipped", skipped)
			b.shows("GET", "day", "", "kind:skipped", skipped)
			b.shows("DELETE", "jobs/a/skips", "", "through:", skipped)
		}
		b.shows("POST", "jobs/a/backfills", `{"from":"1970-01-01T00:00:00Z","to":"1970-01-01T03:00:00Z","dry_run":true}`, "count:3", true)
	})
}

func TestLateOneOffIsCancelledAfterDelete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const fire = "1999-12-31T23:59:30Z"
		b := newFixture(t, Options{})
		b.shows("GET", "schedules/preview?text=at+"+fire, "", "utc:"+fire, true)
		b.read("PUT", "/api/v1/jobs/a", `{"handler":"chatty","schedule":"at `+fire+`"}`)
		time.Sleep(10 * time.Second)
		b.read("DELETE", "/api/v1/jobs/a", "")
		if w := b.send("GET", "/api/v1/jobs/a", ""); w.Code != http.StatusNotFound {
			t.Errorf("GET of the deleted job: %d", w.Code)
		}
		b.shows("GET", "runs/a@"+fire, "", "verdict:started", true)
		b.shows("GET", "runs/a@"+fire+"/output", "", "half", true)
		b.read("POST", "/api/v1/runs/a@"+fire+"/cancel", "{}")
		time.Sleep(10 * time.Second)
		b.shows("GET", "jobs/a/runs", "", "kind:cancelled", true)
	})
}
