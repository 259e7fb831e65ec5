package pod_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// timeline returns the next full minute, a function that sleeps until so many milliseconds after it, and a
// handler that runs until the time in its task's ID, as in "a-until1500".
func timeline() (base time.Time, at func(ms int), work core.Handler) {
	base = time.Now().Truncate(time.Minute).Add(time.Minute)
	at = func(ms int) { bubble.Sleep(time.Until(base.Add(time.Duration(ms) * time.Millisecond))) }
	return base, at, func(_ context.Context, run core.Run) error {
		_, until, _ := strings.Cut(run.Job, "until")
		if ms, err := strconv.Atoi(until); err == nil {
			at(ms)
		}
		return nil
	}
}

// A job waits for a slot on a full pod, where a task of its group waits too. An idle pod must take the job.
func TestFullPodHandsOffAJobWhileATaskOfItsGroupWaits(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		base, at, work := timeline()
		start := func(queues ...string) {
			c.StartWith(clustertest.Network(c.Store.Connect(), time.Millisecond), core.Options{Concurrency: 2, Queues: queues}, work)
		}
		start("default", "busy")
		start("other")
		c.Put(core.Job{ID: "a", Handler: "work", Group: "g", GroupLimit: 1, Schedule: core.Cron("0 0 1 6 *", "UTC")})
		at(0)
		c.Enqueue(core.Task{ID: "s1-until15000", Queue: "other", Group: "g", GroupLimit: 1})
		at(100)
		c.Enqueue(core.Task{ID: "s2-until45000", Queue: "other", Group: "g", GroupLimit: 1})
		at(1000)
		c.RunNow("a")
		c.Enqueue(core.Task{ID: "t", Queue: "busy", Group: "g", GroupLimit: 1})
		at(1200)
		for i := range 3 {
			c.Enqueue(core.Task{ID: fmt.Sprintf("p%d-until60000", i), Queue: "busy"})
		}
		at(2000)
		start("default")
		at(65000)
		if got := c.Ran("a")[0].At.Sub(base); got > 17*time.Second {
			t.Errorf("the slot was free after 15s, but the job started after %v", got)
		}
	})
}

// A job keeps a worker for its group, receives a spare slot when another job requests one, and claims in the same round.
func TestJobClaimsBeforeItsGrantIsHandled(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		base, at, work := timeline()
		c.Start(core.Options{Concurrency: 3}, work)
		c.Start(core.Options{Concurrency: 3, Queues: []string{"other"}}, work)
		inGroup := func(id, queue string) { c.Enqueue(core.Task{ID: id, Queue: queue, Group: "g", GroupLimit: 2}) }
		a := core.Job{ID: "a", Handler: "work", Group: "g", GroupLimit: 2, Schedule: core.Cron("0 0 1 6 *", "UTC")}
		c.Put(a)

		// Job a misses a slot, and then runs after a refusal.
		at(0)
		inGroup("long-until30000", "other")
		inGroup("s1-until1900", "other")
		at(1000)
		c.RunNow("a")
		at(1200)
		for i := range 4 {
			c.Enqueue(core.Task{ID: fmt.Sprintf("p%d-until8000", i)})
		}
		at(4000)
		inGroup("s2-until8500", "other")

		// A task of the first pod has the slot until a and b are due.
		at(10000)
		inGroup("t-until13000", "")
		a.Schedule, a.NotBefore = core.Every(time.Second), base.Add(12*time.Second)
		a.Overlap = core.OverlapAllow
		b := a
		b.ID, b.Priority, b.NotBefore = "b", 1, base.Add(13*time.Second)
		c.Put(a, b)
		at(15000)
		if a, b := len(c.Ran("a")), len(c.Ran("b")); a < 2 || b < 1 {
			t.Errorf("a has run %d times and b %d times, want at least 2 and 1", a, b)
		}
		at(31000)
	})
}
