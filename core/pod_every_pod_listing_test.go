package core_test

import (
	"context"
	"fmt"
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

// addReadyPod starts another pod, and returns as soon as it is ready.
func (c *cluster) addReadyPod() {
	store := noSessionHintsStore{&networkStore{Store: c.store.Connect(), oneWay: 2 * time.Millisecond}}
	p := c.startWith(store, core.Options{Name: fmt.Sprint("pod-", len(c.pods))}, nil)
	for !p.CanWrite() {
		<-time.After(time.Millisecond)
	}
}

func onEveryPod(id string, schedule core.Schedule) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: schedule, EveryPod: core.AllPods}
}

// TestRequestedRunReachesANewPod acts like a deployment script, which runs a job as soon as the new
// pod is ready. The larger fleet reads its sessions from the roster.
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
	for name, request := range requests {
		for _, pods := range []int{1, 12} {
			t.Run(fmt.Sprint(name, "/", pods), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := newCluster(t)
					defer c.stopAll()
					for range pods {
						c.addReadyPod()
					}
					time.Sleep(3300 * time.Millisecond)
					for round := range 4 {
						id := fmt.Sprint("warm-", round)
						c.addReadyPod()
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
