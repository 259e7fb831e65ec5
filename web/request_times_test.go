package web

import (
	"net/http"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestTimestampsInBodies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "x"))
		for value, problem := range map[string]string{
			`""`:                     `\"\" is not a valid timestamp`,
			`5`:                      `5 is not a valid timestamp`,
			`"0001-01-01T00:00:00Z"`: `\"0001-01-01T00:00:00Z\" is in the past`,
		} {
			b.want(http.StatusUnprocessableEntity, "expires: "+problem, "POST", "tokens", `{"name":"z","role":"viewer","Expires":`+value+`}`)
			b.want(http.StatusUnprocessableEntity, "until: "+problem, "PUT", "maintenance/hold", `{"reason":"x","until":`+value+`}`)
			b.want(http.StatusUnprocessableEntity, "until: "+problem, "PUT", "jobs/a/pause", `{"until":`+value+`}`)
		}
		b.want(http.StatusUnprocessableEntity, `at: \"\" is not`, "POST", "tasks", `{"handler":"x","at":""}`)
		b.want(http.StatusCreated, "", "POST", "tasks", `{"handler":"x","at":"0001-01-01T00:00:00Z"}`)
		b.want(http.StatusOK, "", "PUT", "maintenance/hold", `{"reason":"x","until":null,"since":"0001-01-01T00:00:00Z"}`)
	})
}
