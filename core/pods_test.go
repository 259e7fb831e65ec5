package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestOrderMatchesPastRuns checks that Order for a past time matches the pods that ran the jobs,
// even after pods have died or stopped.
func TestOrderMatchesPastRuns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var running []*clustertest.Pod
		for i := range 4 {
			running = append(running, c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil))
		}
		time.Sleep(2 * time.Second)
		for i := range 20 {
			c.Put(core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.Every(5 * time.Second), Jitter: 2 * time.Second})
		}
		time.Sleep(30 * time.Second)
		all := c.Ran("")
		for _, left := range []func(){
			func() {},
			func() { running[0].Kill(); time.Sleep(30 * time.Second) },
			func() { running[1].Stop(); time.Sleep(5 * time.Second) },
		} {
			left()
			s := c.Client()
			for _, r := range all {
				job := c.Job(r.Job).Job
				order, err := admin.New(s).Order(t.Context(), job, job.Due(r.Fire))
				if err != nil || len(order) != 4 || order[0].Session != r.Session || order[0].Pod != r.Pod || !order[0].Able || order[0].Idle != "" {
					t.Errorf("%s ran on %s, but the order is %+v, %v", r, r.Pod, order, err)
				}
			}
		}
		for _, p := range running {
			p.Stop()
		}
		c.Running.Wait()
		if len(all) < 100 {
			t.Errorf("only %d runs", len(all))
		}
	})
}

// TestOrderOfTheFuture checks that Order for a future time lists the pods that currently serve the
// queue and marks the pods that would not claim.
func TestOrderOfTheFuture(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		dead := c.Start(core.Options{Name: "dead"}, nil)
		alive := []*clustertest.Pod{c.Start(core.Options{Name: "well"}, nil), c.Start(core.Options{Name: "elsewhere", Queues: []string{"other"}}, nil)}
		time.Sleep(3 * time.Second)
		dead.Kill()
		time.Sleep(5 * time.Second)
		job := core.Job{ID: "j", Handler: "nowhere", Schedule: core.Every(time.Hour)}
		order, err := admin.New(c.Client()).Order(t.Context(), job, time.Now().Add(time.Hour))
		if err != nil || len(order) != 2 {
			t.Fatalf("%+v, %v", order, err)
		}
		for _, turn := range order {
			if want := map[string]string{"dead": "silent", "well": ""}[turn.Pod]; turn.Idle != want || turn.Able {
				t.Errorf("%+v", turn)
			}
		}
		pods, err := c.Client().Pods(t.Context())
		if err != nil || len(pods) != 3 {
			t.Fatalf("%v, %v", pods, err)
		}
		for _, p := range pods {
			silent := time.Since(p.Beat) > 2*time.Second
			if silent != (p.Name == "dead") || p.Serves("other", "work") != (p.Name == "elsewhere") || p.Serves("default", "nowhere") {
				t.Errorf("%+v", p)
			}
		}
		for _, p := range alive {
			p.Stop()
		}
		c.Running.Wait()
	})
}
