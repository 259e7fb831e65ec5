package admin_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestAuditEntriesAreKept checks that a job keeps its latest audit entries. Anonymous requests and
// requests that change nothing are not recorded.
func TestAuditEntriesAreKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		s, ann := c.Client(), core.WithActor(t.Context(), " ann\n@desk ")
		job := core.Job{ID: "a", Handler: "work", Schedule: core.Every(time.Hour)}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		must(s.Put(t.Context(), job))
		must(s.Put(ann, job))
		if requests := c.Job("a").Acts; len(requests) != 0 {
			t.Errorf("no change was made, but got %+v", requests)
		}
		job.Priority = 3
		must(s.Put(ann, job))
		must(s.Pause(ann, "a", "frost", time.Time{}))
		must(s.Resume(ann, "a"))
		run, err := s.RunNow(ann, "a")
		must(err)
		must(s.Cancel(ann, run, ""))
		with, err := s.RunWith(ann, "a", core.JSON(1))
		must(err)
		var did []string
		for _, a := range c.Job("a").Acts {
			did = append(did, a.Did)
			if a.By != "ann @desk" || a.Time.IsZero() || (a.Did == "run" || a.Did == "run cancelled") != (a.Fire.Equal(run.Fire) || a.Fire.Equal(with.Fire)) {
				t.Errorf("of the run at %v: %+v", run.Fire, a)
			}
		}
		if got := strings.Join(did, ", "); got != "run, run cancelled, run, resumed, paused, edited" {
			t.Errorf("the acts are %s", got)
		}
		must(s.Delete(ann, "a"))
		must(s.Put(ann, job))
		for i := range 20 {
			must(s.Pause(core.WithActor(t.Context(), fmt.Sprint("user ", i, strings.Repeat("é", 100))), "a", "", time.Time{}))
		}
		requests := c.Job("a").Acts
		if len(requests) != 8 || !strings.HasPrefix(requests[0].By, "user 19é") || len(requests[0].By) > 100 {
			t.Errorf("after many changes: %d audit entries, the latest is %+v", len(requests), requests[0])
		}
	})
}
