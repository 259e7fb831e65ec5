package pod_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// countStarts returns the number of runs of the given jobs.
func countStarts(c *clustertest.Cluster, ids ...string) (n int) {
	for _, id := range ids {
		n += len(c.Ran(id))
	}
	return n
}

// startBusyPod starts a pod whose only worker has a backlog, and a second pod for the queue "other".
func startBusyPod(c *clustertest.Cluster, taskTime time.Duration) (backlog []string) {
	backlog = c.EnqueueSlow(25, taskTime, core.Task{})
	c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
	c.Start(core.Options{Queues: []string{"other"}, Drain: -1}, clustertest.TakesAsNamed)
	return backlog
}

// In these tests, the worker is rarely free at the moment when the group's slot is.

func TestJobInABusyGroupRunsOnABusyPod(t *testing.T) { testJobInABusyGroup(t, time.Millisecond) }

func TestRelease_JobInABusyGroupRunsBesideLongTasks(t *testing.T) {
	testJobInABusyGroup(t, 10*time.Millisecond)
}

func testJobInABusyGroup(t *testing.T, unit time.Duration) {
	t.Helper()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := startBusyPod(c, 6100*unit)
		time.Sleep(2 * time.Second)
		rivals := c.EnqueueSlow(55, 2300*unit, core.Task{Queue: "other", Group: "g"})
		c.Put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(20_000 * unit), Group: "g", Misfire: core.Misfire{After: time.Hour}})
		time.Sleep(116_000 * unit)
		if jobs, own, other := countStarts(c, "tick"), countStarts(c, backlog...), countStarts(c, rivals...); jobs != 5 || own < 17 || other < 45 {
			t.Errorf("%d of 5 fire times ran, beside %d tasks of the pod and %d of the group", jobs, own, other)
		}
	})
}

func TestTaskInABusyGroupRunsOnABusyPod(t *testing.T) {
	for name, task := range map[string]core.Task{
		"urgent":     {Group: "g", Priority: 9},
		"oldest":     {Group: "g", GroupLimit: 2},
		"rate limit": {Group: "g", GroupRate: core.Rate{Starts: 1, Per: 2300 * time.Millisecond}},
	} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			startBusyPod(c, 6100*time.Millisecond)
			time.Sleep(2 * time.Second)
			first := c.EnqueueSeries(5, task)
			time.Sleep(time.Second)
			task.Queue = "other"
			task.Priority = 0
			c.EnqueueSlow(80, 2300*time.Millisecond, task)
			time.Sleep(80 * time.Second)
			if n := countStarts(c, first...); n != 5 {
				t.Errorf("%s: %d of 5 tasks ran", name, n)
			}
		})
	}
}

// The wait for a slot is much longer than the wait for a worker, so the slot must wait instead.
func TestTaskInASlowGroupRunsWithoutIdlingItsPod(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := startBusyPod(c, 6*time.Second)
		time.Sleep(2 * time.Second)
		rate := core.Rate{Starts: 1, Per: time.Minute}
		c.EnqueueSeries(5, core.Task{Queue: "other", Group: "g", GroupRate: rate})
		urgent := c.EnqueueSeries(1, core.Task{Group: "g", GroupRate: rate, Priority: 9})
		time.Sleep(130 * time.Second)
		if n, own := countStarts(c, urgent...), countStarts(c, backlog...); n != 1 || own < 20 {
			t.Errorf("the urgent task ran %d times beside %d other tasks, want once beside at least 20", n, own)
		}
	})
}

func TestNoWorkerIsKeptForAGroupWhoseTasksTakeLongerThanThePods(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := startBusyPod(c, 20*time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.EnqueueSlow(1, 50*time.Second, rival)
		time.Sleep(time.Second)
		waiting := c.EnqueueSeries(1, core.Task{Group: "g"})
		time.Sleep(time.Second)
		c.EnqueueSlow(10, 50*time.Second, rival)
		time.Sleep(3 * time.Minute)
		if n, own := countStarts(c, waiting...), countStarts(c, backlog...); n != 1 || own != 10 {
			t.Errorf("the group's task ran %d times beside %d other tasks, want once beside 10", n, own)
		}
	})
}

func TestRateLimitedBacklogKeepsNoWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Concurrency: 4, Drain: -1}, clustertest.TakesAsNamed)
		task := core.Task{Group: "g", GroupRate: core.Rate{Starts: 3, Per: time.Minute}}
		for range 3 { // the slots return one at a time
			time.Sleep(19 * time.Second)
			c.EnqueueSeries(1, task)
		}
		time.Sleep(time.Second)
		limited := c.EnqueueSeries(10, task)
		time.Sleep(2 * time.Second)
		backlog := c.EnqueueSlow(60, 6*time.Second, core.Task{})
		time.Sleep(70 * time.Second)
		if n, own := countStarts(c, limited...), countStarts(c, backlog...); n != 3 || own != 48 {
			t.Errorf("%d tasks of the group and %d others started, want 3 and 48", n, own)
		}
	})
}

func TestWaitingForALongRunOfAGroupKeepsNoWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := startBusyPod(c, 6*time.Second)
		time.Sleep(2 * time.Second)
		c.EnqueueSlow(1, time.Hour, core.Task{Queue: "other", Group: "g"})
		c.EnqueueSeries(5, core.Task{Group: "g", Priority: 9})
		c.Put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(10 * time.Second), Group: "g"})
		time.Sleep(time.Minute)
		if n := countStarts(c, backlog...); n != 11 {
			t.Errorf("%d tasks without a group started, want 11", n)
		}
	})
}

func TestWorkerIsKeptForASlotOnlyForAWhile(t *testing.T) {
	for _, isJob := range []bool{false, true} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			backlog := startBusyPod(c, 6*time.Second)
			time.Sleep(2 * time.Second)
			rival := core.Task{Queue: "other", Group: "g"}
			c.EnqueueSlow(1, 6*time.Second, rival) // ends between two tasks of the busy pod
			time.Sleep(time.Second)
			c.EnqueueSlow(1, time.Hour, rival)
			if isJob {
				c.Put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(5 * time.Second), Group: "g"})
			} else {
				c.EnqueueSeries(1, core.Task{Group: "g", Priority: 9})
			}
			time.Sleep(time.Minute)
			if n := countStarts(c, backlog...); n != 10 {
				t.Errorf("job %v: %d tasks without a group started, want one less than the 11 without a wait", isJob, n)
			}
		})
	}
}

func TestAQuarterOfTheWorkersWaitForSlots(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := c.EnqueueSlow(100, 10*time.Second, core.Task{})
		c.Start(core.Options{Concurrency: 8, Drain: -1}, clustertest.TakesAsNamed)
		c.Start(core.Options{Queues: []string{"other"}, Drain: -1}, clustertest.TakesAsNamed)
		for i := range 3 {
			time.Sleep(time.Second)
			rival := core.Task{Queue: "other", Group: strconv.Itoa(i)}
			c.EnqueueSlow(1, 11*time.Second, rival) // the wait for the slot is shorter than that for a worker
			time.Sleep(time.Millisecond)
			c.EnqueueSlow(1, time.Hour, rival)
			c.EnqueueSeries(1, core.Task{Group: rival.Group, Priority: 9})
		}
		time.Sleep(20 * time.Second)
		if n := countStarts(c, backlog...); n != 8+8+6 {
			t.Errorf("%d tasks without a group started, want two rounds of 8 and one of 6", n)
		}
	})
}

func TestPodWithoutWorkersDelaysAGroupOnlyOnce(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueSlow(1, 6*time.Second, core.Task{Priority: 1})
		startBusyPod(c, time.Hour)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.EnqueueSlow(1, 8*time.Second, rival)
		for _, job := range clustertest.Jobs(30, false) {
			job.Group = "g"
			c.Put(job)
		}
		time.Sleep(time.Second)
		rivals := c.EnqueueSeries(20, rival)
		time.Sleep(10 * time.Second)
		if n := countStarts(c, rivals...); n != 20 {
			t.Errorf("%d of 20 tasks of the other pod ran", n)
		}
	})
}

func TestLonePodKeepsNoWorkerForARateWindow(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{Group: "g", GroupRate: core.Rate{Starts: 1, Per: 20 * time.Second}}
		c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		missed := c.EnqueueSeries(2, task)[1]
		time.Sleep(time.Second)
		c.EnqueueSlow(1, time.Minute, core.Task{})
		time.Sleep(40 * time.Second) // the rate window opens while the only worker is busy
		task.Priority = 1
		urgent := c.EnqueueSeries(3, task)
		time.Sleep(25 * time.Second)

		other := c.EnqueueSeries(1, core.Task{})
		time.Sleep(time.Second)
		if countStarts(c, other...) != 1 {
			t.Error("a task without a group waits beside an idle worker")
		}
		time.Sleep(40 * time.Second)
		if high, low := countStarts(c, urgent...), countStarts(c, missed); high != 3 || low != 0 {
			t.Errorf("three rate windows went to %d urgent tasks and %d others, want only urgent tasks", high, low)
		}
	})
}

func TestHigherPriorityTakesAKeptWorker(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		backlog := startBusyPod(c, 20*time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.EnqueueSlow(1, 25*time.Second, rival)
		time.Sleep(time.Second)
		c.EnqueueSlow(1, time.Hour, rival)
		c.EnqueueSeries(1, core.Task{Group: "g", Priority: 1})
		time.Sleep(40 * time.Second)
		if n := countStarts(c, backlog...); n != 2 {
			t.Fatalf("%d tasks without a group started, want 2 before the worker is kept", n)
		}

		urgent := c.EnqueueSeries(1, core.Task{Priority: 2})
		time.Sleep(time.Second)
		if countStarts(c, urgent...) != 1 {
			t.Error("the urgent task waits beside the kept worker")
		}
	})
}

func TestHigherPriorityTakesAKeptSlot(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		startBusyPod(c, 20*time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.EnqueueSlow(1, 45*time.Second, rival)
		time.Sleep(time.Second)
		waiting := c.EnqueueSeries(1, core.Task{Group: "g"})
		time.Sleep(time.Second)
		rivals := c.EnqueueSlow(2, 35*time.Second, rival)
		time.Sleep(84 * time.Second)
		if own, other := countStarts(c, waiting...), countStarts(c, rivals...); own != 0 || other != 1 {
			t.Fatalf("%d and %d tasks of the group started, want 0 and 1 while the slot is kept", own, other)
		}

		rival.Priority = 1
		urgent := c.EnqueueSeries(1, rival)
		time.Sleep(time.Second)
		if countStarts(c, urgent...) != 1 {
			t.Error("the urgent task waits beside the kept slot")
		}
	})
}

func TestFullPodReleasesAJobThatWaitsForASlot(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Concurrency: 1, Queues: []string{core.DefaultQueue, "other"}, Drain: -1}, clustertest.TakesAsNamed)
		c.EnqueueSlow(1, 12*time.Second, core.Task{Queue: "other", Group: "g"})
		c.Put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(10 * time.Second), Group: "g"})
		c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		time.Sleep(11500 * time.Millisecond)
		c.EnqueueSlow(1, time.Hour, core.Task{})
		time.Sleep(3200 * time.Millisecond)
		if n := countStarts(c, "tick"); n != 1 {
			t.Errorf("the job has run %d times beside a free worker and a free slot, want once", n)
		}
	})
}
