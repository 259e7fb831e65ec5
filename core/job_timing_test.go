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
	withPods(t, 3, nil, func(t *testing.T, c *cluster) {
		begin := time.Now().Truncate(time.Minute).Add(time.Minute)
		c.put(core.Job{
			ID:        "poll",
			Handler:   "work",
			Schedule:  core.Union(core.Every(10*time.Second), core.Cron("*/15 * * * * *", "Asia/Seoul")),
			NotBefore: begin,
		})
		time.Sleep(time.Until(begin) + 59*time.Second)
		var seconds []int
		for _, run := range c.ran("poll") {
			seconds = append(seconds, run.at.Second())
		}
		if want := []int{0, 10, 15, 20, 30, 40, 45, 50}; !slices.Equal(seconds, want) {
			t.Errorf("ran at %v, want %v", seconds, want)
		}
	})
}

// wantGaps checks that a job ran at least n times, and that the time between two starts was always in
// the given range.
func (c *cluster) wantGaps(id string, n int, shortest, longest time.Duration) {
	c.t.Helper()
	runs := c.ran(id)
	if len(runs) < n {
		c.t.Errorf("%s ran %d times, want at least %d", id, len(runs), n)
	}
	for i := 1; i < len(runs); i++ {
		if gap := runs[i].at.Sub(runs[i-1].at); gap < shortest || gap > longest {
			c.t.Fatalf("run %d of %s started %v after the previous one, want %v to %v", i, id, gap, shortest, longest)
		}
	}
}

func TestAfterCompletionStartsOnTime(t *testing.T) {
	const took = 700 * time.Millisecond
	for _, interval := range []time.Duration{10 * time.Millisecond, 1500 * time.Millisecond, time.Minute} {
		withPods(t, 3, slowJob("poll", took), func(_ *testing.T, c *cluster) {
			c.put(core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(interval)})
			time.Sleep(4 * (took + interval))
			c.wantGaps("poll", 4, took+interval, took+interval+5*time.Millisecond)
		})
	}
}

// Twenty jobs need far more than the two workers, so most fire times are misfires when a worker
// becomes free.
func TestAfterCompletionWithEveryWorkerBusy(t *testing.T) {
	const took = 2 * time.Second
	withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
		for i := range 2 {
			c.start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 1}, func(context.Context, core.Run) error {
				<-time.After(took)
				return nil
			})
		}
		for i := range 20 {
			c.put(core.Job{ID: fmt.Sprint("poll-", i), Handler: "work", Schedule: core.AfterCompletion(time.Second)})
		}
		time.Sleep(2 * time.Minute)
		for i := range 20 {
			c.wantGaps(fmt.Sprint("poll-", i), 3, took+time.Second, time.Minute)
		}
	})
}

func TestAfterCompletionContinuesAfterALostRun(t *testing.T) {
	withPods(t, 1, slowJob("poll", 5*time.Second), func(t *testing.T, c *cluster) {
		c.put(core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(20 * time.Second)})
		time.Sleep(time.Second)
		if job := c.job("poll"); len(job.Pending) != 1 || !job.Next.IsZero() || job.Finished {
			t.Errorf("during the run: %+v", job)
		}
		c.pods[0].kill()
		c.start(core.Options{Name: "next"}, nil)
		time.Sleep(90 * time.Second)
		c.wantGaps("poll", 3, 20*time.Second, time.Minute)
		if lost := c.job("poll").Counts.Lost; lost != 1 {
			t.Errorf("%d runs were lost", lost)
		}
	})
}

func TestImportContinuesTheInterval(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, from *cluster) {
		job := core.Job{ID: "poll", Handler: "work", Schedule: core.AfterCompletion(time.Hour)}
		from.put(job)
		time.Sleep(time.Minute)
		exported := from.job("poll")

		to := newCluster(t)
		options := core.PutOptions{Progress: map[string]core.Progress{"poll": exported.Progress}}
		to.must(importJobs(t.Context(), to.client(), options, job))
		if next := to.job("poll").Next; !next.Equal(exported.Next) || time.Until(next) < 58*time.Minute {
			t.Errorf("the copy runs at %v, and the original at %v", next, exported.Next)
		}
	})
}

func join(id string, required ...string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.Manual(), Requires: required}
}

func TestJoinWaitsForTheLastOfItsJobs(t *testing.T) {
	withPods(t, 3, nil, func(t *testing.T, c *cluster) {
		var required []string
		for i := range 16 {
			required = append(required, fmt.Sprint(strings.Repeat("x", 190), i))
			c.put(manual(required[i], "report"))
		}
		c.put(join("report", required...))
		for round := range 2 {
			for _, id := range required[1:] {
				c.runNow(id)
			}
			time.Sleep(5 * time.Second)
			if status := c.job("report").Join; !slices.Equal(status.Missing, required[:1]) || len(status.Succeeded) != 15 {
				t.Errorf("status: %+v", status)
			}
			c.wantDownstreamRuns("report", round)

			_, err := c.client().RunWith(t.Context(), required[0], core.JSON("other"))
			c.must(err)
			time.Sleep(5 * time.Second)
			c.wantDownstreamRuns("report", round+1)
		}
	})
}

// The upstream jobs succeed once more than the report's queue has room for, while its first run is
// still in progress.
func TestJoinWaitsForRoomInItsQueue(t *testing.T) {
	const pairs = 65
	withPods(t, 2, slowJob("report", 4*time.Second), func(_ *testing.T, c *cluster) {
		c.put(join("report", "sales", "stock"), manual("sales", "report"), manual("stock", "report"))
		for range pairs {
			c.runNow("sales")
			c.runNow("stock")
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(5 * time.Minute)
		c.wantDownstreamRuns("report", pairs)
	})
}

// Each run of the slow job ends after the other job has succeeded twice more.
func TestJoinPairsTheRunsOfASlowJob(t *testing.T) {
	withPods(t, 2, slowJob("slow", 11*time.Second), func(t *testing.T, c *cluster) {
		report := join("report", "fast", "slow")
		report.RequiresWithin = 2 * time.Second
		c.put(report)
		for _, id := range report.Requires {
			c.put(core.Job{ID: id, Handler: "work", Schedule: core.Every(5 * time.Second), Overlap: core.OverlapAllow, MaxRuns: 8, OnSuccess: []string{"report"}})
		}
		time.Sleep(time.Minute)
		c.wantDownstreamRuns("report", 8)
		for i, run := range c.ran("report") {
			if want := c.ran("fast")[i].Fire; !run.Nominal.Equal(want) {
				t.Errorf("run %d is for %v, want %v", i, run.Nominal, want)
			}
		}
	})
}

func TestJoinCountsAnEveryPodJobOnce(t *testing.T) {
	withPods(t, 2, nil, func(t *testing.T, c *cluster) {
		c.start(core.Options{Name: "slow"}, slowJob("flush", 10*time.Second))
		flush := manual("flush", "report")
		flush.EveryPod = core.AllPods
		c.put(join("report", "flush", "stock"), flush, manual("stock", "report"))
		time.Sleep(3 * time.Second)

		c.runNow("stock")
		c.runNow("flush")
		time.Sleep(5 * time.Second)
		c.wantDownstreamRuns("report", 0)
		time.Sleep(10 * time.Second)
		c.wantDownstreamRuns("report", 1)
		if status := c.job("report").Join; len(status.Succeeded) != 0 {
			t.Errorf("successes are left over: %+v", status)
		}
	})
}
