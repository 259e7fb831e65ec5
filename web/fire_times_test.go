package web

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestUnionKeepsTheZoneOfEachPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const union = "cron 0 22 * * * America/New_York; cron 0 7 * * * Asia/Seoul"
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/calendars/c", `{"days": [{"day": "2000-01-02", "name": "rest"}]}`)
		b.want(http.StatusCreated, "", "PUT", "jobs/a", `{"handler": "work", "schedule": "`+union+`", "days_off": ["c"]}`)
		preview := "schedules/preview?days_off=c&zone=Asia/Seoul&text=0+22+*+*+*+America/New_York%3B+0+7+*+*+*"
		for _, path := range []string{"jobs/a", preview} {
			b.want(http.StatusOK, `"schedule":"`+union+`"`, "GET", path, "")
			b.want(http.StatusOK, `"zone":""`, "GET", path, "")
			b.want(http.StatusOK, "Sat 2000-01-01 22:00:00 EST", "GET", path, "")
			b.want(http.StatusOK, "Mon 2000-01-03 07:00:00 KST", "GET", path, "")
			b.want(http.StatusOK, `"off":[{"utc":"2000-01-01T22:00:00Z","local":"Sun 2000-01-02 07:00:00 KST","note":"rest"}]`, "GET", path, "")
		}
		b.want(http.StatusOK, `"kind":"off"`, "GET", "day?from=2000-01-01T00:00:00Z", "")
		b.want(http.StatusOK, `"total":0`, "GET", "day/2000-01-01T22:00:00Z", "")
		b.want(http.StatusOK, `"total":1`, "GET", "day/2000-01-02T03:00:00Z", "")

		// Midnight UTC on January 2 is still January 1 in New York, so the job fires then.
		b.want(http.StatusOK, `"off":[]`, "GET", "schedules/preview?days_off=c&text=0+0+2+1+*%3B+0+19+1+1+*+America/New_York", "")
		b.want(http.StatusOK, `"zone":"Asia/Seoul"`, "GET", "schedules/preview?zone=Asia/Seoul&text=every+1h%3B+0+7+*+*+*", "")
		b.want(http.StatusUnprocessableEntity, "part 2: ", "GET", "schedules/preview?text=every+1h%3B+soon", "")
		b.want(http.StatusUnprocessableEntity, "every job can be run manually", "PATCH", "jobs/a", `{"schedule": "every 1h; manual"}`)
	})
}

func TestUnionOfCloseFireTimesIsInTheTimeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/jobs/a", `{"handler": "work", "schedule": "cron 0 1 * * * UTC; cron 1 1 * * * UTC"}`)
		b.want(http.StatusOK, `"bins":[0,0,0,0,0,0,2,0`, "GET", "day?from=2000-01-01T00:00:00Z", "")
		b.want(http.StatusOK, `{"fire":"2000-01-01T01:01:00Z","kind":"ahead"}`, "GET", "day", "")
	})
}

func TestAfterCompletionShowsItsOneFireTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/jobs/a", `{"handler": "work", "schedule": "every 35m after completion"}`)
		b.read("PUT", "/api/v1/jobs/b", `{"handler": "slow", "schedule": "every 35m after completion"}`)
		time.Sleep(10 * time.Second)

		job := b.read("GET", "/api/v1/jobs/a", "")
		next, _ := job["next"].(string)
		if ahead, _ := job["ahead"].([]any); len(ahead) != 1 || !strings.HasPrefix(next, "2000-01-01T00:35:") || job["awaits_completion"] != nil {
			t.Errorf("the idle job: %v", job)
		}
		b.want(http.StatusOK, `"ahead":[{"utc":"`+next, "GET", "jobs/a", "")
		b.want(http.StatusOK, `{"fire":"`+next+`","kind":"ahead"}`, "GET", "day", "")
		b.want(http.StatusOK, `"bins":[0,0,0,1,0,0,0,0`, "GET", "day?from=2000-01-01T00:00:00Z", "")
		b.want(http.StatusOK, `"total":1`, "GET", "day/2000-01-01T00:30:00Z", "")
		b.want(http.StatusOK, `"after_completion":true`, "GET", "schedules/preview?text=every+5m+after+completion", "")

		b.want(http.StatusOK, `"awaits_completion":true`, "GET", "jobs/b", "")
		b.want(http.StatusOK, `"awaits_completion":true`, "GET", "jobs", "")
		b.want(http.StatusUnprocessableEntity, "skip until a future time", "POST", "jobs/b/skips", `{}`)
		b.want(http.StatusOK, `{"fire":"2000-01-02T00:00:00Z","through":"2000-01-02T00:00:00Z","count":0}`,
			"POST", "jobs/b/skips", `{"until": "2000-01-02T00:00:00Z"}`)
		for _, dryRun := range []string{"true", "false"} {
			b.want(http.StatusUnprocessableEntity, "run the job manually instead", "POST", "jobs/a/backfills",
				`{"from": "1999-01-01T00:00:00Z", "to": "1999-01-02T00:00:00Z", "dry_run": `+dryRun+`}`)
		}
		b.want(http.StatusUnprocessableEntity, `"field":"overlap"`, "PATCH", "jobs/a", `{"overlap": "queue"}`)
	})
}

func TestHeavy_EveryViewEndsAtMaxRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.read("PUT", "/api/v1/jobs/a", `{"handler": "work", "schedule": "cron 0 * * * * UTC", "max_runs": 3}`)
		b.read("POST", "/api/v1/jobs/a/skips", `{}`)
		for left := 3; left >= 0; left-- {
			time.Sleep(time.Hour + time.Minute)
			if ahead := b.read("GET", "/api/v1/jobs/a", "")["ahead"].([]any); len(ahead) != left {
				t.Errorf("the job lists %v, want %d fire times", ahead, left)
			}
			day := b.send("GET", "/api/v1/day?from=2000-01-01T00:00:00Z", "").Body.String()
			if n := strings.Count(day, `"kind":"ahead"`); n != left {
				t.Errorf("the timeline has %d upcoming fire times, want %d", n, left)
			}
			b.want(http.StatusOK, `"total":1`, "GET", "day/2000-01-01T04:00:00Z", "")
			b.want(http.StatusOK, `"total":0`, "GET", "day/2000-01-01T05:00:00Z", "")
		}
	})
}
