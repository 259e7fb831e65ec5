package core_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// hangUntil returns a handler that ignores its context until the given time, for the jobs named "hung".
func hangUntil(end time.Time) core.Handler {
	return func(_ context.Context, run core.Run) error {
		if strings.Contains(run.Job, "hung") {
			advanceTime(time.Until(end))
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
				c := newCluster(t)
				defer c.stopAll()
				end := time.Now().Add(40 * time.Second)
				for i := range test.pods {
					test.opts.Name = fmt.Sprint("pod-", i)
					c.start(test.opts, hangUntil(end))
				}
				hung := c.enqueueCopies(1, core.Task{ID: "hung", Group: test.group, Timeout: time.Second, Retry: core.Retry{Delay: time.Millisecond}})[0]
				time.Sleep(35 * time.Second)
				c.enqueueCopies(20, core.Task{ID: "healthy", Group: test.group})
				time.Sleep(3 * time.Second)
				if copies, all := len(c.ran(hung)), len(c.ran("")); copies != test.copies || all != copies+20 {
					t.Errorf("%d copies hang and %d healthy tasks ran, want %d and 20", copies, all-copies, test.copies)
				}
				c.expectStuck(test.copies)
				namesThePlace := func(e core.Event) bool {
					return e.Trigger.Job == hung && strings.Contains(e.Err.Error(), "hangUntil") && strings.Contains(e.Err.Error(), "pod_stuck_test.go:")
				}
				if c.count(core.EventStuck) != test.copies || !c.saw(core.EventStuck, namesThePlace) {
					t.Errorf("%d events about stuck handlers, want %d with a stack trace", c.count(core.EventStuck), test.copies)
				}

				time.Sleep(10 * time.Second)
				if n := c.job(hung).Counts; n.Succeeded != 1 {
					t.Errorf("after the handlers have returned: %+v", n)
				}
				c.expectStuck(0)
			})
		})
	}
}

func TestHungGroupHoldsFewWorkers(t *testing.T) {
	for _, test := range []struct{ pods, workers, limit, atMost int }{
		{1, 8, 1, 2},
		{1, 5, 3, 3},
		{2, 2, 1, 3},
		{5, 4, 1, 4},
		{3, 8, 2, 8},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				defer c.stopAll()
				end := time.Now().Add(3 * time.Minute)
				for i := range test.pods {
					c.start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: test.workers}, hangUntil(end))
				}
				task := core.Task{ID: "hung", Group: "g", GroupLimit: test.limit, Timeout: time.Second, Retry: core.Retry{Delay: time.Millisecond}}
				hung := c.enqueueCopies(30, task)
				time.Sleep(170 * time.Second)
				stuck := len(c.ran(""))
				c.enqueueCopies(20, core.Task{ID: "healthy"})
				time.Sleep(9 * time.Second)
				if healthy := len(c.ran("")) - stuck; stuck > test.atMost || healthy != 20 {
					t.Errorf("%d handlers hang and %d healthy tasks ran, want at most %d and 20", stuck, healthy, test.atMost)
				}

				time.Sleep(time.Minute)
				for _, id := range hung {
					if n := c.job(id).Counts; n.Succeeded != 1 {
						t.Errorf("%s, after the handlers have returned: %+v", id, n)
					}
				}
			})
		})
	}
}

// startBesideHungPod lets the groups hang on one pod until the test ends. It then starts healthy pods
// that have slow handlers and store latency.
func (c *cluster) startBesideHungPod(pods, workers int) {
	c.start(core.Options{Name: "broken", Concurrency: 32}, func(_ context.Context, run core.Run) error {
		if strings.Contains(run.Job, "hung") {
			<-c.t.Context().Done()
		}
		return nil
	})
	advanceTime(90 * time.Second)
	for i := range pods {
		store := &highLatencyStore{Store: c.store.Connect(), roundTrip: time.Duration(1+i) * 10 * time.Millisecond}
		c.startWith(store, core.Options{Name: fmt.Sprint("pod-", i), Concurrency: workers}, func(context.Context, core.Run) error {
			advanceTime(200 * time.Millisecond)
			return nil
		})
	}
}

func TestHungPodDoesNotStopTheTasksOfAGroup(t *testing.T) {
	for _, test := range []struct{ pods, workers, groups, tasks, limit, others int }{
		{2, 8, 6, 10, 3, 0},
		{1, 8, 6, 10, 1, 0},
		{1, 1, 6, 30, 1, 0},
		{1, 8, 3, 300, 3, 0},
		{2, 2, 6, 10, 2, 1500},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				defer c.stopAll()
				var ids []string
				for i := range test.groups {
					task := core.Task{ID: fmt.Sprint("hung", i), Group: fmt.Sprint("g", i), GroupLimit: test.limit, Timeout: time.Second}
					ids = append(ids, c.enqueueCopies(test.tasks, task)...)
				}
				c.startBesideHungPod(test.pods, test.workers)
				c.enqueueCopies(test.others, core.Task{ID: "other"})
				time.Sleep(2 * time.Minute)
				for _, id := range ids {
					pods := c.podsOf(id)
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
func TestHungPodDoesNotStopTheJobsOfAGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		const groups, jobs = 3, 600
		for i := range jobs {
			c.put(core.Job{
				ID: fmt.Sprint("hung", i), Handler: "work", Schedule: core.Every(time.Minute), Timeout: time.Second,
				Group: fmt.Sprint("g", i%groups), GroupLimit: 3, GroupRate: core.Rate{Starts: 8, Per: time.Second},
			})
		}
		c.startBesideHungPod(1, 16)
		time.Sleep(89 * time.Second)
		before := len(c.ran(""))
		time.Sleep(time.Minute)
		if runs := len(c.ran("")) - before; runs != jobs {
			t.Errorf("%d runs in a minute, want %d", runs, jobs)
		}
	})
}

func (c *cluster) expectStuck(want int) {
	c.t.Helper()
	queues, err := c.client().Queues(c.t.Context())
	c.must(err)
	pods, err := c.client().Pods(c.t.Context())
	c.must(err)
	onPods := 0
	for _, p := range pods {
		onPods += p.Stuck
	}
	if queues[0].Stuck != want || onPods != want {
		c.t.Errorf("the queue counts %d stuck handlers and the pods %d, want %d", queues[0].Stuck, onPods, want)
	}
}

func TestHungJobHoldsFewWorkers(t *testing.T) {
	for everyPod, copies := range map[string]int{"": 2, core.AllPods: 4} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			defer c.stopAll()
			for _, name := range []string{"a", "b"} {
				c.start(core.Options{Name: name}, hangUntil(time.Now().Add(41*time.Second)))
			}
			c.put(core.Job{ID: "hung", Handler: "work", Schedule: core.Every(2 * time.Second), Timeout: time.Second, EveryPod: everyPod})
			time.Sleep(40 * time.Second)
			if n := len(c.ran("hung")); n != copies {
				t.Errorf("every_pod %q: %d copies hang, want %d", everyPod, n, copies)
			}
			time.Sleep(10 * time.Second)
			if n := c.job("hung").Counts; n.Succeeded == 0 {
				t.Errorf("every_pod %q, after the handlers have returned: %+v", everyPod, n)
			}
		})
	}
}
