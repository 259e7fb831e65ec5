package pod_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// These tests count idle workers in simulated time, so the machine's speed does not affect them.

func startDistantPods(c *clustertest.Cluster, pods, workers int, roundTrip time.Duration, work core.Handler) {
	for range pods {
		c.StartWith(clustertest.Network(c.Store.Connect(), roundTrip/2), core.Options{Concurrency: workers}, work)
	}
}

// enqueueEach enqueues n tasks for the handler "work" in few writes.
func enqueueEach(c *clustertest.Cluster, n int, task func(i int) core.Task) {
	c.T.Helper()
	tasks := make([]core.Task, n)
	for i := range tasks {
		tasks[i] = task(i)
		tasks[i].Handler = "work"
	}
	_, err := c.Client().EnqueueAll(c.T.Context(), tasks)
	c.Must(err)
}

// A task takes eight round trips and its claim takes one, so at most 89% are possible. An ordered task
// also waits for the result of the previous one, which leaves 80%.
func TestHeavy_BacklogKeepsTheWorkersBusy(t *testing.T) {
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
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			for range 20 {
				enqueueEach(c, 10*test.usable, test.task)
				time.Sleep(time.Millisecond)
			}
			var worked, running atomic.Int64
			startDistantPods(c, 4, 10, roundTrip, func(context.Context, core.Run) error {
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
			c.CheckOnce()
		})
	}
}

// The model is one queue from which every free worker takes the next task without delay.
func TestHeavy_TasksWaitLittleLongerThanInOneSharedQueue(t *testing.T) {
	const pods, workers, roundTrip, tasks = 16, 2, time.Millisecond, 450
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		startDistantPods(c, pods, workers, roundTrip, clustertest.TakesAsNamed)
		time.Sleep(3 * time.Second)

		random := rand.New(rand.NewPCG(1, 2))
		freeAt := make([]time.Time, pods*workers)
		modelStart := map[string]time.Time{}
		for range tasks {
			length := time.Duration(1+1000*random.ExpFloat64()) * time.Millisecond
			slices.SortFunc(freeAt, time.Time.Compare)
			start := time.Now().Add(max(0, time.Until(freeAt[0])))
			freeAt[0] = start.Add(length)
			modelStart[c.EnqueueSlow(1, length, core.Task{})[0]] = start
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / (0.7 * pods * workers)))
		}
		time.Sleep(time.Second)

		var delays []time.Duration
		for _, run := range c.Ran("") {
			delays = append(delays, run.At.Sub(modelStart[run.Job]))
		}
		if p98 := percentile.Of(delays, 98); len(delays) != tasks || p98 > 30*roundTrip {
			t.Errorf("%d of %d tasks have started, and 2%% of them more than %v later than in the model", len(delays), tasks, p98)
		}
	})
}

func TestBacklogWithDistinctDueTimesStartsAtOnce(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const workers = 200
		for range workers {
			c.EnqueueSlow(1, time.Second, core.Task{})
			time.Sleep(time.Millisecond)
		}
		c.Start(core.Options{Concurrency: workers}, clustertest.TakesAsNamed)
		time.Sleep(5 * time.Second)
		runs := c.Ran("")
		if spread := runs[len(runs)-1].At.Sub(runs[0].At); len(runs) != workers || spread > 20*time.Millisecond {
			t.Errorf("%d of %d tasks have started within %v", len(runs), workers, spread)
		}
	})
}

func TestRunningOmitsClaimsInFlight(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		slowClaims := faultstore.Rule{Methods: faultstore.Apply, If: faultstore.KeyPrefix("job/"), Delay: 3 * time.Second}
		c.StartWith(connect(c, slowClaims), core.Options{}, nil)
		time.Sleep(2 * time.Second)
		c.Enqueue(core.Task{ID: "slow"})
		time.Sleep(2500 * time.Millisecond)
		if n := c.Survey().Pods[0].Running; n != 0 {
			t.Errorf("Running is %d, but %d handlers have been called", n, len(c.Ran("")))
		}
	})
}
