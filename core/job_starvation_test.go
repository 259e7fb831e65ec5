package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestBusyScheduleStarvesNoRun uses jobs that are due again whenever a worker becomes free.
func TestBusyScheduleStarvesNoRun(t *testing.T) {
	for name, job := range map[string]core.Job{
		"skip":            {},
		"queue":           {Overlap: core.OverlapQueue},
		"replace":         {Overlap: core.OverlapReplace},
		"allow":           {Overlap: core.OverlapAllow},
		"queue-grouped":   {Overlap: core.OverlapQueue, Group: "one"},
		"allow-grouped":   {Overlap: core.OverlapAllow, Group: "one"},
		"skip-every-pod":  {EveryPod: core.AllPods},
		"allow-every-pod": {Overlap: core.OverlapAllow, EveryPod: core.AllPods},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				defer c.stopAll()
				for range 2 {
					c.start(core.Options{Concurrency: 1}, func(context.Context, core.Run) error {
						time.Sleep(2500 * time.Millisecond)
						return nil
					})
				}
				job.ID, job.Handler, job.Schedule = "busy", "work", core.Every(time.Second)
				c.put(job, manual("upstream", job.ID))
				time.Sleep(3300 * time.Millisecond)
				c.runNow(job.ID)
				c.runNow(job.ID)
				c.runNow("upstream")
				_, err := c.client().Backfill(t.Context(), job.ID, time.Now().Add(-time.Hour), time.Now().Add(2*time.Second-time.Hour))
				c.must(err)
				time.Sleep(3 * time.Minute)

				started := map[core.Cause]int{}
				for _, run := range c.ran(job.ID) {
					started[run.Cause]++
				}
				pods := 1
				if job.EveryPod != "" {
					pods = len(c.pods)
				}
				// A downstream run also has the cause "manual".
				if started[core.CauseManual] != 3*pods || started[core.CauseBackfill] != 2*pods || started[core.CauseSchedule]+started[core.CauseMisfire] < 30 {
					t.Errorf("the handler has run %v", started)
				}
				c.checkOnce()
			})
		})
	}
}
