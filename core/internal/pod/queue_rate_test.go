package pod_test

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestHeavy_QueueRateIsReachedAndNeverExceeded(t *testing.T) {
	for _, test := range []struct {
		pods, starts int
		per          time.Duration
		group        string
		percent      int
	}{
		{3, 1, time.Second, "", 80},
		{3, 14, time.Second, "large", 90},
		{3, 300, time.Second, "large", 85},
		{3, 300, time.Second, "", 85},
		{12, 100, time.Second, "", 80},
		{2, 120, 10 * time.Second, "large", 95},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			clustertest.WithDistantPods(t, test.pods, 32, func(t *testing.T, c *clustertest.Cluster) {
				const windows = 10
				rate := c.SetQueueRate(test.starts, test.per)
				task := core.Task{Group: test.group}
				if task.Group != "" {
					task.GroupLimit = 100
				}
				c.EnqueueBacklog(windows*rate.Starts, 30*time.Millisecond, task)
				got := c.StartsDuring(windows * rate.Per)[test.group]
				if 100*got < test.percent*windows*rate.Starts {
					t.Errorf("%d tasks started in %d windows of %v", got, windows, rate)
				}
				checkRate(c, rate)
				c.CheckOnce()
			})
		})
	}
}

func TestHeavy_SmallTenantStartsBesideCampaign(t *testing.T) {
	for _, per := range []time.Duration{time.Second, time.Minute} {
		t.Run(per.String(), func(t *testing.T) {
			clustertest.WithDistantPods(t, 3, 8, func(t *testing.T, c *clustertest.Cluster) {
				rate := c.SetQueueRate(10*int(per.Seconds()), per)
				c.EnqueueBacklog(1000, 300*time.Millisecond, core.Task{Group: "large", GroupLimit: 100})
				for i := range 70 {
					group := fmt.Sprint("small-", i)
					c.EnqueueBacklog(1, 0, core.Task{Group: group})
					if c.StartsDuring(1100 * time.Millisecond)[group] != 1 {
						t.Errorf("the task of %s has not started", group)
					}
				}
				checkRate(c, rate)
			})
		})
	}
}

// The groups differ in the length of their tasks, and the pods own different numbers of them.
func TestGroupsShareQueueRate(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 64, func(t *testing.T, c *clustertest.Cluster) {
		const groups = 7
		rate := c.SetQueueRate(40, time.Second)
		for i := range groups {
			c.EnqueueBacklog(200, time.Duration(i)*300*time.Millisecond, core.Task{Group: fmt.Sprint(i), GroupLimit: 100})
		}
		c.EnqueueBacklog(50, time.Second, core.Task{Group: "ordered", Ordered: true})
		c.EnqueueBacklog(50, 0, core.Task{Group: "unimportant", GroupLimit: 100, Priority: -1})
		time.Sleep(2 * time.Second)

		starts := c.StartsDuring(20 * time.Second)
		for i := range groups {
			if n := starts[fmt.Sprint(i)]; n < 85 || n > 130 {
				t.Fatalf("unequal shares: %v", starts)
			}
		}
		if starts["ordered"] < 12 || starts["unimportant"] > 10 {
			t.Errorf("starts: %v", starts)
		}
		checkRate(c, rate)
	})
}

// Pods keep the turns in memory, and a round under a slow rate can outlast many deploys.
func TestRestartsStarveNoGroupUnderQueueRate(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const groups, deploys = 20, 30
		c.SetQueueRate(1, 5*time.Second)
		for i := range groups {
			c.EnqueueBacklog(deploys, 0, core.Task{Group: fmt.Sprint("tenant-", i), GroupLimit: 2})
		}
		served := map[string]int{}
		for range deploys {
			p := c.Start(core.Options{Name: "pod"}, clustertest.TakeLabelledTime)
			maps.Copy(served, c.StartsDuring(15*time.Second))
			c.ShutDown(p)
		}
		if len(served) < groups/2 {
			t.Errorf("only %d of %d groups had a turn: %v", len(served), groups, served)
		}
	})
}

func TestQueueRateDelaysNothingElse(t *testing.T) {
	clustertest.WithDistantPods(t, 2, 1, func(t *testing.T, c *clustertest.Cluster) {
		c.SetQueueRate(1, time.Hour)
		c.EnqueueBacklog(20, 0, core.Task{Queue: core.DefaultQueue})
		c.EnqueueBacklog(20, 0, core.Task{Queue: "other"})
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		if starts := c.StartsDuring(5 * time.Second); starts[core.DefaultQueue] != 1 || starts["other"] != 20 || starts[""] < 4 {
			t.Errorf("starts: %v", starts)
		}
		queues, err := c.Client().Queues(t.Context())
		c.Must(err)
		if q := queues[0]; !q.Throttled || q.Runnable != 0 || q.Ready != 19 || q.Rate.Per != time.Hour {
			t.Errorf("status: %+v", q)
		}

		c.SetQueueRate(1, time.Hour)
		time.Sleep(2 * time.Second)
		c.Must(c.Client().ClearOverride(t.Context(), core.OverrideFilter{Queue: core.DefaultQueue}))
		if starts := c.StartsDuring(2 * time.Second); starts[core.DefaultQueue] != 19 {
			t.Errorf("starts after the rate was repeated and cleared: %v", starts)
		}
	})
}

func TestLowerQueueRateStartsNewWindow(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.SetQueueRate(6000, time.Minute)
		c.EnqueueBacklog(600, 0, core.Task{})
		time.Sleep(3 * time.Second)
		c.SetQueueRate(120, time.Minute)
		if n := c.StartsDuring(10 * time.Second)[""]; n < 18 || n > 22 {
			t.Errorf("%d tasks started in 10 s", n)
		}
	})
}

func TestHeavy_QueueRateSurvivesBusyAndDeadPods(t *testing.T) {
	for _, starts := range []int{1, 50} {
		t.Run(fmt.Sprint(starts), func(t *testing.T) {
			clustertest.WithDistantPods(t, 4, 1, func(t *testing.T, c *clustertest.Cluster) {
				c.EnqueueBacklog(2, time.Hour, core.Task{Queue: "other"})
				time.Sleep(2 * time.Second)
				busy := c.Ran("")
				rate := c.SetQueueRate(starts, time.Second)
				c.Mu.Lock()
				c.Runs = nil
				c.Mu.Unlock()

				c.EnqueueBacklog(20*starts, 0, core.Task{})
				time.Sleep(5 * time.Second)
				idle := slices.IndexFunc(c.Pods, func(p *clustertest.Pod) bool { return p.Session() != busy[0].Session && p.Session() != busy[1].Session })
				c.Pods[idle].Kill()
				time.Sleep(time.Minute)

				done := map[string]bool{}
				for _, run := range c.Ran("") {
					done[run.Job] = true
				}
				if len(done) != 20*starts {
					t.Errorf("%d of %d tasks ran", len(done), 20*starts)
				}
				checkRate(c, rate)
			})
		})
	}
}

func TestQueueRateHoldsWithLostResponses(t *testing.T) {
	clustertest.WithDistantPods(t, 1, 8, func(t *testing.T, c *clustertest.Cluster) {
		var lose atomic.Bool
		lossy := clustertest.Distant(c.Store.Connect(), clustertest.LoseReplies(&lose))
		c.StartWith(lossy, core.Options{Name: "lossy"}, nil)
		rate := c.SetQueueRate(20, time.Second)
		c.EnqueueBacklog(600, 0, core.Task{})
		for _, outage := range []int{50, 300, 2000, 30, 9000, 700} {
			time.Sleep(1300 * time.Millisecond)
			lose.Store(true)
			time.Sleep(time.Duration(outage) * time.Millisecond)
			lose.Store(false)
		}
		time.Sleep(40 * time.Second)
		if n := len(c.Ran("")); n != 600 {
			t.Errorf("%d tasks ran", n)
		}
		checkRate(c, rate)
	})
}

func TestThrottledQueueKeepsWorkersFromSlowTasks(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.SetQueueRate(20, time.Second)
		c.EnqueueBacklog(500, 20*time.Millisecond, core.Task{Queue: core.DefaultQueue})
		time.Sleep(time.Second)
		c.EnqueueBacklog(100, 9*time.Second, core.Task{Queue: "other"})
		if starts := c.StartsDuring(20 * time.Second); starts[core.DefaultQueue] < 320 || starts["other"] < 36 {
			t.Errorf("starts: %v", starts)
		}
	})
}

func TestFullGroupsDoNotUseUpQueueRate(t *testing.T) {
	clustertest.WithDistantPods(t, 1, 16, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 300 {
			c.EnqueueBacklog(2, 0, core.Task{Group: fmt.Sprint(i), GroupRate: core.Rate{Starts: 1, Per: time.Hour}})
		}
		time.Sleep(5 * time.Second)
		c.StopAll()
		c.SetQueueRate(1, time.Second)
		c.StartWith(clustertest.Network(c.Store.Connect(), 10*time.Millisecond), core.Options{Concurrency: 32}, nil)
		time.Sleep(time.Second)
		c.EnqueueBacklog(1, 0, core.Task{Group: "new"})
		if starts := c.StartsDuring(5 * time.Second); starts["new"] != 1 {
			t.Errorf("starts: %v", starts)
		}
	})
}

// The nearby pods could win every compare-and-set, and every pod has tasks without a group.
func TestDistantPodAndPlainTasksGetOneShare(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 16, func(t *testing.T, c *clustertest.Cluster) {
		c.StartWith(clustertest.Network(c.Store.Connect(), 25*time.Millisecond), core.Options{Name: "distant"}, nil)
		time.Sleep(2 * time.Second)
		c.SetQueueRate(60, time.Second)
		c.EnqueueBacklog(300, 0, core.Task{})
		for i := range 15 {
			c.EnqueueBacklog(110, 0, core.Task{Group: fmt.Sprint(i), GroupLimit: 10})
		}
		time.Sleep(2 * time.Second)
		starts := c.StartsDuring(20 * time.Second)
		if counts := slices.Sorted(maps.Values(starts)); len(counts) != 16 || counts[0] < 40 || counts[15] > 130 {
			t.Errorf("starts: %v", starts)
		}
	})
}

func TestCrashBetweenPermitsBlocksNoGroup(t *testing.T) {
	clustertest.WithDistantPods(t, 3, 8, func(t *testing.T, c *clustertest.Cluster) {
		c.SetQueueRate(60, time.Minute)
		c.EnqueueBacklog(30, 5*time.Millisecond, core.Task{Group: "acme"})
		time.Sleep(5 * time.Second)
		last := c.Ran("")[len(c.Ran(""))-1]
		time.Sleep(time.Until(last.At.Add(1500 * time.Millisecond)))
		c.Pods[slices.IndexFunc(c.Pods, func(p *clustertest.Pod) bool { return p.Session() == last.Session })].Kill()
		if c.StartsDuring(6 * time.Second)["acme"] == 0 {
			t.Error("the group waits for the end of the dead pod's session")
		}
	})
}
