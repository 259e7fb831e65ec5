package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestMisplacedParametersChangeNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("a", "work"))
		if err := admin.New(b.s).Hold(t.Context(), admintype.Hold{Reason: "fleet"}); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ method, path, body, remedy string }{
			{"POST", "/jobs/a/backfills?dry_run=true", `{"from": "1999-01-01T00:00:00Z", "to": "1999-01-02T00:00:00Z"}`, "move it to the JSON body"},
			{"PUT", "/jobs/a/pause?until=2100-01-01T00:00:00Z", "", "move it to the JSON body"},
			{"PUT", "/maintenance/hold?queue=billing", `{"reason": "other"}`, "move it to the JSON body"},
			{"DELETE", "/maintenance/hold", `{"queue": "billing"}`, "move it to the query string"},
			{"DELETE", "/jobs/a?dry_run=true", "", "has no dry run"},
			{"DELETE", "/jobs/a", `{"dry_run": true}`, "has no dry run"},
			{"POST", "/jobs/a/runs?customer=C-7", "", "send a job's parameters in the JSON body"},
			{"POST", "/jobs/a/runs", `{"customer": "C-7"}`, "send a job's parameters in the JSON body"},
			{"POST", "/jobs/a/runs?customer=C-7;C-8", "", "the query string is invalid"},
			{"PUT", "/jobs/a/pause?for=1h", "", "fields of the JSON body: reason, until"},
			{"POST", "/task-changes?customer=C-7", `{}`, "has no such parameter"},
			{"DELETE", "/jobs/a/backfills?from=1999-01-01T00:00:00Z", "", "remove it to make the whole change"},
			{"PUT", "/maintenance/hold?queues=billing", `{"reason": "other"}`, "has no such parameter"},
			{"DELETE", "/maintenance/hold?queues=billing", "", "query parameters: queue"},
			{"DELETE", "/maintenance/hold", `{"queues": "billing"}`, "query parameters: queue"},
			{"DELETE", "/maintenance/hold", "queue=billing", "takes no body"},
		} {
			if w := b.send(c.method, "/api/v1"+c.path, c.body); w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), c.remedy) {
				t.Errorf("%s %s: %d %s", c.method, c.path, w.Code, w.Body)
			}
		}
		if j, err := b.s.Job(t.Context(), "a"); err != nil || j.Paused != nil || len(j.Fills)+len(j.Pending) > 0 {
			t.Errorf("the job was changed: %+v, %v", j, err)
		}
		if m, err := admin.New(b.s).Maintenance(t.Context()); err != nil || len(m.Holds) != 1 || m.Holds[0].Reason != "fleet" {
			t.Errorf("the holds were changed: %+v, %v", m, err)
		}
		b.read("DELETE", "/api/v1/jobs/a?trace=1", `{"note": "unrelated"}`)
	})
}
