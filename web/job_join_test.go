package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestJoinShowsMissingAndUnlinkedJobs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.want(http.StatusCreated, `"warnings":["report will wait forever, because its required job a does not exist`,
			"PUT", "jobs/report", `{"handler": "work", "schedule": "manual", "requires": ["a", "b", "c"], "requires_within": "6h"}`)
		b.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), OnSuccess: []string{"report"}}, hourly("b", "work"))
		b.read("POST", "/api/v1/jobs/a/runs", "")
		time.Sleep(10 * time.Second)

		for _, path := range []string{"jobs/report", "jobs?q=report"} {
			b.want(http.StatusOK, `"words":"after a, b and c have succeeded within 6h of each other"`, "GET", path, "")
			b.want(http.StatusOK, `"join":{"succeeded":[{"job":"a","fire":"2000-`, "GET", path, "")
			b.want(http.StatusOK, `"missing":["b","c"]`, "GET", path, "")
		}
		b.want(http.StatusOK, `"unlinked":["b","c"]`, "GET", "jobs/report", "")
		b.want(http.StatusOK, `"absent":["c"]`, "GET", "jobs/report", "")

		b.read("PATCH", "/api/v1/jobs/b", `{"on_end": ["report"]}`)
		b.want(http.StatusOK, `"changed":["requires"]`, "PATCH", "jobs/report", `{"requires": ["a", "b"]}`)
		b.want(http.StatusOK, `"requires":["a","b"],"requires_within":"6h0m0s"`, "GET", "jobs/report", "")
		b.shows("GET", "jobs/report", "", "unlinked:", false)
		if resp := b.read("PATCH", "/api/v1/jobs/report", `{"priority": 1}`); resp["warnings"] != nil {
			t.Errorf("a correct join has the warnings %v", resp["warnings"])
		}
		b.want(http.StatusOK, "b has no on_success link to report", "PATCH", "jobs/b", `{"on_end": null}`)

		b.want(http.StatusUnprocessableEntity, `"field":"requires"`, "PATCH", "jobs/report", `{"schedule": "every 1h"}`)
		b.want(http.StatusUnprocessableEntity, "set requires as well", "PATCH", "jobs/report", `{"requires": null}`)
		b.want(http.StatusUnprocessableEntity, `"field":"requires_within"`, "PATCH", "jobs/report", `{"requires_within": "soon"}`)
	})
}

func TestCycleOfJoinsIsBlocked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		join := func(id, requires, next string) core.Job {
			return core.Job{ID: id, Handler: "work", Schedule: core.Manual(), Requires: []string{requires}, OnSuccess: []string{next}}
		}
		b.put(join("c1", "c2", "c3"), join("c2", "c3", "c1"), join("c3", "c1", "c2"))
		for _, path := range []string{"overview", "jobs/c1", "jobs?q=is:blocked"} {
			b.want(http.StatusOK, "waiting for c2 (in a cycle of joins: it requires c3, which requires c1)", "GET", path, "")
		}
	})
}
