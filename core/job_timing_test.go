package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestInvalidTimingIsRefused(t *testing.T) {
	interval := core.AfterCompletion(time.Minute)
	var many []string
	for i := range 17 {
		many = append(many, fmt.Sprint("up-", i))
	}
	if err := (core.Job{ID: "job", Schedule: core.Manual(), Requires: many[:16]}).Validate(); err != nil {
		t.Error(err)
	}

	for _, c := range []struct {
		job            core.Job
		field, problem string
	}{
		{core.Job{Schedule: core.Union()}, "schedule", "missing"},
		{core.Job{Schedule: interval.From(time.Now())}, "schedule", "from"},
		{core.Job{Schedule: interval, Overlap: core.OverlapQueue}, "overlap", "never fires during a run"},
		{core.Job{Schedule: interval, Overlap: core.OverlapReplace}, "overlap", "never fires during a run"},
		{core.Job{Schedule: interval, Misfire: core.Misfire{Mode: core.MisfireAll}}, "misfire.mode", "only one fire time"},
		{core.Job{Schedule: interval, EveryPod: core.AllPods}, "every_pod", "one slow pod"},
		{core.Job{Schedule: interval, Requires: many[:2]}, "requires", "fire times of its own"},
		{core.Job{Schedule: core.Every(time.Hour), Requires: many[:2]}, "requires", "fire times of its own"},
		{core.Job{Schedule: core.Manual(), Requires: many}, "requires", "17 jobs"},
		{core.Job{Schedule: core.Manual(), Requires: []string{"a", "a"}}, "requires", "twice"},
		{core.Job{Schedule: core.Manual(), Requires: []string{"job"}}, "requires", "itself"},
		{core.Job{Schedule: core.Manual(), Requires: many[:2], DaysOff: []string{"de"}}, "days_off", "manual"},
		{core.Job{Schedule: core.Manual(), Requires: many[:2], RequiresWithin: -1}, "requires_within", ""},
		{core.Job{Schedule: core.Manual(), RequiresWithin: time.Hour}, "requires_within", "no upstream jobs"},
	} {
		c.job.ID = "job"
		bad, ok := errors.AsType[*core.FieldError](c.job.Validate())
		if !ok || bad.Field != c.field || !strings.Contains(bad.Problem, c.problem) || bad.Remedy == "" {
			t.Errorf("got %v, want %s: %s", bad, c.field, c.problem)
		}
	}
}

func TestUnionRunsEachTimeOnce(t *testing.T) {
	clustertest.WithPods(t, 3, nil, func(t *testing.T, c *clustertest.Cluster) {
		begin := time.Now().Truncate(time.Minute).Add(time.Minute)
		c.Put(core.Job{
			ID:        "poll",
			Handler:   "work",
			Schedule:  core.Union(core.Every(10*time.Second), core.Cron("*/15 * * * * *", "Asia/Seoul")),
			NotBefore: begin,
		})
		time.Sleep(time.Until(begin) + 59*time.Second)
		var seconds []int
		for _, run := range c.Ran("poll") {
			seconds = append(seconds, run.At.Second())
		}
		if want := []int{0, 10, 15, 20, 30, 40, 45, 50}; !slices.Equal(seconds, want) {
			t.Errorf("ran at %v, want %v", seconds, want)
		}
	})
}

// wantGaps checks that a job ran at least n times, and that the time between two starts was always in
// the given range.
func wantGaps(c *clustertest.Cluster, id string, n int, shortest, longest time.Duration) {
	c.T.Helper()
	runs := c.Ran(id)
	if len(runs) < n {
		c.T.Errorf("%s ran %d times, want at least %d", id, len(runs), n)
	}
	for i := 1; i < len(runs); i++ {
		if gap := runs[i].At.Sub(runs[i-1].At); gap < shortest || gap > longest {
			c.T.Fatalf("run %d of %s started %v after the previous one, want %v to %v", i, id, gap, shortest, longest)
		}
	}
}

func TestAfterCompletionStartsOnTime(t *testing.T) {
	const took = 700 * time.Millisecond
	for _, interval := range []time.Duration{10 * time.Millisecond, 1500 * time.Millisecond, time.Minute} {
		clustertest.WithPods(t, 3, clustertest.SlowJob("poll", took), func(_ *testing.T, c *clustertest.Cluster) {
			c.Put(core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(interval)})
			time.Sleep(4 * (took + interval))
			wantGaps(c, "poll", 4, took+interval, took+interval+5*time.Millisecond)
		})
	}
}

// Twenty jobs need far more than the two workers, so most fire times are misfires when a worker
// becomes free.
func TestAfterCompletionWithEveryWorkerBusy(t *testing.T) {
	const took = 2 * time.Second
	clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
		for i := range 2 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 1}, func(context.Context, core.Run) error {
				<-time.After(took)
				return nil
			})
		}
		for i := range 20 {
			c.Put(core.Job{ID: fmt.Sprint("poll-", i), Handler: "work", Schedule: core.AfterCompletion(time.Second)})
		}
		time.Sleep(2 * time.Minute)
		for i := range 20 {
			wantGaps(c, fmt.Sprint("poll-", i), 3, took+time.Second, time.Minute)
		}
	})
}

func TestAfterCompletionContinuesAfterALostRun(t *testing.T) {
	clustertest.WithPods(t, 1, clustertest.SlowJob("poll", 5*time.Second), func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(20 * time.Second)})
		time.Sleep(time.Second)
		if job := c.Job("poll"); len(job.Pending) != 1 || !job.Next.IsZero() || job.Finished {
			t.Errorf("during the run: %+v", job)
		}
		c.Pods[0].Kill()
		c.Start(core.Options{Name: "next"}, nil)
		time.Sleep(90 * time.Second)
		wantGaps(c, "poll", 3, 20*time.Second, time.Minute)
		if lost := c.Job("poll").Counts.Lost; lost != 1 {
			t.Errorf("%d runs were lost", lost)
		}
	})
}

func TestImportContinuesTheInterval(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, from *clustertest.Cluster) {
		job := core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(time.Hour)}
		from.Put(job)
		time.Sleep(time.Minute)
		exported := from.Job("poll")

		to := clustertest.New(t)
		options := core.PutOptions{Progress: map[string]core.Progress{"poll": exported.Progress}}
		to.Must(importJobs(t.Context(), to.Client(), options, job))
		if next := to.Job("poll").Next; !next.Equal(exported.Next) || time.Until(next) < 58*time.Minute {
			t.Errorf("the copy runs at %v, and the original at %v", next, exported.Next)
		}
	})
}

func join(id string, required ...string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.Manual(), Requires: required}
}

func TestJoinWaitsForTheLastOfItsJobs(t *testing.T) {
	clustertest.WithPods(t, 3, nil, func(t *testing.T, c *clustertest.Cluster) {
		var required []string
		for i := range 16 {
			required = append(required, fmt.Sprint(strings.Repeat("x", 190), i))
			c.Put(clustertest.Manual(required[i], "report"))
		}
		c.Put(join("report", required...))
		for round := range 2 {
			for _, id := range required[1:] {
				c.RunNow(id)
			}
			time.Sleep(5 * time.Second)
			if status := c.Job("report").Join; !slices.Equal(status.Missing, required[:1]) || len(status.Succeeded) != 15 {
				t.Errorf("status: %+v", status)
			}
			c.WantDownstreamRuns("report", round)

			_, err := c.Client().RunWith(t.Context(), required[0], core.JSON("other"))
			c.Must(err)
			time.Sleep(5 * time.Second)
			c.WantDownstreamRuns("report", round+1)
		}
	})
}

// The upstream jobs succeed once more than the report's queue has room for, while its first run is
// still in progress.
func TestJoinWaitsForRoomInItsQueue(t *testing.T) {
	const pairs = 65
	clustertest.WithPods(t, 2, clustertest.SlowJob("report", 4*time.Second), func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(join("report", "sales", "stock"), clustertest.Manual("sales", "report"), clustertest.Manual("stock", "report"))
		for range pairs {
			c.RunNow("sales")
			c.RunNow("stock")
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(5 * time.Minute)
		c.WantDownstreamRuns("report", pairs)
	})
}

// Each run of the slow job ends after the other job has succeeded twice more.
func TestJoinPairsTheRunsOfASlowJob(t *testing.T) {
	clustertest.WithPods(t, 2, clustertest.SlowJob("slow", 11*time.Second), func(t *testing.T, c *clustertest.Cluster) {
		report := join("report", "fast", "slow")
		report.RequiresWithin = 2 * time.Second
		c.Put(report)
		for _, id := range report.Requires {
			c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Every(5 * time.Second), Overlap: core.OverlapAllow, MaxRuns: 8, OnSuccess: []string{"report"}})
		}
		time.Sleep(time.Minute)
		c.WantDownstreamRuns("report", 8)
		for i, run := range c.Ran("report") {
			if want := c.Ran("fast")[i].Fire; !run.Nominal.Equal(want) {
				t.Errorf("run %d is for %v, want %v", i, run.Nominal, want)
			}
		}
	})
}

func TestJoinCountsAnEveryPodJobOnce(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Name: "slow"}, clustertest.SlowJob("flush", 10*time.Second))
		flush := clustertest.Manual("flush", "report")
		flush.EveryPod = core.AllPods
		c.Put(join("report", "flush", "stock"), flush, clustertest.Manual("stock", "report"))
		time.Sleep(3 * time.Second)

		c.RunNow("stock")
		c.RunNow("flush")
		time.Sleep(5 * time.Second)
		c.WantDownstreamRuns("report", 0)
		time.Sleep(10 * time.Second)
		c.WantDownstreamRuns("report", 1)
		if status := c.Job("report").Join; len(status.Succeeded) != 0 {
			t.Errorf("successes are left over: %+v", status)
		}
	})
}
