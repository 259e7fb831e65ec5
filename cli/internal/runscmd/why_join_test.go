package runscmd

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestWhyJoinDroppedItsOldestSuccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		report := []string{"report"}
		x.put(core.Job{ID: "report", Schedule: core.Manual(), Requires: []string{"a", "b"}, RequiresWithin: time.Second},
			core.Job{ID: "a", Schedule: core.Cron("*/2 * * * * *", "UTC"), OnSuccess: report},
			core.Job{ID: "b", Schedule: core.Manual(), OnSuccess: report})
		time.Sleep(131 * time.Second)
		x.want("report@2000-01-01T00:00:02Z", "skipped-misfire", "the success of a@2000-01-01T00:00:02Z was dropped",
			"the join was still waiting for b after 64 later successes", "!paused", "!misfire policy")
		x.want("report", "waits for upstream jobs", "successes that wait in earlier rounds: 63")
	})
}

func TestWhyJoinDroppedABackfilledSuccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		report := []string{"report"}
		x.put(core.Job{ID: "report", Schedule: core.Manual(), Requires: []string{"a", "b"}, RequiresWithin: time.Minute},
			core.Job{ID: "a", Schedule: core.Cron("30 * * * *", "UTC"), OnSuccess: report},
			core.Job{ID: "b", Schedule: core.Cron("1 * * * *", "UTC"), OnSuccess: report})
		if _, err := x.s.Backfill(t.Context(), "a", time.Now().Add(-time.Hour), time.Now()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		x.want("report", "blocked", "(for 1999-12-31T23:30:00Z) succeeded")
		time.Sleep(time.Minute)
		x.want("report", "blocked", "do not fire within 1m of each other", "its success for 1999-12-31T23:30:00Z was too old")
		x.want("report@1999-12-31T23:30:00Z", "skipped-misfire", "(for 1999-12-31T23:30:00Z) was dropped")
	})
}

func TestWhyJoinWaitsForARetry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		x.put(core.Job{ID: "report", Schedule: core.Manual(), Requires: []string{"bad"}},
			core.Job{ID: "bad", Schedule: core.Cron("1 * * * *", "UTC"), Retry: core.Retry{Max: 3, Delay: time.Minute}, OnSuccess: []string{"report"}})
		time.Sleep(90 * time.Second)
		x.want("report", "waits for upstream jobs", "bad: the last attempt failed, retry at 2000-01-01T00:0")
	})
}

func TestWhyJoinsFormACycle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x, stop := startWhyScene(t)
		defer stop()
		join := func(id, requires, next string) core.Job {
			return core.Job{ID: id, Schedule: core.Manual(), Requires: []string{requires}, OnSuccess: []string{next}}
		}
		x.put(join("c1", "c2", "c3"), join("c2", "c3", "c1"), join("c3", "c1", "c2"))
		x.want("c1", "blocked", "c2: in a cycle of joins: it requires c3, which requires c1", "fix: remove c2 from requires")

		x.put(core.Job{ID: "start", Schedule: core.Manual(), OnSuccess: []string{"c3"}})
		x.want("c1", "waits for upstream jobs", "!cycle")
		x.access = admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"c"}}} // hides the job "start"
		x.want("c1", "waits for upstream jobs", "!cycle")
	})
}
