package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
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

func TestManualRunsDoNotStarveABackfill(t *testing.T) {
	work := func(context.Context, core.Run) error { <-time.After(2500 * time.Millisecond); return nil }
	for everyPod, want := range map[string]int{"": 3, core.AllPods: 6} {
		withPods(t, 2, work, func(t *testing.T, c *cluster) {
			c.put(core.Job{ID: "busy", Handler: "work", Schedule: core.Every(time.Hour), EveryPod: everyPod})
			for i := range 40 {
				c.runNow("busy")
				if i == 3 {
					_, err := c.client().Backfill(t.Context(), "busy", time.Now().Add(-3*time.Hour), time.Now())
					c.must(err)
				}
				<-time.After(2 * time.Second)
			}
			backfilled := slices.DeleteFunc(c.ran("busy"), func(run execution) bool { return run.Cause != core.CauseBackfill })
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
	withPods(t, 3, work, func(t *testing.T, c *cluster) {
		retry := core.Retry{Max: 1, Delay: time.Second}
		c.put(core.Job{ID: "busy", Handler: "work", Schedule: core.Every(time.Second), Overlap: core.OverlapQueue, Retry: retry})
		<-time.After(3 * time.Second)
		for range 3 {
			c.runNow("busy")
		}
		<-time.After(time.Minute)

		order := ""
		for i, run := range c.ran("busy") {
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
