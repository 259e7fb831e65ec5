package pod_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// Pods rarely read the due index while nothing is due. Jobs that become due during an idle period
// still start on time.
func TestHeavy_IdlePeriod(t *testing.T) {
	for name, deaf := range map[string]bool{"with notifications": false, "announcements are lost": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				// Each job that fails has its own handler. Otherwise a pod could count as failing, and its
				// retries could wait for a healthy pod for longer than this test allows (R47).
				for i := range 40 {
					c.Aliases = append(c.Aliases, fmt.Sprint("work-", i))
				}
				var pods []*clustertest.Pod
				var counts []*readCounts
				for i := range 3 {
					s, reads := countReads(c.Store.Connect())
					if deaf {
						s = faultstore.Wrap(s, noWatch)
					}
					counts = append(counts, reads)
					pods = append(pods, c.StartWith(s, core.Options{Name: fmt.Sprint("pod-", i)}, func(_ context.Context, run core.Run) error {
						if run.Labels["fails"] != "" && run.Attempt == 1 {
							return errors.New("once more")
						}
						return nil
					}))
					clustertest.AdvanceTime(130 * time.Millisecond)
				}
				begin := time.Now().Truncate(time.Second)
				nightly := clustertest.Jobs(100, false)
				for i := range nightly {
					nightly[i].Schedule = core.Every(24 * time.Hour).From(begin.Add(5*time.Minute + time.Duration(i)*time.Millisecond))
				}
				c.Put(nightly...)
				clustertest.AdvanceTime(time.Minute)
				for _, reads := range counts {
					reads.dues.Store(0)
				}
				clustertest.AdvanceTime(time.Minute)
				for i, reads := range counts {
					if n := reads.dues.Load(); n > 40 {
						t.Errorf("pod %d read the due index %d times in a minute without a fire time", i, n)
					}
				}

				limit := 100 * time.Millisecond // maximum lateness
				if deaf {
					limit = 4 * time.Second
				}
				for i, handler := range c.Aliases { // vary the delay and the offset within the second
					at := time.Now().Add(time.Duration(i+1) * 130 * time.Millisecond)
					c.Put(core.Job{ID: fmt.Sprint("one-off-", i), Handler: handler, Schedule: core.At(at), Labels: map[string]string{"fails": "yes"}, Retry: core.Retry{Max: 1, Delay: 1700 * time.Millisecond}})
					clustertest.AdvanceTime(7*time.Second + limit)
					runs := c.Ran(fmt.Sprint("one-off-", i))
					if len(runs) != 2 || runs[0].At.Sub(at) > limit {
						t.Fatalf("put for %v: ran %v", at, runs)
					}
					if again := runs[1].At.Sub(runs[0].At); again > 1900*time.Millisecond+limit { // retry delays have 10% jitter
						t.Errorf("the second attempt began %v after the first", again)
					}
				}
				clustertest.AdvanceTime(time.Minute)
				for _, r := range c.Ran("") {
					if r.Labels["fails"] == "" && r.At.Sub(r.Fire) > 20*time.Millisecond {
						t.Fatalf("%s started %v late", r, r.At.Sub(r.Fire))
					}
				}
				for _, p := range pods {
					p.Stop()
				}
				c.Running.Wait()
				c.CheckOnce()
				if n := len(c.Ran("")); n != 180 {
					t.Errorf("%d executions", n)
				}
			})
		})
	}
}

// A pod with high store latency also detects idle periods, because the round-trip time does not
// count as scan cost.
func TestIdlePeriodWithStoreLatency(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		s, reads := countReads(clustertest.HighLatency(c.Store.Connect(), 30*time.Millisecond))
		c.StartWith(s, core.Options{}, nil)
		c.Put(core.Job{ID: "nightly", Handler: "work", Schedule: core.Every(24 * time.Hour)})
		clustertest.AdvanceTime(2 * time.Minute)
		reads.dues.Store(0)
		clustertest.AdvanceTime(time.Minute)
		if n := reads.dues.Load(); n > 60 {
			t.Errorf("the due index was read %d times in a minute without a fire time", n)
		}
		c.StopAll()
	})
}
