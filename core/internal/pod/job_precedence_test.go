package pod_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A contest is a race for one worker between a backlog of tasks and one fire time of a job that
// fires every second. Its times count from that fire time.
type contest struct {
	job     core.Job
	workers int

	previousEnd time.Duration // when the handler of the job's previous run returns
	renewal     time.Duration // when the renewal of the previous run's claim reaches the store
	enqueue     time.Duration // when the backlog arrives
	taskEnd     time.Duration // when the first task ends; the other tasks never end
}

const (
	contestWrite = 20 * time.Millisecond // how long each write takes
	never        = time.Hour
)

// run checks that the job gets the first worker that becomes free after the fire time. If a task
// takes that worker, the job never starts.
func (s *contest) run(t *testing.T) {
	t.Helper()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		fire := time.Now().Add(4 * time.Second)
		previous := fire.Add(-time.Second)
		store := connect(c, slowWrites(contestWrite))
		ttl := 2 * (time.Second + s.renewal - contestWrite/2) // a claim is renewed after half of its TTL
		options := core.Options{Concurrency: s.workers, SessionTTL: ttl, Drain: -1}
		c.StartWith(store, options, func(ctx context.Context, run core.Run) error {
			switch {
			case run.Job == core.TaskID("work", "first"):
				ctxtime.Sleep(ctx, time.Until(fire.Add(s.taskEnd)))
			case run.Job != "job":
				<-ctx.Done()
			case run.Fire.Equal(previous):
				ctxtime.Sleep(t.Context(), time.Until(fire.Add(s.previousEnd))) // ignores a replacement
			}
			return nil
		})
		job := s.job
		job.ID, job.Handler, job.Schedule = "job", "work", core.Every(time.Second)
		c.Put(job)

		time.Sleep(time.Until(fire.Add(s.enqueue)))
		c.EnqueueSeries(1, core.Task{ID: "first", Priority: 1})
		c.EnqueueSeries(5, core.Task{})
		time.Sleep(time.Until(fire.Add(time.Second)))

		if !slices.ContainsFunc(c.Ran("job"), func(run clustertest.Execution) bool { return run.Fire.Equal(fire) }) {
			t.Errorf("a task took the job's worker; the handlers started at %v", startTimes(c.Ran(""), fire))
		}
		if len(c.Ran(core.TaskID("work", "first"))) != 1 {
			t.Errorf("the tasks never got a worker; the handlers started at %v", startTimes(c.Ran(""), fire))
		}
	})
}

// startTimes describes when each run started, counted from origin.
func startTimes(runs []clustertest.Execution, origin time.Time) (times []string) {
	for _, run := range runs {
		times = append(times, fmt.Sprintf("%v (%s)", run.At.Sub(origin), run.Job))
	}
	return times
}

// TestHeavy_JobKeepsItsPrecedenceDuringWrites frees a worker before, during and after each kind of
// write that a due job can be waiting for.
func TestHeavy_JobKeepsItsPrecedenceDuringWrites(t *testing.T) {
	const (
		atOnce = -time.Second
		early  = -500 * time.Millisecond
		late   = -50 * time.Millisecond // the pod has not stalled yet, so it still claims the job early
	)
	contests := map[string]func(free time.Duration) contest{
		"an early claim is returned": func(free time.Duration) contest {
			return contest{workers: 1, previousEnd: atOnce, enqueue: late, taskEnd: free}
		},
		"an early claim is returned with a renewal": func(free time.Duration) contest {
			job := core.Job{Overlap: core.OverlapAllow}
			return contest{job: job, workers: 2, previousEnd: never, renewal: free, enqueue: late, taskEnd: free}
		},
		"the previous result is stored": func(free time.Duration) contest {
			return contest{workers: 2, previousEnd: -time.Millisecond, enqueue: early, taskEnd: free}
		},
		"an overlapping run is renewed": func(free time.Duration) contest {
			job := core.Job{Overlap: core.OverlapAllow, Claim: core.ClaimAt}
			return contest{job: job, workers: 2, previousEnd: never, enqueue: early, taskEnd: free}
		},
		"an overlapping run ends": func(free time.Duration) contest {
			job := core.Job{Overlap: core.OverlapAllow, Claim: core.ClaimAt}
			return contest{job: job, workers: 1, previousEnd: free, enqueue: early, taskEnd: never}
		},
		"a queued run follows": func(free time.Duration) contest {
			return contest{job: core.Job{Overlap: core.OverlapQueue}, workers: 1, previousEnd: free, enqueue: early, taskEnd: never}
		},
		"a replacement follows": func(free time.Duration) contest {
			return contest{job: core.Job{Overlap: core.OverlapReplace}, workers: 1, previousEnd: free, enqueue: early, taskEnd: never}
		},
		"a queued run follows in a group": func(free time.Duration) contest {
			return contest{job: core.Job{Overlap: core.OverlapQueue, Group: "db"}, workers: 1, previousEnd: free, enqueue: early, taskEnd: never}
		},
	}
	for name, at := range contests {
		for free := time.Millisecond; free < 6*contestWrite; free += contestWrite / 4 {
			race := at(free)
			t.Run(fmt.Sprint(name, "/", free), race.run)
		}
	}
}

// Between two short runs, the pod has already loaded the task and could claim it at once.
func TestBackfillKeepsItsWorkerBetweenRuns(t *testing.T) {
	for _, runTime := range []time.Duration{10 * time.Millisecond, 100 * time.Millisecond} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			store := connect(c, slowWrites(contestWrite))
			c.StartWith(store, core.Options{Concurrency: 1}, func(ctx context.Context, _ core.Run) error {
				ctxtime.Sleep(ctx, runTime)
				return nil
			})
			c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Hour)})
			runs, err := c.Client().Backfill(t.Context(), "job", time.Now().Add(-50*time.Hour), time.Now())
			c.Must(err)
			time.Sleep(time.Second)
			tasks := c.EnqueueSeries(1, core.Task{})
			time.Sleep(10 * time.Second)
			c.ExpectStarts(append(slices.Repeat([]string{"job"}, runs), tasks...)...)
		})
	}
}

// slowJob delays the replies to writes of the job "job" while slow is set, as a slow shard would.
// If failure is not nil, it replaces the result of the job's operation.
func slowJob(slow *atomic.Bool, delay time.Duration, failure error) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply, While: slow, After: func(call *faultstore.Call) {
		if i := slices.Index(call.Keys, "job/job"); i >= 0 && call.Err == nil {
			if ctxtime.Sleep(call.Ctx, delay); failure != nil {
				call.Results[i] = core.Result{Err: failure}
			}
		}
	}}
}

func TestEarlyClaimKeepsItsWorkerWhenCommittedLate(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var slow atomic.Bool
		store := connect(c, slowJob(&slow, 200*time.Millisecond, nil))
		c.StartWith(store, core.Options{Concurrency: 1, Drain: -1}, tasksTake(never))
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(1500 * time.Millisecond)
		slow.Store(true)
		time.Sleep(550 * time.Millisecond) // the claim of the second fire time is in flight
		tasks := c.EnqueueSeries(1, core.Task{})
		time.Sleep(time.Second)
		c.ExpectStarts("job", "job", tasks[0])
	})
}

// A job whose writes keep failing is due, but it cannot use a worker.
func TestUnwritableJobKeepsNoWorkerFromTasks(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var slow atomic.Bool
		store := connect(c, slowJob(&slow, 2*time.Second, core.ErrUncertain))
		defer slow.Store(false)
		c.StartWith(store, core.Options{Concurrency: 1}, func(context.Context, core.Run) error {
			slow.Store(true)
			return nil
		})
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(4 * time.Second)
		c.EnqueueSeries(20, core.Task{})
		time.Sleep(500 * time.Millisecond)
		if jobs, all := len(c.Ran("job")), len(c.Ran("")); jobs != 1 || all != 21 {
			t.Errorf("%d fire times and %d tasks started, want 1 and 20", jobs, all-jobs)
		}
	})
}

// A job keeps only one worker during its write, so tasks can use the others.
func TestTasksUseTheWorkersThatAWritingJobLeaves(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var slow atomic.Bool
		store := connect(c, slowJob(&slow, 2*time.Second, nil))
		c.StartWith(store, core.Options{Concurrency: 4, Drain: -1}, func(ctx context.Context, run core.Run) error {
			slow.Store(true)
			return tasksTake(never)(ctx, run)
		})
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(2100 * time.Millisecond) // the first result is in flight, and the job is due again
		c.EnqueueSeries(20, core.Task{})
		time.Sleep(500 * time.Millisecond)
		if jobs, all := len(c.Ran("job")), len(c.Ran("")); jobs != 1 || all != 4 {
			t.Errorf("%d fire times and %d tasks started, want 1 and 3", jobs, all-jobs)
		}
	})
}

// A full pod holds many overdue jobs that another pod has run since. They must not keep its next free worker
// from a task, as they would if the pod lost their claims one by one.
func TestJobsThatRanElsewhereDelayNoTask(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const busyFor = 20 * time.Second
		options := core.Options{Concurrency: 1, Queues: []string{core.DefaultQueue, "tasks"}, Drain: -1}
		c.StartWith(connect(c, slowWrites(contestWrite)), options, tasksTake(busyFor))
		c.Start(core.Options{Concurrency: 100}, tasksTake(0))
		time.Sleep(time.Second)

		due := time.Now().Add(5 * time.Second)
		for i := range 1000 {
			c.Put(core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.At(due), Claim: core.ClaimAt})
		}
		time.Sleep(time.Until(due) - 100*time.Millisecond) // the first pod has prefetched its share
		tasks := c.EnqueueSeries(2, core.Task{Queue: "tasks"})
		time.Sleep(busyFor + time.Second)
		c.WantRuns(tasks[1], 1)
	})
}
