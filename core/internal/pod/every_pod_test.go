package pod_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// Each pod with matching labels runs each fire time once, with or without change notifications.
func TestEveryPodRuns(t *testing.T) {
	for _, heard := range []bool{true, false} {
		t.Run(fmt.Sprintf("heard=%t", heard), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				for _, name := range []string{"a", "b", "c", "d"} {
					disk := map[string]string{"disk": "ssd"}
					if name == "d" {
						disk["disk"] = "tape"
					}
					store := core.Store(c.Store.Connect())
					if !heard {
						store = faultstore.Wrap(store, noWatch)
					}
					c.StartWith(store, core.Options{Name: name, Labels: disk}, nil)
				}
				time.Sleep(3 * time.Second)
				c.Put(core.Job{ID: "trim", Handler: "work", Schedule: core.Every(5 * time.Second), EveryPod: "disk=ssd"})
				time.Sleep(19 * time.Second)
				if _, err := c.Client().RunNow(t.Context(), "trim"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2900 * time.Millisecond)
				ran := map[time.Time][]string{}
				for _, r := range c.Ran("trim") {
					ran[r.Nominal] = append(ran[r.Nominal], r.Pod)
				}
				if len(ran) != 5 {
					t.Errorf("%d times ran, want four and one manual run: %v", len(ran), ran)
				}
				for at, pods := range ran {
					if slices.Sort(pods); !slices.Equal(pods, []string{"a", "b", "c"}) {
						t.Errorf("%v ran on %v", at, pods)
					}
				}
				if n := c.Job("trim").Counts; n.Succeeded != 15 || n.Fires != 15 {
					t.Errorf("counts: %+v", n)
				}
				c.CheckOnce()
			})
		})
	}
}

// The runs of an every-pod job are independent. A failed run is retried on its own pod, a busy pod
// skips the fire time, and a dead pod's run is recorded as lost.
func TestEveryPodRunsAreIndependent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var mu sync.Mutex
		tries := map[string]int{}
		pods := map[string]*clustertest.Pod{}
		for _, name := range []string{"fails", "busy", "dies"} {
			pods[name] = c.Start(core.Options{Name: name}, func(ctx context.Context, r core.Run) error {
				mu.Lock()
				tries[r.Pod]++
				first := tries[r.Pod] == 1
				mu.Unlock()
				switch {
				case r.Pod == "fails" && first:
					return errors.New("not yet")
				case r.Pod == "busy" && first:
					time.Sleep(15 * time.Second)
				case r.Pod == "dies":
					<-ctx.Done()
				}
				return nil
			})
		}
		time.Sleep(3 * time.Second)
		c.Put(core.Job{ID: "trim", Handler: "work", Schedule: core.Every(10 * time.Second), EveryPod: "all", Retry: core.Retry{Max: 1, Delay: time.Second}})
		time.Sleep(8 * time.Second)
		pods["dies"].Kill()
		time.Sleep(28 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if tries["fails"] != 4 || tries["busy"] != 2 {
			t.Errorf("tries: %v", tries)
		}
		if n := c.Job("trim").Counts; n.Succeeded != 5 || n.SkippedOverlap < 1 || n.Lost < 1 || n.Failed != 0 {
			t.Errorf("counts: %+v", n)
		}
	})
}

func TestHeavy_EveryPodQueuesRequestedRuns(t *testing.T) {
	work := func(_ context.Context, r core.Run) error {
		if r.Job == "each" && r.Pod != "pod-1" {
			<-time.After(time.Second)
		}
		return nil
	}
	clustertest.WithPods(t, 3, work, func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "each", Handler: "work", Schedule: core.At(time.Now().Add(time.Second / 2)), EveryPod: core.AllPods})
		c.RunNow("each")
		c.RunNow("each")
		c.BackfillDays(clustertest.Manual("up", "each"), 120)
		time.Sleep(4 * time.Minute)
		c.WantOnEachPod("each", 123)
	})
}

func TestRelease_EveryPodReaches200Pods(t *testing.T) {
	clustertest.WithPods(t, 200, clustertest.SlowJob("each", 200*time.Millisecond), func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "each", Handler: "work", Schedule: core.Manual(), EveryPod: core.AllPods})
		c.RunNow("each")
		for i := 0; i < 60 && len(c.Ran("each")) < 200; i++ {
			time.Sleep(time.Second / 2)
		}
		c.WantOnEachPod("each", 1)
		for _, p := range c.Pods {
			p.Kill() // draining 200 pods is slow to simulate
		}
	})
}
