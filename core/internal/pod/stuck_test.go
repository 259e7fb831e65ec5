package pod_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// hangUntil returns a handler that ignores its context until the given time, for the jobs named "hung".
func hangUntil(end time.Time) core.Handler {
	return func(_ context.Context, run core.Run) error {
		if strings.Contains(run.Job, "hung") {
			clustertest.AdvanceTime(time.Until(end))
		}
		return nil
	}
}

func TestHungTaskHoldsFewWorkers(t *testing.T) {
	for name, test := range map[string]struct {
		pods   int
		opts   core.Options
		group  string
		copies int
	}{
		"many workers":     {3, core.Options{Concurrency: 8}, "", 2},
		"group limit of 1": {2, core.Options{Concurrency: 2}, "g", 1},
		"last worker":      {1, core.Options{Concurrency: 2}, "", 1},
		"queue limit":      {1, core.Options{QueueLimits: map[string]int{core.DefaultQueue: 2}}, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				end := time.Now().Add(40 * time.Second)
				for i := range test.pods {
					test.opts.Name = fmt.Sprint("pod-", i)
					c.Start(test.opts, hangUntil(end))
				}
				hung := enqueueCopies(c, 1, core.Task{ID: "hung", Group: test.group, Timeout: time.Second, Retry: core.Retry{Delay: time.Millisecond}})[0]
				time.Sleep(35 * time.Second)
				enqueueCopies(c, 20, core.Task{ID: "healthy", Group: test.group})
				time.Sleep(3 * time.Second)
				if copies, all := len(c.Ran(hung)), len(c.Ran("")); copies != test.copies || all != copies+20 {
					t.Errorf("%d copies hang and %d healthy tasks ran, want %d and 20", copies, all-copies, test.copies)
				}
				expectStuck(c, test.copies)
				namesThePlace := func(e core.Event) bool {
					return e.Trigger.Job == hung && strings.Contains(e.Err.Error(), "hangUntil") && strings.Contains(e.Err.Error(), "stuck_test.go:")
				}
				if c.Count(core.EventStuck) != test.copies || !c.Saw(core.EventStuck, namesThePlace) {
					t.Errorf("%d events about stuck handlers, want %d with a stack trace", c.Count(core.EventStuck), test.copies)
				}

				time.Sleep(10 * time.Second)
				if n := c.Job(hung).Counts; n.Succeeded != 1 {
					t.Errorf("after the handlers have returned: %+v", n)
				}
				expectStuck(c, 0)
			})
		})
	}
}

func TestHeavy_HungGroupHoldsFewWorkers(t *testing.T) {
	for _, test := range []struct{ pods, workers, limit, atMost int }{
		{1, 8, 1, 2},
		{1, 5, 3, 3},
		{2, 2, 1, 3},
		{5, 4, 1, 4},
		{3, 8, 2, 8},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				end := time.Now().Add(3 * time.Minute)
				for i := range test.pods {
					c.Start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: test.workers}, hangUntil(end))
				}
				task := core.Task{ID: "hung", Group: "g", GroupLimit: test.limit, Timeout: time.Second, Retry: core.Retry{Delay: time.Millisecond}}
				hung := enqueueCopies(c, 30, task)
				time.Sleep(170 * time.Second)
				stuck := len(c.Ran(""))
				enqueueCopies(c, 20, core.Task{ID: "healthy"})
				time.Sleep(9 * time.Second)
				if healthy := len(c.Ran("")) - stuck; stuck > test.atMost || healthy != 20 {
					t.Errorf("%d handlers hang and %d healthy tasks ran, want at most %d and 20", stuck, healthy, test.atMost)
				}

				time.Sleep(time.Minute)
				for _, id := range hung {
					if n := c.Job(id).Counts; n.Succeeded != 1 {
						t.Errorf("%s, after the handlers have returned: %+v", id, n)
					}
				}
			})
		})
	}
}

// startBesideHungPod lets the groups hang on one pod until the test ends. It then starts healthy pods
// that have slow handlers and store latency.
func startBesideHungPod(c *clustertest.Cluster, pods, workers int) {
	c.Start(core.Options{Name: "broken", Concurrency: 32}, func(_ context.Context, run core.Run) error {
		if strings.Contains(run.Job, "hung") {
			<-c.T.Context().Done()
		}
		return nil
	})
	clustertest.AdvanceTime(90 * time.Second)
	for i := range pods {
		store := clustertest.HighLatency(c.Store.Connect(), time.Duration(1+i)*10*time.Millisecond)
		c.StartWith(store, core.Options{Name: fmt.Sprint("pod-", i), Concurrency: workers}, func(context.Context, core.Run) error {
			clustertest.AdvanceTime(200 * time.Millisecond)
			return nil
		})
	}
}

func TestHeavy_HungPodDoesNotStopTheTasksOfAGroup(t *testing.T) {
	for _, test := range []struct{ pods, workers, groups, tasks, limit, others int }{
		{2, 8, 6, 10, 3, 0},
		{1, 8, 6, 10, 1, 0},
		{1, 1, 6, 30, 1, 0},
		{1, 8, 3, 300, 3, 0},
		{2, 2, 6, 10, 2, 1500},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				var ids []string
				for i := range test.groups {
					task := core.Task{ID: fmt.Sprint("hung", i), Group: fmt.Sprint("g", i), GroupLimit: test.limit, Timeout: time.Second}
					ids = append(ids, enqueueCopies(c, test.tasks, task)...)
				}
				startBesideHungPod(c, test.pods, test.workers)
				enqueueCopies(c, test.others, core.Task{ID: "other"})
				time.Sleep(2 * time.Minute)
				for _, id := range ids {
					pods := podsOf(c, id)
					if !slices.Contains(pods, "broken") && len(pods) != 1 {
						t.Errorf("%s ran on %v, want one healthy pod", id, pods)
						break
					}
				}
			})
		})
	}
}

// Most of the jobs are parked in the lanes of their groups.
func TestHeavy_HungPodDoesNotStopTheJobsOfAGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		const groups, jobs = 3, 600
		for i := range jobs {
			c.Put(core.Job{
				ID: fmt.Sprint("hung", i), Handler: "work", Schedule: core.Every(time.Minute), Timeout: time.Second,
				Group: fmt.Sprint("g", i%groups), GroupLimit: 3, GroupRate: core.Rate{Starts: 8, Per: time.Second},
			})
		}
		startBesideHungPod(c, 1, 16)
		time.Sleep(89 * time.Second)
		before := len(c.Ran(""))
		time.Sleep(time.Minute)
		if runs := len(c.Ran("")) - before; runs != jobs {
			t.Errorf("%d runs in a minute, want %d", runs, jobs)
		}
	})
}

func expectStuck(c *clustertest.Cluster, want int) {
	c.T.Helper()
	queues, err := c.Client().Queues(c.T.Context())
	c.Must(err)
	pods, err := c.Client().Pods(c.T.Context())
	c.Must(err)
	onPods := 0
	for _, p := range pods {
		onPods += p.Stuck
	}
	if queues[0].Stuck != want || onPods != want {
		c.T.Errorf("the queue counts %d stuck handlers and the pods %d, want %d", queues[0].Stuck, onPods, want)
	}
}

func TestHungJobHoldsFewWorkers(t *testing.T) {
	for everyPod, copies := range map[string]int{"": 2, core.AllPods: 4} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			defer c.StopAll()
			for _, name := range []string{"a", "b"} {
				c.Start(core.Options{Name: name}, hangUntil(time.Now().Add(41*time.Second)))
			}
			c.Put(core.Job{ID: "hung", Handler: "work", Schedule: core.Every(2 * time.Second), Timeout: time.Second, EveryPod: everyPod})
			time.Sleep(40 * time.Second)
			if n := len(c.Ran("hung")); n != copies {
				t.Errorf("every_pod %q: %d copies hang, want %d", everyPod, n, copies)
			}
			time.Sleep(10 * time.Second)
			if n := c.Job("hung").Counts; n.Succeeded == 0 {
				t.Errorf("every_pod %q, after the handlers have returned: %+v", everyPod, n)
			}
		})
	}
}
