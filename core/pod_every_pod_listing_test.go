package core_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A noSessionHintsStore loses the notifications about sessions, so a pod learns of a new peer only
// when it polls.
type noSessionHintsStore struct{ core.Store }

func (s noSessionHintsStore) Watch(ctx context.Context, fn func(core.Change)) error {
	return s.Store.Watch(ctx, func(change core.Change) {
		if change.Key != "" {
			fn(change)
		}
	})
}

// addReadyPod starts another pod, and returns as soon as the pod is ready.
func (c *cluster) addReadyPod(store core.Store) {
	name := fmt.Sprint("pod-", len(c.pods))
	p := c.startWith(noSessionHintsStore{&networkStore{Store: store, oneWay: 2 * time.Millisecond}}, core.Options{Name: name}, nil)
	for start := time.Now(); !p.Ready(); <-time.After(time.Millisecond) {
		if time.Since(start) > 2*time.Second {
			c.t.Fatalf("%s is not ready", name)
		}
	}
}

func onEveryPod(id string, schedule core.Schedule) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: schedule, EveryPod: core.AllPods}
}

// TestRequestedRunReachesANewPod acts like a deployment script, which runs a job as soon as the new
// pod is ready. The large fleet reads its sessions from the roster.
func TestRequestedRunReachesANewPod(t *testing.T) {
	requests := map[string]func(c *cluster, id string){
		"manual": func(c *cluster, id string) {
			c.put(onEveryPod(id, core.Manual()))
			c.runNow(id)
		},
		"downstream": func(c *cluster, id string) {
			c.put(onEveryPod(id, core.Manual()), manual("before-"+id, id))
			c.runNow("before-" + id)
		},
		"backfill": func(c *cluster, id string) { c.backfillDays(onEveryPod(id, core.Manual()), 1) },
		"one-off":  func(c *cluster, id string) { c.put(onEveryPod(id, core.At(time.Now().Add(time.Millisecond)))) },
	}
	withClock := func(c *cluster) core.Store { return c.store.Connect() }
	withoutClock := func(c *cluster) core.Store { return &clocklessStore{Store: c.store.Connect()} }
	fleets := map[string]struct {
		pods    int
		connect func(*cluster) core.Store
	}{
		"small":     {1, withClock},
		"large":     {12, withClock},
		"clockless": {2, withoutClock},
	}
	for name, request := range requests {
		for kind, fleet := range fleets {
			t.Run(name+"/"+kind, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := newCluster(t)
					defer c.stopAll()
					for range fleet.pods {
						c.addReadyPod(fleet.connect(c))
					}
					time.Sleep(3300 * time.Millisecond)
					for round := range 4 {
						id := fmt.Sprint("warm-", round)
						c.addReadyPod(fleet.connect(c))
						request(c, id)
						time.Sleep(5300 * time.Millisecond)
						c.wantOnEachPod(id, 1)
					}
				})
			})
		}
	}
}

// TestRequestedRunWaitsForTheSessions also checks that the wait delays no outcome of the job.
func TestRequestedRunWaitsForTheSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		store := &noSessionsStore{Store: c.store.Connect()}
		c.startWith(store, core.Options{Name: "pod-0"}, slowJob("each", 30*time.Second))
		job := onEveryPod("each", core.Manual())
		job.Overlap = core.OverlapAllow
		c.put(job)
		c.runNow("each")
		time.Sleep(3 * time.Second)

		store.now.Store(true)
		c.runNow("each")
		time.Sleep(30 * time.Second)
		c.wantOnEachPod("each", 1)
		if counts := c.job("each").Counts; counts.Succeeded != 1 {
			t.Errorf("the first run has no outcome: %+v", counts)
		}

		if !c.saw(core.EventStore, func(e core.Event) bool { return strings.Contains(fmt.Sprint(e.Err), "list the pods") }) {
			t.Error("the pod has not reported why the run waits")
		}

		store.now.Store(false)
		time.Sleep(2 * time.Second)
		c.wantOnEachPod("each", 2)
	})
}

// TestRequestedRunsReachBusyPods requests runs faster than a pod can list the sessions, while slow
// tasks compete for every worker.
func TestRequestedRunsReachBusyPods(t *testing.T) {
	for _, overlap := range []core.Overlap{core.OverlapSkip, core.OverlapAllow} {
		t.Run(fmt.Sprint(overlap), func(t *testing.T) {
			withDistantPods(t, 3, 2, func(_ *testing.T, c *cluster) {
				const requests = 10
				c.enqueueBacklog(500, 2*time.Second, core.Task{})
				job := onEveryPod("each", core.Manual())
				job.Overlap = overlap
				c.put(job)
				time.Sleep(time.Second)
				for range requests {
					c.runNow("each")
					time.Sleep(3 * time.Millisecond)
				}
				time.Sleep(time.Minute)
				c.wantOnEachPod("each", requests)
			})
		})
	}
}

func TestRequestedRunKeepsItsWorkerDuringTheListing(t *testing.T) {
	withDistantPods(t, 1, 1, func(_ *testing.T, c *cluster) {
		c.enqueueBacklog(5, time.Minute, core.Task{})
		time.Sleep(time.Second)
		c.put(onEveryPod("manual", core.Manual()), onEveryPod("once", core.At(time.Now().Add(time.Second))))
		c.runNow("manual")
		c.backfillDays(onEveryPod("backfill", core.Manual()), 3)
		time.Sleep(70 * time.Second) // only the first task has ended
		c.wantOnEachPod("manual", 1)
		c.wantOnEachPod("once", 1)
		c.wantOnEachPod("backfill", 3)
	})
}

func TestRequestedRunGivesUpItsWorkerIfTheListingFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		store := &noSessionsStore{Store: c.store.Connect()}
		c.startWith(store, core.Options{Concurrency: 1}, nil)
		time.Sleep(time.Second)
		store.now.Store(true)
		c.put(onEveryPod("each", core.Manual()))
		c.runNow("each")
		time.Sleep(time.Second / 2)
		c.enqueueBacklog(5, 0, core.Task{})
		time.Sleep(5 * time.Second)
		if n := len(c.ran("")); n != 5 {
			t.Errorf("%d runs have started, want the 5 tasks", n)
		}
	})
}
