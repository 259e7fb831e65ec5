package pod_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// Entries that became due during a store outage are found soon after it ends. This must hold even
// if they fill more than one page and reads were slow to fail.
func TestOverdueIsFoundAfterAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n = 2000
		c := clustertest.New(t)
		from := time.Now().Truncate(time.Second).Add(20 * time.Second)
		to := from.Add(30 * time.Second)
		var stops []context.CancelFunc
		for range 4 {
			stops = append(stops, startOn(c, hangingStore(c, from, to)))
			clustertest.AdvanceTime(170 * time.Millisecond)
		}
		all := make([]core.Job, n)
		for i := range all {
			all[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.Every(time.Hour).From(from.Add(2 * time.Second))}
		}
		c.Put(all...)
		clustertest.AdvanceTime(80 * time.Second)
		for _, stop := range stops {
			stop()
		}
		c.Running.Wait()
		c.CheckOnce()
		runs := c.Ran("")
		if len(runs) != n {
			t.Errorf("%d of %d ran", len(runs), n)
		}
		for _, r := range runs {
			if late := r.At.Sub(to); late > 15*time.Second {
				t.Fatalf("%s started %v after the store was back", r, late)
			}
		}
	})
}

// A pod whose slots are all occupied by long runs must not claim work that other pods have capacity
// for, even if it has just finished many short runs.
func TestHeavy_LongRunsHoldUpFewOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var pods []*clustertest.Pod
		for i := range 4 {
			pods = append(pods, c.Start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 8}, func(_ context.Context, run core.Run) error {
				if run.Labels["long"] != "" {
					clustertest.AdvanceTime(20 * time.Second)
				}
				return nil
			}))
		}
		clustertest.AdvanceTime(3 * time.Second)
		c.Put(clustertest.Jobs(100, true)...)
		clustertest.AdvanceTime(5 * time.Second)
		for i := range 24 {
			c.Put(core.Job{
				ID: fmt.Sprint("long-", i), Handler: "work", Labels: map[string]string{"long": "yes"},
				Schedule: core.Every(25 * time.Second).From(time.UnixMilli(int64(i))),
			})
		}
		clustertest.AdvanceTime(50 * time.Second)
		for _, p := range pods {
			p.Stop()
		}
		c.Running.Wait()
		late := 0
		for _, r := range c.Ran("") {
			if r.Labels["long"] == "" && r.At.Sub(r.Fire) > time.Second {
				late++
			}
		}
		if late > 50 {
			t.Errorf("%d short runs waited for long ones", late)
		}
	})
}

// Runs that are queued behind unexpectedly long runs move to a pod with free slots. They do not
// wait for the long runs to end.
func TestFullPodLeavesRunsToOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var pods []*clustertest.Pod
		for i := range 2 {
			pods = append(pods, c.Start(core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 4}, func(_ context.Context, run core.Run) error {
				if run.Labels["long"] != "" {
					clustertest.AdvanceTime(25 * time.Second)
				}
				return nil
			}))
		}
		clustertest.AdvanceTime(3 * time.Second)
		c.Put(clustertest.Jobs(40, true)...)
		clustertest.AdvanceTime(5 * time.Second)
		for i := range 6 { // fills at least one pod and leaves free slots on the other
			c.Put(core.Job{ID: fmt.Sprint("long-", i), Handler: "work", Labels: map[string]string{"long": "yes"}, Schedule: core.Every(30 * time.Second).From(time.UnixMilli(int64(i) * 300))})
		}
		clustertest.AdvanceTime(70 * time.Second)
		for _, p := range pods {
			p.Stop()
		}
		c.Running.Wait()
		c.CheckOnce()
		worst, short := time.Duration(0), 0
		for _, r := range c.Ran("") {
			if r.Labels["long"] == "" {
				worst = max(worst, r.At.Sub(r.Fire))
				short++
			}
		}
		if worst > time.Second || short < 700 {
			t.Errorf("%d short runs, up to %v late behind long ones", short, worst)
		}
	})
}

// hangingStore returns a connection with a round trip of 2 ms and an outage between from and to.
// During the outage, writes block and reads fail after three seconds.
func hangingStore(c *clustertest.Cluster, from, to time.Time) core.Store {
	return faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Apply | faultstore.Get | faultstore.Due, Before: func(call *faultstore.Call) {
		wait := time.Until(to)
		if time.Now().Before(from) || wait <= 0 {
			clustertest.AdvanceTime(2 * time.Millisecond)
			return
		}
		if call.Method != faultstore.Apply {
			wait = min(wait, 3*time.Second)
		}
		ctxtime.Sleep(call.Ctx, wait)
		if call.Err = context.Cause(call.Ctx); call.Err == nil && time.Now().Before(to) {
			call.Err = errUnreachable
		}
	}})
}
