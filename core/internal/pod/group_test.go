package pod_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func grouped(n, limit int, schedule core.Schedule) []core.Job {
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprintf("export-%d", i), Handler: "work", Schedule: schedule, Group: "db", GroupLimit: limit}
	}
	return jobs
}

func TestGroupLimitsRunsOfTheCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var g clustertest.Gauge
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, g.During(2*time.Second))
		}
		time.Sleep(2 * time.Second)
		c.Put(grouped(12, 3, core.Every(10*time.Second))...)
		time.Sleep(61 * time.Second)
		if g.Peak() != 3 {
			t.Errorf("%d runs went on at once", g.Peak())
		}
		// Twelve runs of 2 s with a limit of three take 8 s of each 10 s period.
		for i := range 12 {
			if n := c.Job(fmt.Sprintf("export-%d", i)).Counts; n.Succeeded < 5 || n.SkippedMisfire+n.SkippedOverlap > 0 || !n.Balanced() {
				t.Errorf("export-%d: %+v", i, n)
			}
		}
		c.StopAll()
		c.CheckOnce()
	})
}

func TestGroupSlotOfADeadPodIsFree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var g clustertest.Gauge
		first := c.Start(core.Options{Name: "first"}, g.During(time.Hour))
		time.Sleep(2 * time.Second)
		c.Put(grouped(1, 1, core.At(time.Now().Add(time.Second)))...)
		time.Sleep(3 * time.Second)
		c.Start(core.Options{Name: "second"}, g.During(time.Second))
		c.Put(core.Job{ID: "next", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Group: "db"})
		time.Sleep(30 * time.Second)
		if n := len(c.Ran("next")); n != 0 {
			t.Fatalf("%d runs in addition to the run that holds the only slot", n)
		}
		if p := c.Job("next").Pending; len(p) != 1 || p[0].State != core.RunQueued {
			t.Errorf("what waits is %+v", p)
		}
		first.Kill()
		time.Sleep(15 * time.Second) // the 10 s TTL plus a margin
		if n := c.Job("next").Counts; n.Succeeded != 1 {
			t.Errorf("after the pod's death: %+v", n)
		}
		c.StopAll()
	})
}

// Runs that wait for a group slot do not occupy workers.
func TestGroupWaitersUseNoWorkers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		hold := func(ctx context.Context, run core.Run) error {
			if run.Job == "export-0" {
				<-ctx.Done()
			}
			return nil
		}
		c.Start(core.Options{Name: "holder"}, hold)
		time.Sleep(2 * time.Second)
		c.Put(grouped(1, 1, core.At(time.Now().Add(time.Second)))...)
		time.Sleep(3 * time.Second)
		c.Start(core.Options{Name: "small", Concurrency: 1}, hold)
		time.Sleep(2 * time.Second)
		c.Put(grouped(20, 1, core.Every(5*time.Second))[1:]...)
		c.Put(core.Job{ID: "free", Handler: "work", Schedule: core.Every(time.Second), Claim: core.ClaimAt})
		time.Sleep(20 * time.Second)
		for _, r := range c.Ran("free") {
			if late := r.At.Sub(r.Fire); late > 100*time.Millisecond {
				t.Errorf("%s started %v late", r, late)
			}
		}
		if n := len(c.Ran("free")); n < 18 {
			t.Errorf("only %d runs", n)
		}
		c.StopAll()
	})
}

// A job with a lower group limit than the other jobs is not starved.
func TestGroupWithTwoLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var g clustertest.Gauge
		c.Start(core.Options{Name: "one"}, g.During(1500*time.Millisecond))
		c.Start(core.Options{Name: "two"}, g.During(1500*time.Millisecond))
		time.Sleep(2 * time.Second)
		jobs := grouped(6, 3, core.Every(time.Second))
		alone := core.Job{ID: "alone", Handler: "work", Schedule: core.Every(20 * time.Second), Group: "db"}
		c.Put(append(jobs, alone)...)
		time.Sleep(65 * time.Second)
		if n := c.Job("alone").Counts; n.Succeeded < 3 {
			t.Errorf("it had %+v", n)
		}
		runs := c.Ran("")
		for _, a := range c.Ran("alone") {
			if i := slices.IndexFunc(runs, func(r clustertest.Execution) bool {
				return r.Job != "alone" && r.At.Sub(a.At).Abs() < 1500*time.Millisecond
			}); i >= 0 {
				t.Errorf("%s runs beside %s", a, runs[i])
			}
		}
		c.StopAll()
	})
}

// A lowered limit also applies to runs that are already waiting for a slot.
func TestGroupLimitIsLoweredWhileRunsWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.Start(core.Options{}, func(context.Context, core.Run) error { time.Sleep(4 * time.Second); return nil })
		time.Sleep(2 * time.Second)
		fire := time.Now().Add(time.Second)
		jobs := grouped(4, 2, core.At(fire))
		jobs[2].Schedule, jobs[3].Schedule = core.At(fire.Add(time.Second)), core.At(fire.Add(time.Second))
		c.Put(jobs...)
		time.Sleep(3 * time.Second) // the first two jobs are running and the others are waiting
		jobs[3].GroupLimit = 1
		c.Put(jobs[3])
		time.Sleep(30 * time.Second)
		runs := c.Ran("")
		if len(runs) != 4 {
			t.Fatalf("ran %v", runs)
		}
		for _, r := range runs[:3] {
			if apart := runs[3].At.Sub(r.At); runs[3].Job != "export-3" || apart < 4*time.Second {
				t.Errorf("%s starts %v after %s, which takes 4 s", runs[3], apart, r)
			}
		}
		c.StopAll()
	})
}
