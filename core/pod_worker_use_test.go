package core_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// These tests count idle workers in simulated time, so the machine's speed does not affect them.

// A networkStore delays each call and each change notification like a network.
type networkStore struct {
	core.Store

	oneWay time.Duration
}

func (s *networkStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	advanceTime(s.oneWay)
	defer advanceTime(s.oneWay)
	return s.Store.Apply(ctx, ops)
}

func (s *networkStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	advanceTime(s.oneWay)
	defer advanceTime(s.oneWay)
	return s.Store.Get(ctx, q)
}

// Due takes two round trips, as on Redis and etcd.
func (s *networkStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	advanceTime(s.oneWay)
	defer advanceTime(3 * s.oneWay)
	return s.Store.Due(ctx, q)
}

func (s *networkStore) Watch(ctx context.Context, fn func(core.Change)) error {
	type notification struct {
		change  core.Change
		arrival time.Time
	}
	inTransit := make(chan notification, 10_000)
	var delivery sync.WaitGroup
	defer delivery.Wait()
	defer close(inTransit)
	delivery.Go(func() {
		for n := range inTransit {
			advanceTime(time.Until(n.arrival))
			fn(n.change)
		}
	})
	return s.Store.Watch(ctx, func(c core.Change) { inTransit <- notification{c, time.Now().Add(s.oneWay)} })
}

func (c *cluster) startDistantPods(pods, workers int, roundTrip time.Duration, work core.Handler) {
	for range pods {
		c.startWith(&networkStore{Store: c.store.Connect(), oneWay: roundTrip / 2}, core.Options{Concurrency: workers}, work)
	}
}

// enqueueEach enqueues n tasks for the handler "work" in few writes.
func (c *cluster) enqueueEach(n int, task func(i int) core.Task) {
	c.t.Helper()
	tasks := make([]core.Task, n)
	for i := range tasks {
		tasks[i] = task(i)
		tasks[i].Handler = "work"
	}
	_, err := c.client().EnqueueAll(c.t.Context(), tasks)
	c.must(err)
}

// A task takes eight round trips and its claim takes one, so at most 89% are possible. An ordered task
// also waits for the result of the previous one, which leaves 80%.
func TestBacklogKeepsTheWorkersBusy(t *testing.T) {
	const roundTrip, taskTime, warmUp, measured = 2500 * time.Microsecond, 20 * time.Millisecond, time.Second, 2 * time.Second
	for name, test := range map[string]struct {
		usable, percent int
		task            func(i int) core.Task
	}{
		"no groups": {40, 84, func(int) core.Task { return core.Task{} }},
		"tenants":   {40, 80, func(i int) core.Task { return core.Task{Group: fmt.Sprint(i % 200), GroupLimit: 5} }},
		"one group": {30, 80, func(int) core.Task { return core.Task{Group: "api", GroupLimit: 30} }},
		"ordered":   {10, 70, func(i int) core.Task { return core.Task{Group: fmt.Sprint(i % 10), Ordered: true} }},
	} {
		withCluster(t, func(t *testing.T, c *cluster) {
			for range 20 {
				c.enqueueEach(10*test.usable, test.task)
				time.Sleep(time.Millisecond)
			}
			var worked, running atomic.Int64
			c.startDistantPods(4, 10, roundTrip, func(context.Context, core.Run) error {
				if n := running.Add(1); int(n) > test.usable {
					t.Errorf("%s: %d handlers run at once", name, n)
				}
				defer running.Add(-1)
				length := taskTime + rand.N(time.Millisecond)
				time.Sleep(length)
				worked.Add(int64(length))
				return nil
			})
			time.Sleep(warmUp)
			worked.Store(0)
			time.Sleep(measured)
			percent := 100 * float64(worked.Load()) / float64(measured) / float64(test.usable)
			if percent < float64(test.percent) {
				t.Errorf("%s: handlers have used %.1f%% of %d workers, want %d%%", name, percent, test.usable, test.percent)
			}
			c.checkOnce()
		})
	}
}

// The model is one queue from which every free worker takes the next task without delay.
func TestTasksWaitLittleLongerThanInOneSharedQueue(t *testing.T) {
	const pods, workers, roundTrip, tasks = 16, 2, time.Millisecond, 450
	withCluster(t, func(t *testing.T, c *cluster) {
		c.startDistantPods(pods, workers, roundTrip, takesAsNamed)
		time.Sleep(3 * time.Second)

		random := rand.New(rand.NewPCG(1, 2))
		freeAt := make([]time.Time, pods*workers)
		modelStart := map[string]time.Time{}
		for range tasks {
			length := time.Duration(1+1000*random.ExpFloat64()) * time.Millisecond
			slices.SortFunc(freeAt, time.Time.Compare)
			start := time.Now().Add(max(0, time.Until(freeAt[0])))
			freeAt[0] = start.Add(length)
			modelStart[c.enqueueSlow(1, length, core.Task{})[0]] = start
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / (0.7 * pods * workers)))
		}
		time.Sleep(time.Second)

		var delays []time.Duration
		for _, run := range c.ran("") {
			delays = append(delays, run.at.Sub(modelStart[run.Job]))
		}
		slices.Sort(delays)
		if p98 := delays[len(delays)*98/100]; len(delays) != tasks || p98 > 30*roundTrip {
			t.Errorf("%d of %d tasks have started, and 2%% of them more than %v later than in the model", len(delays), tasks, p98)
		}
	})
}

func TestBacklogWithDistinctDueTimesStartsAtOnce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		const workers = 200
		for range workers {
			c.enqueueSlow(1, time.Second, core.Task{})
			time.Sleep(time.Millisecond)
		}
		c.start(core.Options{Concurrency: workers}, takesAsNamed)
		time.Sleep(5 * time.Second)
		runs := c.ran("")
		if spread := runs[len(runs)-1].at.Sub(runs[0].at); len(runs) != workers || spread > 20*time.Millisecond {
			t.Errorf("%d of %d tasks have started within %v", len(runs), workers, spread)
		}
	})
}
