package pod_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Under the default misfire policy, a job runs once after an outage, regardless of its period and
// the length of the outage. The other missed fire times are recorded as skipped.
func TestOneRunAfterAnOutage(t *testing.T) {
	for _, away := range []time.Duration{15 * time.Second, 45 * time.Second, 75 * time.Second, 2 * time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			c.Put(
				core.Job{ID: "every", Handler: "work", Schedule: core.Every(time.Second)},
				core.Job{ID: "cron", Handler: "work", Schedule: core.Cron("* * * * * *", "UTC")},
				core.Job{ID: "beside", Handler: "work", Schedule: core.Every(time.Second), Overlap: core.OverlapAllow},
				core.Job{ID: "often", Handler: "work", Schedule: core.Every(100 * time.Millisecond)},
			)
			first := c.Start(core.Options{Name: "p1"}, nil)
			time.Sleep(10 * time.Second)
			first.Stop()
			_ = first.WaitForExit()
			time.Sleep(away)

			back := time.Now()
			second := c.Start(core.Options{Name: "p2"}, nil)
			time.Sleep(3 * time.Second)
			second.Stop()
			c.Running.Wait()
			for id, most := range map[string]int{"every": 4, "cron": 4, "beside": 4, "often": 31} {
				n := 0
				for _, r := range c.Ran(id) {
					if r.At.After(back) && r.At.Before(back.Add(3*time.Second)) { // later runs happen during the drain
						n++
					}
				}
				if n < most*3/4 || n > most {
					t.Errorf("%s ran %d times within 3 s of an outage of %v, want %d at most", id, n, away, most)
				}
				if js := c.Job(id); js.Counts.SkippedMisfire < uint64(away/time.Second)-2 {
					t.Errorf("%s: %+v", id, js.Counts)
				}
			}
		})
	}
}
