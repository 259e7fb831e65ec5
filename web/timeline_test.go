package web

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTimelineStartsWithTheJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const today = "day?from=2000-01-01T00:00:00Z"
		advanceTime(30*time.Minute - 5*time.Second)
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/calendars/c", `{"days": [{"day": "1999-12-31"}]}`)
		b.read("PUT", "/api/v1/jobs/a", `{"handler": "work", "schedule": "cron */30 * * * * UTC", "days_off": ["c"]}`)
		b.want(http.StatusOK, `"bins":[0,0,0,1,0,0,1,0`, "GET", today, "")
		b.want(http.StatusOK, `"total":0`, "GET", "day/2000-01-01T00:00:00Z", "")
		b.want(http.StatusOK, `"off":[]`, "GET", "day?from=1999-12-31T00:00:00Z", "")

		// The run at 00:30 stays, and neither a new schedule nor a new job reaches into the past.
		advanceTime(10 * time.Second)
		b.read("PUT", "/api/v1/jobs/a", `{"handler": "work", "schedule": "cron */10 * * * * UTC"}`)
		b.read("PUT", "/api/v1/jobs/b", `{"handler": "work", "schedule": "cron */10 * * * * UTC"}`)
		b.want(http.StatusOK, `"bins":[0,0,0,1,2,2,2`, "GET", today, "")
		b.want(http.StatusOK, `"total":1`, "GET", "day/2000-01-01T00:30:00Z", "")

		b.read("PUT", "/api/v1/jobs/b/pause", `{}`)
		b.want(http.StatusOK, `"bins":[0,0,0,1,1,1,1`, "GET", today, "")
		b.want(http.StatusOK, `"total":1`, "GET", "day/2000-01-01T00:40:00Z", "")
	})
}

func TestTimelineCountsProblemsWithoutOutcomes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("fine", "work"), core.Job{ID: "frequent", Handler: "unknown", Schedule: core.Every(time.Minute)})
		for i := range shownLane {
			b.put(core.Job{ID: fmt.Sprint("join", i), Handler: "work", Schedule: core.Manual(), Requires: []string{"fine", "gone"}})
		}
		advanceTime(time.Second)
		b.want(http.StatusOK, `"problem_kind":"job-blocked","severity":"severe"`, "GET", "day", "")
		b.want(http.StatusOK, `"problem_kind":"job-unserved"`, "GET", "day", "")
		b.want(http.StatusOK, `"others":2,"hidden":1,"wrong":17`, "GET", "overview", "")
		b.want(http.StatusOK, `"wrong":0`, "GET", "day?from=1999-12-01T00:00:00Z", "")
		b.want(http.StatusOK, `"wrong":0`, "GET", "day?from=2000-02-01T00:00:00Z", "")
	})
}
