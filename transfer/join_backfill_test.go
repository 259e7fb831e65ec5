package transfer_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestRelease_WaitingBackfillContinues moves a backfill that waits for a full join.
func TestRelease_WaitingBackfillContinues(t *testing.T) {
	t.Parallel()
	const nights, day = 1000, 24 * time.Hour
	for _, op := range operations() {
		t.Run(op.column+" "+op.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				origin := newSite(t, core.Options{}).start()
				other := newSite(t, core.Options{Standby: true}).start()
				defer time.Sleep(slowRun) // a slow handler ignores its context
				defer origin.stop()
				defer other.stop()
				join := job("joined", core.Manual(), "")
				join.Requires = []string{"a", "b"}
				join.RequiresWithin = time.Hour
				origin.put(join)
				for _, id := range join.Requires {
					upstream := job(id, core.Cron("0 12 * * *", "UTC"), "")
					upstream.OnSuccess = []string{join.ID}
					origin.put(upstream)
				}
				from, to := time.Now().Add(-nights*day), time.Now()
				_, err := origin.Backfill(t.Context(), "a", from, to)
				must(t, err)
				time.Sleep(time.Minute)
				if n := len(origin.ran("a")); n == 0 || n == nights {
					t.Fatalf("the backfill has run %d times, so it is not waiting", n)
				}

				// A running job gives the migration enough writes to be interrupted.
				origin.put(job("active", core.AfterCompletion(time.Hour), "slow"))
				time.Sleep(15 * time.Second)

				final := op.run(origin, other)
				_, err = final.Backfill(t.Context(), "b", from, to)
				must(t, err)
				time.Sleep(settleTime)
				if n := len(final.ran(join.ID)); n != nights {
					t.Errorf("the join has run %d times, want %d", n, nights)
				}
			})
		})
	}
}
