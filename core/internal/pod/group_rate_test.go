package pod_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// checkRate fails the test if more handlers started in any window than the rate allows.
func checkRate(c *clustertest.Cluster, rate core.Rate) {
	c.T.Helper()
	ran := c.Ran("")
	slices.SortStableFunc(ran, func(a, b clustertest.Execution) int { return a.At.Compare(b.At) })
	for i := rate.Starts; i < len(ran); i++ {
		if d := ran[i].At.Sub(ran[i-rate.Starts].At); d < rate.Per {
			c.T.Fatalf("%d handlers started within %v; the limit is %v", rate.Starts+1, d, rate)
		}
	}
}

func TestHeavy_GroupRateIsReachedAndNeverExceeded(t *testing.T) {
	for _, test := range []struct {
		rate core.Rate
		took time.Duration
	}{
		{core.Rate{Starts: 1, Per: time.Second}, 0},
		{core.Rate{Starts: 10, Per: time.Second}, 5 * time.Second},
		{core.Rate{Starts: 100, Per: time.Minute}, 0},
		{core.Rate{Starts: 300, Per: time.Second}, 100 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(test.rate.Starts), func(t *testing.T) {
			clustertest.WithPods(t, 3, new(clustertest.Gauge).During(test.took), func(t *testing.T, c *clustertest.Cluster) {
				const windows = 8
				n := windows * test.rate.Starts
				c.EnqueueMany(n, core.Task{Group: "api", GroupRate: test.rate})
				time.Sleep(test.rate.Per * 9 / 10)
				if first := len(c.Ran("")); first != test.rate.Starts {
					t.Errorf("%d tasks started in the first window", first)
				}
				time.Sleep((windows - 1) * test.rate.Per * 11 / 10)
				if len(c.Ran("")) != n {
					t.Errorf("%d of %d tasks ran", len(c.Ran("")), n)
				}
				checkRate(c, test.rate)
				c.CheckOnce()
			})
		})
	}
}

func TestHeavy_GroupRateCoversRecurringJobsAndRetries(t *testing.T) {
	clustertest.WithPods(t, 2, func(_ context.Context, run core.Run) error {
		if run.Attempt == 1 {
			return core.Snooze(time.Second)
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		rate := core.Rate{Starts: 50, Per: 10 * time.Second}
		jobs := grouped(300, 0, core.Every(5*time.Minute))
		for i := range jobs {
			jobs[i].GroupRate = rate
		}
		c.Put(jobs...)
		time.Sleep(14 * time.Minute)
		for _, j := range jobs {
			if n := c.Job(j.ID).Counts; n.Succeeded != 2 || n.Fires != 2 {
				t.Fatalf("%s: %+v", j.ID, n)
			}
		}
		checkRate(c, rate)
	})
}

// One producer sets the rate, and another forgets it. Its tasks last for many windows, and so does the rate.
func TestHeavy_GroupRateCoversTasksWithoutOne(t *testing.T) {
	for _, limit := range []int{0, 20} {
		clustertest.WithPods(t, 3, new(clustertest.Gauge).During(300*time.Millisecond), func(t *testing.T, c *clustertest.Cluster) {
			rate := core.Rate{Starts: 5, Per: time.Minute}
			c.EnqueueMany(2, core.Task{Group: "crm", GroupLimit: limit, GroupRate: rate})
			time.Sleep(5 * time.Second)
			c.EnqueueMany(28, core.Task{Group: "crm", GroupLimit: limit})
			time.Sleep(6 * time.Minute)
			if n := len(c.Ran("")); n != 30 {
				t.Errorf("%d of 30 tasks ran", n)
			}
			checkRate(c, rate)

			c.EnqueueMany(20, core.Task{Group: "crm", GroupLimit: limit})
			time.Sleep(time.Minute)
			if n := len(c.Ran("")); n != 50 {
				t.Errorf("only %d of 50 tasks ran, although no task has had the rate for six minutes", n)
			}
		})
	}
}

func TestLowestGroupRateApplies(t *testing.T) {
	low, high := core.Rate{Starts: 2, Per: time.Minute}, core.Rate{Starts: 3, Per: 10 * time.Second}
	clustertest.WithPods(t, 3, new(clustertest.Gauge).During(300*time.Millisecond), func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueMany(2, core.Task{Group: "crm", GroupRate: low})
		time.Sleep(5 * time.Second)
		c.EnqueueMany(30, core.Task{Group: "crm", GroupRate: high})
		time.Sleep(110 * time.Second)
		if n := len(c.Ran("")); n != 4 {
			t.Errorf("%d tasks started in two periods of the lower rate, want 4", n)
		}
		checkRate(c, low)

		time.Sleep(3 * time.Minute)
		if n := len(c.Ran("")); n != 32 {
			t.Errorf("only %d of 32 tasks ran, although no task has the lower rate any more", n)
		}
		checkRate(c, high)
	})
}

// One rate allows fewer starts, and the other a smaller burst. Both hold, whichever comes first.
func TestAllGroupRatesHold(t *testing.T) {
	burst, hourly := core.Rate{Starts: 2, Per: 10 * time.Second}, core.Rate{Starts: 10, Per: time.Hour}
	for _, rates := range [][2]core.Rate{{burst, hourly}, {hourly, burst}} {
		clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
			c.EnqueueMany(1, core.Task{Group: "crm", GroupRate: rates[0]})
			time.Sleep(5 * time.Second)
			c.EnqueueMany(30, core.Task{Group: "crm", GroupRate: rates[1]})
			time.Sleep(5 * time.Minute)
			if n := len(c.Ran("")); n != 10 {
				t.Errorf("%v: %d tasks started, want 10", rates, n)
			}
			checkRate(c, burst)
			if group, err := c.Client().Group(t.Context(), "crm"); err != nil || group.Rate != hourly || group.Starts != 10 {
				t.Errorf("%v: the group has the status %+v, %v", rates, group, err)
			}
		})
	}
}

func TestGroupRateOutlastsAHold(t *testing.T) {
	rate := core.Rate{Starts: 2, Per: time.Minute}
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueMany(2, core.Task{Group: "crm", GroupRate: rate})
		time.Sleep(5 * time.Second)
		if err := admin.New(c.Client()).Hold(t.Context(), admintype.Hold{Reason: "upgrade", Until: time.Now().Add(20 * time.Minute)}); err != nil {
			t.Fatal(err)
		}
		c.EnqueueMany(6, core.Task{Group: "crm"})
		time.Sleep(25 * time.Minute)
		if n := len(c.Ran("")); n != 8 {
			t.Errorf("%d of 8 tasks ran", n)
		}
		checkRate(c, rate)
	})
}

func TestGroupRateEndsWhenItsJobDropsIt(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		job := core.Job{ID: "sync", Handler: "work", Schedule: core.Every(10 * time.Second), Group: "crm", GroupRate: core.Rate{Starts: 1, Per: time.Hour}}
		c.Put(job)
		time.Sleep(time.Minute)
		c.WantRuns(job.ID, 1)

		job.GroupRate = core.Rate{}
		c.Put(job)
		time.Sleep(2 * time.Minute)
		if n := len(c.Ran(job.ID)); n < 6 {
			t.Errorf("the job ran only %d times after its rate was removed", n)
		}
	})
}

// The tasks in a long line cost nothing while they wait, start in order, and outlive their pods.
func TestRelease_LongLineOfWaitingTasks(t *testing.T) {
	for name, limit := range map[string]core.Task{
		"rate":        {Group: "api", GroupRate: core.Rate{Starts: 100, Per: time.Minute}},
		"concurrency": {Group: "api", GroupLimit: 5},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				var writes atomic.Int64
				countOps := faultstore.Rule{Methods: faultstore.Apply, Before: func(call *faultstore.Call) { writes.Add(int64(len(call.Ops))) }}
				var g clustertest.Gauge
				start := func() {
					for range 2 {
						c.StartWith(connect(c, countOps), core.Options{}, g.During(3*time.Second))
					}
				}
				start()
				const batches, each = 10, 300
				for range batches {
					c.EnqueueMany(each, limit)
					time.Sleep(2 * time.Second)
				}
				time.Sleep(time.Minute)
				writes.Store(0)
				if time.Sleep(time.Minute); writes.Load() > batches*each {
					t.Errorf("%d writes in a minute", writes.Load())
				}
				status, err := c.Client().Group(t.Context(), "api")
				if left := batches*each - len(c.Ran("")); err != nil || status.Waiting > left || status.Waiting < left-128 {
					t.Errorf("%d of %d waiting tasks are counted: %v", status.Waiting, left, err)
				}
				writes.Store(0)
				if c.StopAll(); writes.Load() > each {
					t.Errorf("the draining pods made %d writes", writes.Load())
				}
				start()
				time.Sleep(31 * time.Minute)
				ran := c.Ran("")
				if len(ran) != batches*each {
					t.Fatalf("%d tasks ran", len(ran))
				}
				for i := each; i < len(ran); i++ {
					if ran[i].Fire.Before(ran[i-each].Fire) {
						t.Fatalf("task %d was overtaken by more than %d later tasks", i, each)
					}
				}
				if c.CheckOnce(); limit.GroupRate.IsZero() && g.Peak() != limit.GroupLimit {
					t.Errorf("%d tasks ran at once", g.Peak())
				} else if !limit.GroupRate.IsZero() {
					checkRate(c, limit.GroupRate)
				}
			})
		})
	}
}

func TestParkedTaskCanBeCancelledAndRescheduled(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{Group: "api", GroupRate: core.Rate{Starts: 100, Per: time.Minute}}
		c.EnqueueMany(400, task)
		time.Sleep(2 * time.Second)
		cancelled, moved := c.Enqueue(task).Job, c.Enqueue(task).Job
		time.Sleep(2 * time.Second)
		c.Must(c.Client().CancelTask(t.Context(), cancelled))
		at := time.Now().Add(10 * time.Minute)
		_, err := c.Client().RescheduleTask(t.Context(), moved, at)
		c.Must(err)
		time.Sleep(11 * time.Minute)
		if ran := c.Ran(moved); len(c.Ran("")) != 401 || len(ran) != 1 || ran[0].At.Before(at) {
			t.Errorf("%d tasks ran; the rescheduled one: %+v", len(c.Ran("")), ran)
		}
	})
}

func FuzzRate(f *testing.F) {
	for _, text := range []string{"100/1m", "5/s", "1 / day", "0/1s", "1/0s", "-1/h", "100", "/", "1/1h30m"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var r, again core.Rate
		if r.UnmarshalText([]byte(text)) != nil {
			return
		}
		if err := again.UnmarshalText([]byte(r.String())); err != nil || again != r {
			t.Errorf("%q is %v, which reads back as %v: %v", text, r, again, err)
		}
	})
}
