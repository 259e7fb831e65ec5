package pod_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// noSessionHints loses the notifications about sessions, so a pod learns of a new peer only when it
// polls.
var noSessionHints = faultstore.Rule{Methods: faultstore.Notify, If: func(call *faultstore.Call) bool { return call.Change.Key == "" }, LoseRequest: true}

// addReadyPod starts another pod, and returns as soon as the pod is ready.
func addReadyPod(c *clustertest.Cluster, store core.Store) {
	limit := 2 * time.Second
	if s, ok := store.(*clocklessStore); ok && s.log == nil {
		limit = 3500 * time.Millisecond // the pod waits in vain for pushed heartbeats (R16)
	}
	name := fmt.Sprint("pod-", len(c.Pods))
	p := c.StartWith(faultstore.Wrap(clustertest.Network(store, 2*time.Millisecond), noSessionHints), core.Options{Name: name}, nil)
	for start := time.Now(); !p.Ready(); <-time.After(time.Millisecond) {
		if time.Since(start) > limit {
			c.T.Fatalf("%s is not ready", name)
		}
	}
}

func onEveryPod(id string, schedule core.Schedule) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: schedule, EveryPod: core.AllPods}
}

// TestHeavy_RequestedRunReachesANewPod acts like a deployment script, which runs a job as soon as the new
// pod is ready. The large fleet reads its sessions from the roster.
func TestHeavy_RequestedRunReachesANewPod(t *testing.T) {
	requests := map[string]func(c *clustertest.Cluster, id string){
		"manual": func(c *clustertest.Cluster, id string) {
			c.Put(onEveryPod(id, core.Manual()))
			c.RunNow(id)
		},
		"downstream": func(c *clustertest.Cluster, id string) {
			c.Put(onEveryPod(id, core.Manual()), clustertest.Manual("before-"+id, id))
			c.RunNow("before-" + id)
		},
		"backfill": func(c *clustertest.Cluster, id string) { c.BackfillDays(onEveryPod(id, core.Manual()), 1) },
		"one-off": func(c *clustertest.Cluster, id string) {
			c.Put(onEveryPod(id, core.At(time.Now().Add(time.Millisecond))))
		},
	}
	withClock := func(c *clustertest.Cluster) core.Store { return c.Store.Connect() }
	polled := func(c *clustertest.Cluster) core.Store { return &clocklessStore{Store: c.Store.Connect()} }
	log := &heartbeatLog{heartbeats: map[string]loggedHeartbeat{}}
	pushed := func(c *clustertest.Cluster) core.Store { return &clocklessStore{Store: c.Store.Connect(), log: log} }
	fleets := map[string]struct {
		pods    int
		connect func(*clustertest.Cluster) core.Store
	}{
		"small":             {1, withClock},
		"large":             {12, withClock},
		"clockless, polled": {2, polled},
		"clockless, pushed": {2, pushed},
	}
	for name, request := range requests {
		for kind, fleet := range fleets {
			t.Run(name+"/"+kind, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := clustertest.New(t)
					defer c.StopAll()
					for range fleet.pods {
						addReadyPod(c, fleet.connect(c))
					}
					time.Sleep(3300 * time.Millisecond)
					for round := range 4 {
						id := fmt.Sprint("warm-", round)
						addReadyPod(c, fleet.connect(c))
						request(c, id)
						time.Sleep(5300 * time.Millisecond)
						c.WantOnEachPod(id, 1)
					}
				})
			})
		}
	}
}

// TestRequestedRunWaitsForTheSessions also checks that the wait delays no outcome of the job.
func TestRequestedRunWaitsForTheSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var blind atomic.Bool
		store := connect(c, refuse(faultstore.Sessions, &blind))
		c.StartWith(store, core.Options{Name: "pod-0"}, clustertest.SlowJob("each", 30*time.Second))
		job := onEveryPod("each", core.Manual())
		job.Overlap = core.OverlapAllow
		c.Put(job)
		c.RunNow("each")
		time.Sleep(3 * time.Second)

		blind.Store(true)
		c.RunNow("each")
		time.Sleep(30 * time.Second)
		c.WantOnEachPod("each", 1)
		if counts := c.Job("each").Counts; counts.Succeeded != 1 {
			t.Errorf("the first run has no outcome: %+v", counts)
		}

		if !c.Saw(core.EventStore, func(e core.Event) bool { return strings.Contains(fmt.Sprint(e.Err), "list the pods") }) {
			t.Error("the pod has not reported why the run waits")
		}

		blind.Store(false)
		time.Sleep(2 * time.Second)
		c.WantOnEachPod("each", 2)
	})
}

// TestHeavy_RequestedRunsReachBusyPods requests runs faster than a pod can list the sessions, while
// slow tasks compete for every worker.
func TestHeavy_RequestedRunsReachBusyPods(t *testing.T) {
	for _, overlap := range []core.Overlap{core.OverlapSkip, core.OverlapAllow} {
		t.Run(fmt.Sprint(overlap), func(t *testing.T) {
			clustertest.WithDistantPods(t, 3, 2, func(_ *testing.T, c *clustertest.Cluster) {
				const requests = 10
				c.EnqueueBacklog(500, 2*time.Second, core.Task{})
				job := onEveryPod("each", core.Manual())
				job.Overlap = overlap
				c.Put(job)
				time.Sleep(time.Second)
				for range requests {
					c.RunNow("each")
					time.Sleep(3 * time.Millisecond)
				}
				time.Sleep(time.Minute)
				c.WantOnEachPod("each", requests)
			})
		})
	}
}

func TestRequestedRunKeepsItsWorkerDuringTheListing(t *testing.T) {
	clustertest.WithDistantPods(t, 1, 1, func(_ *testing.T, c *clustertest.Cluster) {
		c.EnqueueBacklog(5, time.Minute, core.Task{})
		time.Sleep(time.Second)
		c.Put(onEveryPod("manual", core.Manual()), onEveryPod("once", core.At(time.Now().Add(time.Second))))
		c.RunNow("manual")
		c.BackfillDays(onEveryPod("backfill", core.Manual()), 3)
		time.Sleep(70 * time.Second) // only the first task has ended
		c.WantOnEachPod("manual", 1)
		c.WantOnEachPod("once", 1)
		c.WantOnEachPod("backfill", 3)
	})
}

func TestRequestedRunGivesUpItsWorkerIfTheListingFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var blind atomic.Bool
		store := connect(c, refuse(faultstore.Sessions, &blind))
		c.StartWith(store, core.Options{Concurrency: 1}, nil)
		time.Sleep(time.Second)
		blind.Store(true)
		c.Put(onEveryPod("each", core.Manual()))
		c.RunNow("each")
		time.Sleep(time.Second / 2)
		c.EnqueueBacklog(5, 0, core.Task{})
		time.Sleep(5 * time.Second)
		if n := len(c.Ran("")); n != 5 {
			t.Errorf("%d runs have started, want the 5 tasks", n)
		}
	})
}
