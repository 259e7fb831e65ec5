package core_test

import (
	"context"
	"crypto/rand"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clock"
)

// takesAsNamed is a handler that needs the duration at the end of a task's ID, if there is one.
func takesAsNamed(ctx context.Context, run core.Run) error {
	if d, err := time.ParseDuration(run.Job[strings.LastIndex(run.Job, "-")+1:]); err == nil {
		clock.Sleep(ctx, d)
	}
	return ctx.Err()
}

// enqueueSlow enqueues n tasks for which takesAsNamed needs d, and returns their job IDs.
func (c *cluster) enqueueSlow(n int, d time.Duration, task core.Task) (ids []string) {
	c.t.Helper()
	for range n {
		task.ID = rand.Text() + "-" + d.String()
		ids = append(ids, c.enqueueSeries(1, task)...)
	}
	return ids
}

// countStarts returns the number of runs of the given jobs.
func (c *cluster) countStarts(ids ...string) (n int) {
	for _, id := range ids {
		n += len(c.ran(id))
	}
	return n
}

// startBusyPod starts a pod whose only worker has a backlog, and a second pod for the queue "other".
func (c *cluster) startBusyPod(taskTime time.Duration) (backlog []string) {
	backlog = c.enqueueSlow(25, taskTime, core.Task{})
	c.start(core.Options{Concurrency: 1, Drain: -1}, takesAsNamed)
	c.start(core.Options{Queues: []string{"other"}, Drain: -1}, takesAsNamed)
	return backlog
}

// In these tests, the worker is rarely free at the moment when the group's slot is.

func TestJobInABusyGroupRunsOnABusyPod(t *testing.T) { testJobInABusyGroup(t, time.Millisecond) }

func TestRelease_JobInABusyGroupRunsBesideLongTasks(t *testing.T) {
	testJobInABusyGroup(t, 10*time.Millisecond)
}

func testJobInABusyGroup(t *testing.T, unit time.Duration) {
	t.Helper()
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.startBusyPod(6100 * unit)
		time.Sleep(2 * time.Second)
		rivals := c.enqueueSlow(55, 2300*unit, core.Task{Queue: "other", Group: "g"})
		c.put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(20_000 * unit), Group: "g", Misfire: core.Misfire{After: time.Hour}})
		time.Sleep(116_000 * unit)
		if jobs, own, other := c.countStarts("tick"), c.countStarts(backlog...), c.countStarts(rivals...); jobs != 5 || own < 17 || other < 45 {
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
		withCluster(t, func(t *testing.T, c *cluster) {
			c.startBusyPod(6100 * time.Millisecond)
			time.Sleep(2 * time.Second)
			first := c.enqueueSeries(5, task)
			time.Sleep(time.Second)
			task.Queue = "other"
			task.Priority = 0
			c.enqueueSlow(80, 2300*time.Millisecond, task)
			time.Sleep(80 * time.Second)
			if n := c.countStarts(first...); n != 5 {
				t.Errorf("%s: %d of 5 tasks ran", name, n)
			}
		})
	}
}

// The wait for a slot is much longer than the wait for a worker, so the slot must wait instead.
func TestTaskInASlowGroupRunsWithoutIdlingItsPod(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.startBusyPod(6 * time.Second)
		time.Sleep(2 * time.Second)
		rate := core.Rate{Starts: 1, Per: time.Minute}
		c.enqueueSeries(5, core.Task{Queue: "other", Group: "g", GroupRate: rate})
		urgent := c.enqueueSeries(1, core.Task{Group: "g", GroupRate: rate, Priority: 9})
		time.Sleep(130 * time.Second)
		if n, own := c.countStarts(urgent...), c.countStarts(backlog...); n != 1 || own < 20 {
			t.Errorf("the urgent task ran %d times beside %d other tasks, want once beside at least 20", n, own)
		}
	})
}

func TestNoWorkerIsKeptForAGroupWhoseTasksTakeLongerThanThePods(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.startBusyPod(20 * time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.enqueueSlow(1, 50*time.Second, rival)
		time.Sleep(time.Second)
		waiting := c.enqueueSeries(1, core.Task{Group: "g"})
		time.Sleep(time.Second)
		c.enqueueSlow(10, 50*time.Second, rival)
		time.Sleep(3 * time.Minute)
		if n, own := c.countStarts(waiting...), c.countStarts(backlog...); n != 1 || own != 10 {
			t.Errorf("the group's task ran %d times beside %d other tasks, want once beside 10", n, own)
		}
	})
}

func TestRateLimitedBacklogKeepsNoWorker(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start(core.Options{Concurrency: 4, Drain: -1}, takesAsNamed)
		task := core.Task{Group: "g", GroupRate: core.Rate{Starts: 3, Per: time.Minute}}
		for range 3 { // the slots return one at a time
			time.Sleep(19 * time.Second)
			c.enqueueSeries(1, task)
		}
		time.Sleep(time.Second)
		limited := c.enqueueSeries(10, task)
		time.Sleep(2 * time.Second)
		backlog := c.enqueueSlow(60, 6*time.Second, core.Task{})
		time.Sleep(70 * time.Second)
		if n, own := c.countStarts(limited...), c.countStarts(backlog...); n != 3 || own != 48 {
			t.Errorf("%d tasks of the group and %d others started, want 3 and 48", n, own)
		}
	})
}

func TestWaitingForALongRunOfAGroupKeepsNoWorker(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.startBusyPod(6 * time.Second)
		time.Sleep(2 * time.Second)
		c.enqueueSlow(1, time.Hour, core.Task{Queue: "other", Group: "g"})
		c.enqueueSeries(5, core.Task{Group: "g", Priority: 9})
		c.put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(10 * time.Second), Group: "g"})
		time.Sleep(time.Minute)
		if n := c.countStarts(backlog...); n != 11 {
			t.Errorf("%d tasks without a group started, want 11", n)
		}
	})
}

func TestWorkerIsKeptForASlotOnlyForAWhile(t *testing.T) {
	for _, isJob := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *cluster) {
			backlog := c.startBusyPod(6 * time.Second)
			time.Sleep(2 * time.Second)
			rival := core.Task{Queue: "other", Group: "g"}
			c.enqueueSlow(1, 6*time.Second, rival) // ends between two tasks of the busy pod
			time.Sleep(time.Second)
			c.enqueueSlow(1, time.Hour, rival)
			if isJob {
				c.put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(5 * time.Second), Group: "g"})
			} else {
				c.enqueueSeries(1, core.Task{Group: "g", Priority: 9})
			}
			time.Sleep(time.Minute)
			if n := c.countStarts(backlog...); n != 10 {
				t.Errorf("job %v: %d tasks without a group started, want one less than the 11 without a wait", isJob, n)
			}
		})
	}
}

func TestAQuarterOfTheWorkersWaitForSlots(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.enqueueSlow(100, 10*time.Second, core.Task{})
		c.start(core.Options{Concurrency: 8, Drain: -1}, takesAsNamed)
		c.start(core.Options{Queues: []string{"other"}, Drain: -1}, takesAsNamed)
		for i := range 3 {
			time.Sleep(time.Second)
			rival := core.Task{Queue: "other", Group: strconv.Itoa(i)}
			c.enqueueSlow(1, 11*time.Second, rival) // the wait for the slot is shorter than that for a worker
			time.Sleep(time.Millisecond)
			c.enqueueSlow(1, time.Hour, rival)
			c.enqueueSeries(1, core.Task{Group: rival.Group, Priority: 9})
		}
		time.Sleep(20 * time.Second)
		if n := c.countStarts(backlog...); n != 8+8+6 {
			t.Errorf("%d tasks without a group started, want two rounds of 8 and one of 6", n)
		}
	})
}

func TestPodWithoutWorkersDelaysAGroupOnlyOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.enqueueSlow(1, 6*time.Second, core.Task{Priority: 1})
		c.startBusyPod(time.Hour)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.enqueueSlow(1, 8*time.Second, rival)
		for _, job := range jobs(30, false) {
			job.Group = "g"
			c.put(job)
		}
		time.Sleep(time.Second)
		rivals := c.enqueueSeries(20, rival)
		time.Sleep(10 * time.Second)
		if n := c.countStarts(rivals...); n != 20 {
			t.Errorf("%d of 20 tasks of the other pod ran", n)
		}
	})
}

func TestLonePodKeepsNoWorkerForARateWindow(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		task := core.Task{Group: "g", GroupRate: core.Rate{Starts: 1, Per: 20 * time.Second}}
		c.start(core.Options{Concurrency: 1, Drain: -1}, takesAsNamed)
		missed := c.enqueueSeries(2, task)[1]
		time.Sleep(time.Second)
		c.enqueueSlow(1, time.Minute, core.Task{})
		time.Sleep(40 * time.Second) // the rate window opens while the only worker is busy
		task.Priority = 1
		urgent := c.enqueueSeries(3, task)
		time.Sleep(25 * time.Second)

		other := c.enqueueSeries(1, core.Task{})
		time.Sleep(time.Second)
		if c.countStarts(other...) != 1 {
			t.Error("a task without a group waits beside an idle worker")
		}
		time.Sleep(40 * time.Second)
		if high, low := c.countStarts(urgent...), c.countStarts(missed); high != 3 || low != 0 {
			t.Errorf("three rate windows went to %d urgent tasks and %d others, want only urgent tasks", high, low)
		}
	})
}

func TestHigherPriorityTakesAKeptWorker(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		backlog := c.startBusyPod(20 * time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.enqueueSlow(1, 25*time.Second, rival)
		time.Sleep(time.Second)
		c.enqueueSlow(1, time.Hour, rival)
		c.enqueueSeries(1, core.Task{Group: "g", Priority: 1})
		time.Sleep(40 * time.Second)
		if n := c.countStarts(backlog...); n != 2 {
			t.Fatalf("%d tasks without a group started, want 2 before the worker is kept", n)
		}

		urgent := c.enqueueSeries(1, core.Task{Priority: 2})
		time.Sleep(time.Second)
		if c.countStarts(urgent...) != 1 {
			t.Error("the urgent task waits beside the kept worker")
		}
	})
}

func TestHigherPriorityTakesAKeptSlot(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startBusyPod(20 * time.Second)
		time.Sleep(2 * time.Second)
		rival := core.Task{Queue: "other", Group: "g"}
		c.enqueueSlow(1, 45*time.Second, rival)
		time.Sleep(time.Second)
		waiting := c.enqueueSeries(1, core.Task{Group: "g"})
		time.Sleep(time.Second)
		rivals := c.enqueueSlow(2, 35*time.Second, rival)
		time.Sleep(84 * time.Second)
		if own, other := c.countStarts(waiting...), c.countStarts(rivals...); own != 0 || other != 1 {
			t.Fatalf("%d and %d tasks of the group started, want 0 and 1 while the slot is kept", own, other)
		}

		rival.Priority = 1
		urgent := c.enqueueSeries(1, rival)
		time.Sleep(time.Second)
		if c.countStarts(urgent...) != 1 {
			t.Error("the urgent task waits beside the kept slot")
		}
	})
}

func TestFullPodReleasesAJobThatWaitsForASlot(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.start(core.Options{Concurrency: 1, Queues: []string{core.DefaultQueue, "other"}, Drain: -1}, takesAsNamed)
		c.enqueueSlow(1, 12*time.Second, core.Task{Queue: "other", Group: "g"})
		c.put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(10 * time.Second), Group: "g"})
		c.start(core.Options{Concurrency: 1, Drain: -1}, takesAsNamed)
		time.Sleep(11500 * time.Millisecond)
		c.enqueueSlow(1, time.Hour, core.Task{})
		time.Sleep(3200 * time.Millisecond)
		if n := c.countStarts("tick"); n != 1 {
			t.Errorf("the job has run %d times beside a free worker and a free slot, want once", n)
		}
	})
}
