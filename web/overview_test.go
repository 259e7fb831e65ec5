package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestPausedJobHasNotRecovered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("broken", "bad"))
		b.read("POST", "/api/v1/jobs/broken/runs", "")
		time.Sleep(2 * time.Second)
		b.want(http.StatusOK, `"failing":1`, "GET", "overview", "")
		if err := b.s.Pause(t.Context(), "broken", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		b.want(http.StatusOK, `"recovered_count":0`, "GET", "overview", "")
	})
}
