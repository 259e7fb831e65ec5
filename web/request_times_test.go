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
		const problem = "the value is not a valid timestamp"
		for _, value := range []string{`""`, `5`} {
			b.want(http.StatusUnprocessableEntity, "Expires: "+problem, "POST", "tokens", `{"name":"z","role":"viewer","Expires":`+value+`}`)
			b.want(http.StatusUnprocessableEntity, "until: "+problem, "PUT", "maintenance/hold", `{"reason":"x","until":`+value+`}`)
			b.want(http.StatusUnprocessableEntity, "until: "+problem, "PUT", "jobs/a/pause", `{"until":`+value+`}`)
		}
		b.want(http.StatusUnprocessableEntity, "at: "+problem, "POST", "tasks", `{"handler":"x","at":""}`)
		b.want(http.StatusCreated, "", "POST", "tasks", `{"handler":"x","at":"0001-01-01T00:00:00Z"}`)
		for _, noEnd := range []string{`null`, `"0001-01-01T00:00:00Z"`} { // a Go client sends the zero time for an unset field
			b.want(http.StatusOK, "", "PUT", "maintenance/hold", `{"reason":"x","until":`+noEnd+`}`)
		}
	})
}
