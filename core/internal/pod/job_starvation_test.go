package pod_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestHeavy_BusyScheduleStarvesNoRun uses jobs that are due again whenever a worker becomes free.
func TestHeavy_BusyScheduleStarvesNoRun(t *testing.T) {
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
				c := clustertest.New(t)
				defer c.StopAll()
				for range 2 {
					c.Start(core.Options{Concurrency: 1}, func(context.Context, core.Run) error {
						time.Sleep(2500 * time.Millisecond)
						return nil
					})
				}
				job.ID, job.Handler, job.Schedule = "busy", "work", core.Every(time.Second)
				c.Put(job, clustertest.Manual("upstream", job.ID))
				time.Sleep(3300 * time.Millisecond)
				c.RunNow(job.ID)
				c.RunNow(job.ID)
				c.RunNow("upstream")
				_, err := c.Client().Backfill(t.Context(), job.ID, time.Now().Add(-time.Hour), time.Now().Add(2*time.Second-time.Hour))
				c.Must(err)
				time.Sleep(3 * time.Minute)

				started := map[core.Cause]int{}
				for _, run := range c.Ran(job.ID) {
					started[run.Cause]++
				}
				pods := 1
				if job.EveryPod != "" {
					pods = len(c.Pods)
				}
				// A downstream run also has the cause "manual".
				if started[core.CauseManual] != 3*pods || started[core.CauseBackfill] != 2*pods || started[core.CauseSchedule]+started[core.CauseMisfire] < 30 {
					t.Errorf("the handler has run %v", started)
				}
				c.CheckOnce()
			})
		})
	}
}

func TestManualRunsDoNotStarveABackfill(t *testing.T) {
	work := func(context.Context, core.Run) error { <-time.After(2500 * time.Millisecond); return nil }
	for everyPod, want := range map[string]int{"": 3, core.AllPods: 6} {
		clustertest.WithPods(t, 2, work, func(t *testing.T, c *clustertest.Cluster) {
			c.Put(core.Job{ID: "busy", Handler: "work", Schedule: core.Every(time.Hour), EveryPod: everyPod})
			for i := range 40 {
				c.RunNow("busy")
				if i == 3 {
					_, err := c.Client().Backfill(t.Context(), "busy", time.Now().Add(-3*time.Hour), time.Now())
					c.Must(err)
				}
				<-time.After(2 * time.Second)
			}
			backfilled := slices.DeleteFunc(c.Ran("busy"), func(run clustertest.Execution) bool { return run.Cause != core.CauseBackfill })
			if len(backfilled) != want {
				t.Errorf("every_pod %q: %d backfilled runs have started, want %d", everyPod, len(backfilled), want)
			}
		})
	}
}

func TestQueuedRunWaitsForARetry(t *testing.T) {
	work := func(_ context.Context, run core.Run) error {
		<-time.After(2500 * time.Millisecond)
		if run.Attempt == 1 {
			return errors.New("the first attempt fails")
		}
		return nil
	}
	clustertest.WithPods(t, 3, work, func(t *testing.T, c *clustertest.Cluster) {
		retry := core.Retry{Max: 1, Delay: time.Second}
		c.Put(core.Job{ID: "busy", Handler: "work", Schedule: core.Every(time.Second), Overlap: core.OverlapQueue, Retry: retry})
		<-time.After(3 * time.Second)
		for range 3 {
			c.RunNow("busy")
		}
		<-time.After(time.Minute)

		order := ""
		for i, run := range c.Ran("busy") {
			if run.Attempt != 1+i%2 {
				t.Fatalf("start %d is attempt %d of %s", i, run.Attempt, run)
			}
			if run.Cause == core.CauseManual {
				order += "m"
			} else {
				order += "s"
			}
		}
		if !strings.Contains(order, "smmmmmms") {
			t.Errorf("the order of the manual and scheduled attempts is %s", order)
		}
	})
}
