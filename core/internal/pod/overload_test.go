package pod_test

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestHeavy_OverloadStarvesNoJob keeps every worker busy with jobs that are always due. Each other kind of
// job must still get workers.
func TestHeavy_OverloadStarvesNoJob(t *testing.T) {
	loads := map[string]core.Job{
		"ahead":           {},
		"at":              {Claim: core.ClaimAt},
		"queue":           {Overlap: core.OverlapQueue},
		"allow":           {Overlap: core.OverlapAllow},
		"other-queue":     {Claim: core.ClaimAt, Queue: "other"},
		"grouped":         {Group: "load", GroupLimit: 100},
		"own-groups":      {Group: groupForEachJob, Overlap: core.OverlapQueue},
		"every-pod":       {EveryPod: core.AllPods},
		"every-pod-allow": {EveryPod: core.AllPods, Overlap: core.OverlapAllow},
	}
	for name, load := range loads {
		for _, size := range []struct{ pods, workers int }{{1, 1}, {3, 1}, {2, 4}} {
			t.Run(fmt.Sprintf("%s/%dx%d", name, size.pods, size.workers), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := clustertest.New(t)
					defer c.StopAll()
					for range size.pods {
						startSlowPod(c, size.workers, core.DefaultQueue, "other")
					}
					putAlwaysDue(c, "load", 2*size.pods*size.workers+1, load)
					checkEveryKindRuns(c)
				})
			})
		}
	}
}

func startSlowPod(c *clustertest.Cluster, workers int, queues ...string) {
	store := clustertest.Network(c.Store.Connect(), 2*time.Millisecond)
	opts := core.Options{Name: fmt.Sprint("pod-", len(c.Pods)), Concurrency: workers, Queues: queues}
	length := 2500*time.Millisecond + time.Duration(len(c.Pods))*130*time.Millisecond
	c.StartWith(store, opts, func(context.Context, core.Run) error {
		<-time.After(length)
		return nil
	})
}

const groupForEachJob = "each"

func putAlwaysDue(c *clustertest.Cluster, prefix string, n int, job core.Job) {
	ownGroups := job.Group == groupForEachJob
	job.Handler = "work"
	job.Schedule = core.Every(time.Second)
	for i := range n {
		job.ID = fmt.Sprint(prefix, i)
		if ownGroups {
			job.Group = job.ID
		}
		c.Put(job)
	}
}

func checkEveryKindRuns(c *clustertest.Cluster) {
	// A pod with idle workers keeps the group "contested" full.
	startSlowPod(c, 4, "idle")
	putAlwaysDue(c, "rival", 2, core.Job{Queue: "idle", Group: "contested"})
	<-time.After(10 * time.Second)

	jobs := []core.Job{
		{ID: "manual", Schedule: core.Manual()},
		{ID: "manual-grouped", Schedule: core.Manual(), Group: "own"},
		{ID: "manual-contested", Schedule: core.Manual(), Group: "contested"},
		{ID: "manual-contested-2", Schedule: core.Manual(), Group: "contested"},
		{ID: "manual-every-pod", Schedule: core.Manual(), EveryPod: core.AllPods},
		{ID: "ahead", Schedule: core.Every(20 * time.Second), Claim: core.ClaimAhead},
		{ID: "at", Schedule: core.Every(20 * time.Second), Claim: core.ClaimAt},
		{ID: "grouped", Schedule: core.Every(20 * time.Second), Group: "shared", Overlap: core.OverlapQueue},
		{ID: "grouped-allow", Schedule: core.Every(20 * time.Second), Group: "shared", Overlap: core.OverlapAllow},
	}
	for _, job := range jobs {
		job.Handler = "work"
		c.Put(job)
		if job.Schedule == core.Manual() {
			c.RunNow(job.ID)
			c.RunNow(job.ID)
		}
	}
	waiting := map[string]int{"load0": triggersRun(c, "load0") + 2} // the number of triggers that each job must reach
	for _, job := range jobs {
		waiting[job.ID] = 2
	}
	for start := time.Now(); len(waiting) > 0 && time.Since(start) < 30*time.Minute; <-time.After(5 * time.Second) {
		maps.DeleteFunc(waiting, func(id string, want int) bool { return triggersRun(c, id) >= want })
	}
	for id, want := range waiting {
		c.T.Errorf("%s has run %d times, want %d", id, triggersRun(c, id), want)
	}
	c.CheckOnce()
}

// triggersRun counts a trigger of an every-pod job once, however many pods have run it.
func triggersRun(c *clustertest.Cluster, id string) int {
	fires := map[int64]bool{}
	for _, run := range c.Ran(id) {
		fires[run.Fire.UnixMicro()] = true
	}
	return len(fires)
}

// TestHeavy_OverloadStarvesNoOverlappingRun requests a run of a job that keeps running on the only
// pod.
func TestHeavy_OverloadStarvesNoOverlappingRun(t *testing.T) {
	for length, jobs := range map[time.Duration]int{2500 * time.Millisecond: 11, 50 * time.Millisecond: 50} {
		for _, kind := range []string{"manual", "grouped", "backfill"} {
			t.Run(fmt.Sprint(kind, "/", length), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := clustertest.New(t)
					defer c.StopAll()
					c.Start(core.Options{Concurrency: 3}, func(ctx context.Context, run core.Run) error {
						if run.Job == "long" {
							<-ctx.Done()
						}
						time.Sleep(length)
						return nil
					})
					job := core.Job{ID: "long", Handler: "work", Schedule: core.Manual(), Overlap: core.OverlapAllow, Timeout: time.Minute}
					if kind == "grouped" {
						job.Group = "pair"
						job.GroupLimit = 2
					}
					c.Put(job)
					c.RunNow(job.ID)
					putAlwaysDue(c, "load", jobs, core.Job{})
					time.Sleep(10 * time.Second)
					if kind == "backfill" {
						c.BackfillDays(job, 1)
					} else {
						c.RunNow(job.ID)
					}
					time.Sleep(45 * time.Second)
					if n := len(c.Ran(job.ID)); n != 2 {
						t.Errorf("%d runs have started, want 2", n)
					}
				})
			})
		}
	}
}

// TestShortRunsStarveNoJob makes a pod claim more runs than it has workers.
func TestShortRunsStarveNoJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		store := clustertest.Network(c.Store.Connect(), 2*time.Millisecond)
		c.StartWith(store, core.Options{Concurrency: 2}, func(context.Context, core.Run) error { time.Sleep(50 * time.Millisecond); return nil })
		putAlwaysDue(c, "load", 60, core.Job{})
		checkEveryKindRuns(c)
	})
}

// TestGroupedBackfillsStarveNoJob uses jobs that want the next slot whenever a run ends.
func TestGroupedBackfillsStarveNoJob(t *testing.T) {
	for _, length := range []time.Duration{100 * time.Millisecond, 2500 * time.Millisecond} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			defer c.StopAll()
			store := clustertest.Network(c.Store.Connect(), 2*time.Millisecond)
			c.StartWith(store, core.Options{Concurrency: 1}, func(context.Context, core.Run) error { time.Sleep(length); return nil })
			for _, id := range []string{"a", "b", "c"} {
				c.BackfillDays(core.Job{ID: id, Handler: "work", Group: id}, 300)
			}
			time.Sleep(3 * time.Second)
			wantStartWithin(c, time.Second+5*length, clustertest.Manual("other"))
		})
	}
}

// TestSlowStoreStarvesNoJob makes the results of runs overdue, so that each batch starts with jobs that
// could claim their next runs in the same write.
func TestSlowStoreStarvesNoJob(t *testing.T) {
	for _, workers := range []int{8, 64} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			defer c.StopAll()
			store := clustertest.Network(c.Store.Connect(), 150*time.Millisecond)
			c.StartWith(store, core.Options{Concurrency: workers}, unevenWork())
			for i := range 2 * workers {
				c.BackfillDays(clustertest.Manual(fmt.Sprint("load", i)), 300)
			}
			time.Sleep(10 * time.Second)
			wantStartWithin(c, 15*time.Second, clustertest.Manual("other"))
		})
	}
}

// TestCatchUpStarvesNoOtherQueue makes a job with OverlapAllow catch up on 900 missed fire times.
func TestCatchUpStarvesNoOtherQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		putAlwaysDue(c, "load", 1, core.Job{Overlap: core.OverlapAllow, Misfire: core.Misfire{Mode: core.MisfireAll, Limit: 1000}})
		time.Sleep(15 * time.Minute)
		c.Start(core.Options{Concurrency: 2, Queues: []string{core.DefaultQueue, "other"}}, unevenWork())
		time.Sleep(10 * time.Second)
		job := clustertest.Manual("other")
		job.Queue = "other"
		wantStartWithin(c, 5*time.Second, job)
	})
}

// unevenWork returns a handler whose runs take one to two seconds, so that they rarely end together.
func unevenWork() core.Handler {
	var runs atomic.Int64
	return func(context.Context, core.Run) error {
		<-time.After(time.Second + time.Duration(runs.Add(1)*379%1000)*time.Millisecond)
		return nil
	}
}

// wantStartWithin stores a new job and requests a run, which must start within limit.
func wantStartWithin(c *clustertest.Cluster, limit time.Duration, job core.Job) {
	c.T.Helper()
	c.Put(job)
	c.RunNow(job.ID)
	<-time.After(limit)
	if n := len(c.Ran(job.ID)); n != 1 {
		c.T.Errorf("%s has started %d runs in %v, want 1", job.ID, n, limit)
	}
}
