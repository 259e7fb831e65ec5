package core_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// takeLabelledTime is the handler for the tasks of enqueueBacklog.
func takeLabelledTime(ctx context.Context, run core.Run) error {
	d, _ := time.ParseDuration(run.Labels["takes"])
	return new(gauge).during(d)(ctx, run)
}

func withDistantPods(t *testing.T, n, workers int, test func(*testing.T, *cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		for i := range n {
			store := c.store.Connect()
			opts := core.Options{Name: fmt.Sprint("pod-", i), Concurrency: workers, Queues: []string{core.DefaultQueue, "other"}}
			c.startWith(&networkStore{Store: store, oneWay: 2 * time.Millisecond}, opts, takeLabelledTime).store = store
		}
		time.Sleep(2 * time.Second)
		test(t, c)
	})
}

func (c *cluster) enqueueBacklog(n int, takes time.Duration, task core.Task) {
	c.t.Helper()
	task.Handler = "work"
	task.Labels = map[string]string{"takes": takes.String(), "tenant": task.Group + task.Queue}
	_, err := c.client().EnqueueAll(c.t.Context(), slices.Repeat([]core.Task{task}, n))
	c.must(err)
}

// startsDuring waits, and counts the starts of that period by the tasks' Group or Queue.
func (c *cluster) startsDuring(d time.Duration) map[string]int {
	from := time.Now()
	<-time.After(d)
	starts := map[string]int{}
	for _, run := range c.ran("") {
		if !run.at.Before(from) {
			starts[run.Labels["tenant"]]++
		}
	}
	return starts
}

func (c *cluster) setQueueRate(starts int, per time.Duration) core.Rate {
	c.t.Helper()
	rate := core.Rate{Starts: starts, Per: per}
	c.override(core.Override{Queue: core.DefaultQueue, Rate: rate})
	return rate
}

func TestQueueRateIsReachedAndNeverExceeded(t *testing.T) {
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
			withDistantPods(t, test.pods, 32, func(t *testing.T, c *cluster) {
				const windows = 10
				rate := c.setQueueRate(test.starts, test.per)
				task := core.Task{Group: test.group}
				if task.Group != "" {
					task.GroupLimit = 100
				}
				c.enqueueBacklog(windows*rate.Starts, 30*time.Millisecond, task)
				got := c.startsDuring(windows * rate.Per)[test.group]
				if 100*got < test.percent*windows*rate.Starts {
					t.Errorf("%d tasks started in %d windows of %v", got, windows, rate)
				}
				c.checkRate(rate)
				c.checkOnce()
			})
		})
	}
}

func TestSmallTenantStartsBesideCampaign(t *testing.T) {
	for _, per := range []time.Duration{time.Second, time.Minute} {
		t.Run(per.String(), func(t *testing.T) {
			withDistantPods(t, 3, 8, func(t *testing.T, c *cluster) {
				rate := c.setQueueRate(10*int(per.Seconds()), per)
				c.enqueueBacklog(1000, 300*time.Millisecond, core.Task{Group: "large", GroupLimit: 100})
				for i := range 70 {
					group := fmt.Sprint("small-", i)
					c.enqueueBacklog(1, 0, core.Task{Group: group})
					if c.startsDuring(1100 * time.Millisecond)[group] != 1 {
						t.Errorf("the task of %s has not started", group)
					}
				}
				c.checkRate(rate)
			})
		})
	}
}

// The groups differ in the length of their tasks, and the pods own different numbers of them.
func TestGroupsShareQueueRate(t *testing.T) {
	withDistantPods(t, 3, 64, func(t *testing.T, c *cluster) {
		const groups = 7
		rate := c.setQueueRate(40, time.Second)
		for i := range groups {
			c.enqueueBacklog(200, time.Duration(i)*300*time.Millisecond, core.Task{Group: fmt.Sprint(i), GroupLimit: 100})
		}
		c.enqueueBacklog(50, time.Second, core.Task{Group: "ordered", Ordered: true})
		c.enqueueBacklog(50, 0, core.Task{Group: "unimportant", GroupLimit: 100, Priority: -1})
		time.Sleep(2 * time.Second)

		starts := c.startsDuring(20 * time.Second)
		for i := range groups {
			if n := starts[fmt.Sprint(i)]; n < 85 || n > 130 {
				t.Fatalf("unequal shares: %v", starts)
			}
		}
		if starts["ordered"] < 12 || starts["unimportant"] > 10 {
			t.Errorf("starts: %v", starts)
		}
		c.checkRate(rate)
	})
}

// Pods keep the turns in memory, and a round under a slow rate can outlast many deploys.
func TestRestartsStarveNoGroupUnderQueueRate(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		const groups, deploys = 20, 30
		c.setQueueRate(1, 5*time.Second)
		for i := range groups {
			c.enqueueBacklog(deploys, 0, core.Task{Group: fmt.Sprint("tenant-", i), GroupLimit: 2})
		}
		served := map[string]int{}
		for range deploys {
			p := c.start(core.Options{Name: "pod"}, takeLabelledTime)
			maps.Copy(served, c.startsDuring(15*time.Second))
			c.shutDown(p)
		}
		if len(served) < groups/2 {
			t.Errorf("only %d of %d groups had a turn: %v", len(served), groups, served)
		}
	})
}

func TestQueueRateDelaysNothingElse(t *testing.T) {
	withDistantPods(t, 2, 1, func(t *testing.T, c *cluster) {
		c.setQueueRate(1, time.Hour)
		c.enqueueBacklog(20, 0, core.Task{Queue: core.DefaultQueue})
		c.enqueueBacklog(20, 0, core.Task{Queue: "other"})
		c.put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		if starts := c.startsDuring(5 * time.Second); starts[core.DefaultQueue] != 1 || starts["other"] != 20 || starts[""] < 4 {
			t.Errorf("starts: %v", starts)
		}
		queues, err := c.client().Queues(t.Context())
		c.must(err)
		if q := queues[0]; !q.Throttled || q.Runnable != 0 || q.Ready != 19 || q.Rate.Per != time.Hour {
			t.Errorf("status: %+v", q)
		}

		c.setQueueRate(1, time.Hour)
		time.Sleep(2 * time.Second)
		c.must(c.client().ClearOverride(t.Context(), core.OverrideFilter{Queue: core.DefaultQueue}))
		if starts := c.startsDuring(2 * time.Second); starts[core.DefaultQueue] != 19 {
			t.Errorf("starts after the rate was repeated and cleared: %v", starts)
		}
	})
}

func TestLowerQueueRateStartsNewWindow(t *testing.T) {
	withDistantPods(t, 3, 8, func(t *testing.T, c *cluster) {
		c.setQueueRate(6000, time.Minute)
		c.enqueueBacklog(600, 0, core.Task{})
		time.Sleep(3 * time.Second)
		c.setQueueRate(120, time.Minute)
		if n := c.startsDuring(10 * time.Second)[""]; n < 18 || n > 22 {
			t.Errorf("%d tasks started in 10 s", n)
		}
	})
}

func TestQueueRateSurvivesBusyAndDeadPods(t *testing.T) {
	for _, starts := range []int{1, 50} {
		t.Run(fmt.Sprint(starts), func(t *testing.T) {
			withDistantPods(t, 4, 1, func(t *testing.T, c *cluster) {
				c.enqueueBacklog(2, time.Hour, core.Task{Queue: "other"})
				time.Sleep(2 * time.Second)
				busy := c.ran("")
				rate := c.setQueueRate(starts, time.Second)
				c.mu.Lock()
				c.runs = nil
				c.mu.Unlock()

				c.enqueueBacklog(20*starts, 0, core.Task{})
				time.Sleep(5 * time.Second)
				idle := slices.IndexFunc(c.pods, func(p *pod) bool { return p.Session() != busy[0].Session && p.Session() != busy[1].Session })
				c.pods[idle].kill()
				time.Sleep(time.Minute)

				done := map[string]bool{}
				for _, run := range c.ran("") {
					done[run.Job] = true
				}
				if len(done) != 20*starts {
					t.Errorf("%d of %d tasks ran", len(done), 20*starts)
				}
				c.checkRate(rate)
			})
		})
	}
}

func TestQueueRateHoldsWithLostResponses(t *testing.T) {
	withDistantPods(t, 1, 8, func(t *testing.T, c *cluster) {
		lossy := &distantStore{Store: c.store.Connect()}
		c.startWith(lossy, core.Options{Name: "lossy"}, nil)
		rate := c.setQueueRate(20, time.Second)
		c.enqueueBacklog(600, 0, core.Task{})
		for _, outage := range []int{50, 300, 2000, 30, 9000, 700} {
			time.Sleep(1300 * time.Millisecond)
			lossy.lose.Store(true)
			time.Sleep(time.Duration(outage) * time.Millisecond)
			lossy.lose.Store(false)
		}
		time.Sleep(40 * time.Second)
		if n := len(c.ran("")); n != 600 {
			t.Errorf("%d tasks ran", n)
		}
		c.checkRate(rate)
	})
}

func TestThrottledQueueKeepsWorkersFromSlowTasks(t *testing.T) {
	withDistantPods(t, 3, 8, func(t *testing.T, c *cluster) {
		c.setQueueRate(20, time.Second)
		c.enqueueBacklog(500, 20*time.Millisecond, core.Task{Queue: core.DefaultQueue})
		time.Sleep(time.Second)
		c.enqueueBacklog(100, 9*time.Second, core.Task{Queue: "other"})
		if starts := c.startsDuring(20 * time.Second); starts[core.DefaultQueue] < 320 || starts["other"] < 36 {
			t.Errorf("starts: %v", starts)
		}
	})
}

func TestFullGroupsDoNotUseUpQueueRate(t *testing.T) {
	withDistantPods(t, 1, 16, func(t *testing.T, c *cluster) {
		for i := range 300 {
			c.enqueueBacklog(2, 0, core.Task{Group: fmt.Sprint(i), GroupRate: core.Rate{Starts: 1, Per: time.Hour}})
		}
		time.Sleep(5 * time.Second)
		c.stopAll()
		c.setQueueRate(1, time.Second)
		c.startWith(&networkStore{Store: c.store.Connect(), oneWay: 10 * time.Millisecond}, core.Options{Concurrency: 32}, nil)
		time.Sleep(time.Second)
		c.enqueueBacklog(1, 0, core.Task{Group: "new"})
		if starts := c.startsDuring(5 * time.Second); starts["new"] != 1 {
			t.Errorf("starts: %v", starts)
		}
	})
}

// The nearby pods could win every compare-and-set, and every pod has tasks without a group.
func TestDistantPodAndPlainTasksGetOneShare(t *testing.T) {
	withDistantPods(t, 3, 16, func(t *testing.T, c *cluster) {
		c.startWith(&networkStore{Store: c.store.Connect(), oneWay: 25 * time.Millisecond}, core.Options{Name: "distant"}, nil)
		time.Sleep(2 * time.Second)
		c.setQueueRate(60, time.Second)
		c.enqueueBacklog(300, 0, core.Task{})
		for i := range 15 {
			c.enqueueBacklog(110, 0, core.Task{Group: fmt.Sprint(i), GroupLimit: 10})
		}
		time.Sleep(2 * time.Second)
		starts := c.startsDuring(20 * time.Second)
		if counts := slices.Sorted(maps.Values(starts)); len(counts) != 16 || counts[0] < 40 || counts[15] > 130 {
			t.Errorf("starts: %v", starts)
		}
	})
}

func TestCrashBetweenPermitsBlocksNoGroup(t *testing.T) {
	withDistantPods(t, 3, 8, func(t *testing.T, c *cluster) {
		c.setQueueRate(60, time.Minute)
		c.enqueueBacklog(30, 5*time.Millisecond, core.Task{Group: "acme"})
		time.Sleep(5 * time.Second)
		last := c.ran("")[len(c.ran(""))-1]
		time.Sleep(time.Until(last.at.Add(1500 * time.Millisecond)))
		c.pods[slices.IndexFunc(c.pods, func(p *pod) bool { return p.Session() == last.Session })].kill()
		if c.startsDuring(6 * time.Second)["acme"] == 0 {
			t.Error("the group waits for the end of the dead pod's session")
		}
	})
}
