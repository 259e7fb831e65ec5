package pod_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// These tests check the limits on a worker that waits for a group slot (R40).

func TestUnansweredSlotRequestFreesItsWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		answered := make(chan struct{})
		answer := sync.OnceFunc(func() { close(answered) })
		defer answer()
		store := faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Apply, If: faultstore.KeyPrefix("group/"), Before: func(*faultstore.Call) { <-answered }})
		c.StartWith(store, core.Options{Concurrency: 1}, nil)
		time.Sleep(2 * time.Second)

		job := grouped(1, 1, core.Manual())[0]
		c.Put(job)
		c.RunNow(job.ID)
		time.Sleep(100 * time.Millisecond)
		wantStartWithin(c, time.Second, clustertest.Manual("other"))

		answer()
		time.Sleep(10 * time.Second)
		if n := len(c.Ran(job.ID)); n != 1 {
			t.Errorf("the job in the group has run %d times, want 1", n)
		}
	})
}

func TestFullGroupKeepsNoWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var g clustertest.Gauge
		store := clustertest.Network(c.Store.Connect(), 10*time.Millisecond)
		c.StartWith(store, core.Options{Concurrency: 2}, g.During(20*time.Second))
		jobs := grouped(500, 1, core.Every(time.Hour).From(time.Now().Add(5*time.Second)))
		c.Put(jobs...)
		c.RunNow(jobs[0].ID) // fills the group, and leaves one worker free
		time.Sleep(5100 * time.Millisecond)
		wantStartWithin(c, time.Second, clustertest.Manual("other"))
	})
}

func TestGroupOutageFreesAKeptWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var down atomic.Bool
		store := connect(c, refuseReads("group/", &down))
		keepWorkerForSlot(c, store)
		before := len(c.Ran("load"))
		down.Store(true)
		time.Sleep(3 * time.Second)
		if len(c.Ran("load")) == before {
			t.Error("the worker still waits for a group whose record is unavailable")
		}
	})
}

func TestPodThatKeepsItsLastWorkerIsFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		keepWorkerForSlot(c, c.Store.Connect())
		pods, err := fleet.ListPeers(t.Context(), c.Store)
		c.Must(err)
		if !slices.ContainsFunc(pods, func(p *fleet.Peer) bool { return p.Pod == "keeper" && p.Status.Full }) {
			t.Error("the heartbeat does not tell the other pods to bypass this pod")
		}
	})
}

// A backfill loses the pod's only worker to a long run. It then waits like any other job, so the pod is full.
func TestPodIsFullWhileABackfillWaitsWithoutARun(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Concurrency: 1}, func(ctx context.Context, r core.Run) error {
			length := map[string]time.Duration{"report": 3 * time.Second, "long": time.Minute}[r.Job]
			return new(clustertest.Gauge).During(length)(ctx, r)
		})
		c.Put(core.Job{ID: "long", Handler: "work", Schedule: core.Manual()})
		c.BackfillDays(core.Job{ID: "report", Handler: "work", Overlap: core.OverlapAllow}, 100)
		time.Sleep(5 * time.Second)
		c.RunNow("long")
		time.Sleep(20 * time.Second)
		pods, err := fleet.ListPeers(t.Context(), c.Store)
		c.Must(err)
		if started := len(c.Ran("long")); started != 1 || !pods[0].Status.Full {
			t.Errorf("the long job has started %d times, and the heartbeat is %+v", started, pods[0].Status)
		}
	})
}

// keepWorkerForSlot starts the pod "keeper" on store. It returns when that pod's only worker waits for
// a group that another pod keeps full, although the job "load" is due.
func keepWorkerForSlot(c *clustertest.Cluster, store core.Store) {
	c.T.Helper()
	const loadLength = 47 * time.Second
	var g clustertest.Gauge
	c.Start(core.Options{Name: "rival", Queues: []string{"rival"}}, g.During(20*time.Second))
	c.BackfillDays(core.Job{ID: "rival", Handler: "work", Queue: "rival", Group: "contested"}, 300)
	<-time.After(2 * time.Second)
	c.StartWith(store, core.Options{Name: "keeper", Concurrency: 1}, g.During(loadLength))
	c.Put(core.Job{ID: "waiter", Handler: "work", Schedule: core.Manual(), Group: "contested"})
	c.RunNow("waiter")
	<-time.After(2 * time.Second)
	c.BackfillDays(clustertest.Manual("load"), 300)
	<-time.After(loadLength + 2*time.Second)
	if load, waiter := len(c.Ran("load")), len(c.Ran("waiter")); load != 1 || waiter != 0 {
		c.T.Fatalf("the worker is not idle: load has run %d times, and waiter %d times", load, waiter)
	}
}
