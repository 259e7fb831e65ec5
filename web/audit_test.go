package web

import (
	"net/http"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRollbackWarnsThatADeletedJobLosesItsCounts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.want(http.StatusCreated, "", "PUT", "jobs/limited", `{"schedule": "every 1h", "max_runs": 3}`)
		b.want(http.StatusOK, "", "PATCH", "jobs/limited", `{"priority": 1}`)
		if resp := b.read("POST", "/api/v1/jobs/limited/rollback", `{}`); resp["warnings"] != nil {
			t.Errorf("the rollback of an edit has the warnings %v", resp["warnings"])
		}
		if err := b.s.Delete(t.Context(), "limited"); err != nil {
			t.Fatal(err)
		}
		b.want(http.StatusOK, `"warnings":["the deleted job is restored; its counts start at zero, also for max_runs"]`, "POST", "jobs/limited/rollback", `{}`)
	})
}
