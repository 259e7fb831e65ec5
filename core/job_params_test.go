package core_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func withParams(job core.Job) core.Job {
	job.Params = []core.Param{{Name: "who", Default: "all"}, {Name: "limit", Type: jobtype.ParamInteger, Default: "0"}}
	return job
}

func runFor(c *clustertest.Cluster, id, who string) {
	c.T.Helper()
	_, err := c.Client().RunWithParams(c.T.Context(), id, map[string]string{"who": who})
	c.Must(err)
}

// TestHeavy_ParamsReachEveryAttempt compares the handlers' input with the accepted requests, while all
// workers are busy, defaults change, attempts fail and pods are replaced.
func TestHeavy_ParamsReachEveryAttempt(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { checkParamsModel(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func checkParamsModel(t *testing.T, r *rand.Rand) {
	t.Helper()
	c := clustertest.New(t)
	defer c.StopAll()
	start := func() *clustertest.Pod {
		store := c.Store.Connect()
		p := c.StartWith(clustertest.Network(store, 10*time.Millisecond), core.Options{Concurrency: 2}, func(_ context.Context, run core.Run) error {
			<-time.After(time.Second)
			if run.Attempt == 1 {
				return errors.New("first attempt")
			}
			return nil
		})
		p.Store = store
		return p
	}
	pods := []*clustertest.Pod{start(), start(), start()}
	all := []core.Job{
		{ID: "serial"},
		{ID: "parallel", Overlap: core.OverlapAllow},
		{ID: "grouped", Overlap: core.OverlapAllow, Group: "one"},
		{ID: "limited", Overlap: core.OverlapAllow, Group: "rate", GroupRate: core.Rate{Starts: 3, Per: 10 * time.Second}},
	}
	for i := range all {
		job := withParams(all[i])
		job.Handler, job.Schedule, job.Keep = "work", core.Manual(), 200
		job.Recover, job.Retry = core.RecoverRerun, core.Retry{Max: 1, Delay: time.Second}
		all[i] = job
	}
	c.Put(all...)

	want := map[core.Trigger]core.ParamValues{}
	for i := range 150 {
		job := all[r.IntN(len(all))]
		switch {
		case i%60 == 59:
			pods[i/60].Kill()
			start()
		case r.IntN(5) == 0:
			job.Params[1].Default = fmt.Sprint(i)
			c.Put(job)
		default:
			who := fmt.Sprint(r.IntN(9), strings.Repeat(`"`, r.IntN(2)*1000))
			trigger, err := c.Client().RunWithParams(t.Context(), job.ID, map[string]string{"who": who})
			if err == nil {
				want[trigger] = core.NewParamValues(map[string]string{"who": who, "limit": job.Params[1].Default})
			} else if !strings.Contains(err.Error(), "pending runs") {
				t.Fatal(err)
			}
		}
		<-time.After(time.Duration(r.IntN(200)) * time.Millisecond)
	}
	if len(want) < 50 {
		t.Errorf("only %d runs were accepted", len(want))
	}
	<-time.After(6 * time.Minute)

	for _, job := range all {
		checkValues(c, job.ID, want)
	}
	if len(want) > 0 {
		t.Errorf("%d accepted runs have not succeeded", len(want))
	}
}

// checkValues compares a job's attempts and outcomes with want, and removes its successful runs from want.
func checkValues(c *clustertest.Cluster, id string, want map[core.Trigger]core.ParamValues) {
	c.T.Helper()
	runs := c.Ran(id)
	for i, run := range runs {
		if run.Params != want[run.Trigger] {
			c.T.Errorf("attempt %d of %s received %.60v, want %.60v", run.Attempt, run, run.Params, want[run.Trigger])
		}
		if oneAtATime := id == "serial" || id == "grouped"; oneAtATime && i > 0 && run.At.Sub(runs[i-1].At) < time.Second {
			c.T.Errorf("%s overlaps the previous run", run)
		}
	}
	for _, o := range c.Job(id).Recent {
		ran := slices.ContainsFunc(runs, func(run clustertest.Execution) bool { return run.Trigger == o.Trigger && run.Attempt == o.Attempt })
		if !ran || o.Kind != core.Succeeded || o.Params != want[o.Trigger] {
			c.T.Errorf("the history has %s with %.60v", o, o.Params)
		}
		delete(want, o.Trigger)
	}
}

func TestHeavy_LargestValuesReachEveryPod(t *testing.T) {
	const pods = 20
	clustertest.WithPods(t, pods, func(context.Context, core.Run) error { time.Sleep(time.Second); return nil }, func(t *testing.T, c *clustertest.Cluster) {
		job := clustertest.Manual("purge")
		job.EveryPod, job.Params = core.AllPods, []core.Param{{Name: "who"}, {Name: "fill", Default: strings.Repeat(`"`, 1000)}}
		c.Put(job)
		left := map[string]int{}
		for i := 0; ; i++ {
			who := fmt.Sprint(i, job.Params[1].Default)
			if _, err := c.Client().RunWithParams(t.Context(), job.ID, map[string]string{"who": who}); err != nil {
				if i < 5 || !strings.Contains(err.Error(), "pending runs") {
					t.Fatalf("request %d: %v", i, err)
				}
				break
			}
			left[who] = pods
		}
		time.Sleep(30 * time.Second)
		for _, run := range c.Ran(job.ID) {
			left[run.Params.Get("who")]--
		}
		for who, n := range left {
			if n != 0 {
				t.Errorf("%.3q ran on %d pods", who, pods-n)
			}
		}
	})
}

func TestUnfitValuesNeverReachTheHandler(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		narrowed, removed, downstream := withParams(clustertest.Manual("narrowed")), withParams(clustertest.Manual("removed")), clustertest.Manual("downstream")
		downstream.Params = []core.Param{{Name: "who", Required: true}}
		c.Put(narrowed, removed, downstream, clustertest.Manual("upstream", downstream.ID))
		runFor(c, narrowed.ID, "C-1")
		runFor(c, removed.ID, "C-1")
		c.RunNow("upstream")
		narrowed.Params[0].Pattern, removed.Params = "[a-z]+", nil
		c.Put(narrowed, removed)
		c.Start(core.Options{}, nil)
		time.Sleep(30 * time.Second)
		for id, want := range map[string]string{narrowed.ID: "[a-z]+", removed.ID: "has no parameter", downstream.ID: "params.who: a value is required"} {
			if o := c.Job(id).Recent[0]; len(c.Ran(id)) > 0 || o.Kind != core.Failed || !strings.Contains(o.Error, want) {
				t.Errorf("%s: %s", o, o.Error)
			}
		}
	})
}

func TestCustomValuesDoNotReplaceRegularWork(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(withParams(join("report", "sales", "stock")), clustertest.Manual("sales", "report"), clustertest.Manual("stock", "report"))
		regular := c.RunNow("report")
		c.RunNow("sales")
		time.Sleep(10 * time.Second)
		runFor(c, "report", "C-1")
		time.Sleep(10 * time.Second)
		c.RunNow("stock")
		time.Sleep(10 * time.Second)
		runs := c.Ran("report")
		if len(runs) != 3 {
			t.Fatalf("the join has run %d times, want 3", len(runs))
		}
		if last := runs[2]; last.Params.Get("who") != "all" || !last.LastSuccess.Equal(regular.Fire) {
			t.Errorf("the join received %v and the last success %v, want %v", last.Params, last.LastSuccess, regular.Fire)
		}
	})
}
