package core_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A gauge counts concurrent runs.
type gauge struct {
	mu        sync.Mutex
	now, most int
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.most = max(g.most, g.now)
}

// peak returns the highest number of concurrent runs.
func (g *gauge) peak() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.most
}

// during returns a handler that takes d.
func (g *gauge) during(d time.Duration) core.Handler {
	return func(ctx context.Context, _ core.Run) error {
		g.add(1)
		defer g.add(-1)
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func grouped(n, limit int, schedule core.Schedule) []core.Job {
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprintf("export-%d", i), Handler: "work", Schedule: schedule, Group: "db", GroupLimit: limit}
	}
	return jobs
}

func TestGroupLimitsRunsOfTheCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var g gauge
		for i := range 3 {
			c.start(core.Options{Name: fmt.Sprint("pod-", i)}, g.during(2*time.Second))
		}
		time.Sleep(2 * time.Second)
		c.put(grouped(12, 3, core.Every(10*time.Second))...)
		time.Sleep(61 * time.Second)
		if g.peak() != 3 {
			t.Errorf("%d runs went on at once", g.peak())
		}
		// Twelve runs of 2 s with a limit of three take 8 s of each 10 s period.
		for i := range 12 {
			if n := c.job(fmt.Sprintf("export-%d", i)).Counts; n.Succeeded < 5 || n.SkippedMisfire+n.SkippedOverlap > 0 || !n.Balanced() {
				t.Errorf("export-%d: %+v", i, n)
			}
		}
		c.stopAll()
		c.checkOnce()
	})
}

func TestGroupSlotOfADeadPodIsFree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var g gauge
		first := c.start(core.Options{Name: "first"}, g.during(time.Hour))
		time.Sleep(2 * time.Second)
		c.put(grouped(1, 1, core.At(time.Now().Add(time.Second)))...)
		time.Sleep(3 * time.Second)
		c.start(core.Options{Name: "second"}, g.during(time.Second))
		c.put(core.Job{ID: "next", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Group: "db"})
		time.Sleep(30 * time.Second)
		if n := len(c.ran("next")); n != 0 {
			t.Fatalf("%d runs in addition to the run that holds the only slot", n)
		}
		if p := c.job("next").Pending; len(p) != 1 || p[0].State != core.RunQueued {
			t.Errorf("what waits is %+v", p)
		}
		first.kill()
		time.Sleep(15 * time.Second) // the 10 s TTL plus a margin
		if n := c.job("next").Counts; n.Succeeded != 1 {
			t.Errorf("after the pod's death: %+v", n)
		}
		c.stopAll()
	})
}

// Runs that wait for a group slot do not occupy worker slots.
func TestGroupWaitersUseNoWorkers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		hold := func(ctx context.Context, run core.Run) error {
			if run.Job == "export-0" {
				<-ctx.Done()
			}
			return nil
		}
		c.start(core.Options{Name: "holder"}, hold)
		time.Sleep(2 * time.Second)
		c.put(grouped(1, 1, core.At(time.Now().Add(time.Second)))...)
		time.Sleep(3 * time.Second)
		c.start(core.Options{Name: "small", Concurrency: 1}, hold)
		time.Sleep(2 * time.Second)
		c.put(grouped(20, 1, core.Every(5*time.Second))[1:]...)
		c.put(core.Job{ID: "free", Handler: "work", Schedule: core.Every(time.Second), Claim: core.ClaimAt})
		time.Sleep(20 * time.Second)
		for _, r := range c.ran("free") {
			if late := r.at.Sub(r.Fire); late > 100*time.Millisecond {
				t.Errorf("%s started %v late", r, late)
			}
		}
		if n := len(c.ran("free")); n < 18 {
			t.Errorf("only %d runs", n)
		}
		c.stopAll()
	})
}

// A job with a lower group limit than the other jobs is not starved.
func TestGroupWithTwoLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var g gauge
		c.start(core.Options{Name: "one"}, g.during(1500*time.Millisecond))
		c.start(core.Options{Name: "two"}, g.during(1500*time.Millisecond))
		time.Sleep(2 * time.Second)
		jobs := grouped(6, 3, core.Every(time.Second))
		alone := core.Job{ID: "alone", Handler: "work", Schedule: core.Every(20 * time.Second), Group: "db"}
		c.put(append(jobs, alone)...)
		time.Sleep(65 * time.Second)
		if n := c.job("alone").Counts; n.Succeeded < 3 {
			t.Errorf("it had %+v", n)
		}
		runs := c.ran("")
		for _, a := range c.ran("alone") {
			if i := slices.IndexFunc(runs, func(r execution) bool { return r.Job != "alone" && r.at.Sub(a.at).Abs() < 1500*time.Millisecond }); i >= 0 {
				t.Errorf("%s runs beside %s", a, runs[i])
			}
		}
		c.stopAll()
	})
}

// A lowered limit also applies to runs that are already waiting for a slot.
func TestGroupLimitIsLoweredWhileRunsWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(core.Options{}, func(context.Context, core.Run) error { time.Sleep(4 * time.Second); return nil })
		time.Sleep(2 * time.Second)
		fire := time.Now().Add(time.Second)
		jobs := grouped(4, 2, core.At(fire))
		jobs[2].Schedule, jobs[3].Schedule = core.At(fire.Add(time.Second)), core.At(fire.Add(time.Second))
		c.put(jobs...)
		time.Sleep(3 * time.Second) // the first two jobs are running and the others are waiting
		jobs[3].GroupLimit = 1
		c.put(jobs[3])
		time.Sleep(30 * time.Second)
		runs := c.ran("")
		if len(runs) != 4 {
			t.Fatalf("ran %v", runs)
		}
		for _, r := range runs[:3] {
			if apart := runs[3].at.Sub(r.at); runs[3].Job != "export-3" || apart < 4*time.Second {
				t.Errorf("%s starts %v after %s, which takes 4 s", runs[3], apart, r)
			}
		}
		c.stopAll()
	})
}
