package pod_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// putHourly stores n jobs that fire on the hour and returns their next fire time.
func putHourly(c *clustertest.Cluster, n int, handler string) time.Time {
	c.T.Helper()
	clustertest.AdvanceTime(time.Hour - 10*time.Second)
	all := clustertest.Jobs(n, false)
	for i := range all {
		all[i].Handler, all[i].Schedule = handler, core.Cron("0 * * * *", "UTC")
	}
	c.Put(all...)
	return time.Now().Truncate(time.Hour).Add(time.Hour)
}

// checkStarted fails the test unless n runs have started, all of them within most after from.
func checkStarted(c *clustertest.Cluster, n int, from time.Time, most time.Duration) {
	c.T.Helper()
	c.CheckOnce()
	runs := c.Ran("")
	if len(runs) != n {
		c.T.Fatalf("%d runs, want %d", len(runs), n)
	}
	if late := runs[n-1].At.Sub(from); late > most {
		c.T.Errorf("the last run started after %v, want at most %v", late, most)
	}
}

func TestHeavy_BacklogIsFoundAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		time.Sleep(time.Until(putHourly(c, 5000, "work")) + 5*time.Second)
		back := time.Now()
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil)
		}
		time.Sleep(time.Minute)
		c.StopAll()
		checkStarted(c, 5000, back, time.Second)
	})
}

// A pod that missed a peer's arrival computes a different assignment, which can leave a stripe
// without a pod. That depends on the random session IDs, so the test tries several clusters.
func TestHeavy_BacklogIsFoundAfterMissedJoin(t *testing.T) {
	for range 20 {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			time.Sleep(time.Until(putHourly(c, 200, "work")) + 5*time.Second)
			back := time.Now()
			c.Start(core.Options{Name: "first"}, nil)
			for i := range 3 {
				synctest.Wait()
				c.StartWith(connect(c, noWatch), core.Options{Name: fmt.Sprint("pod-", i)}, nil)
			}
			time.Sleep(3 * time.Second)
			c.StopAll()
			checkStarted(c, 200, back, time.Second)
		})
	}
}

func TestHeavy_ShareOfADeadPodIsFoundAtOnce(t *testing.T) {
	for _, phase := range []time.Duration{0, 100 * time.Millisecond, 200 * time.Millisecond} { // offset relative to the sweeps
		t.Run(phase.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				fire := putHourly(c, 5000, "work")
				time.Sleep(phase)
				for i := range 3 {
					c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil)
				}
				time.Sleep(time.Until(fire) - 100*time.Millisecond)
				c.Pods[0].Kill()
				time.Sleep(time.Minute)
				c.StopAll()
				checkStarted(c, 5000, fire, 500*time.Millisecond)
			})
		})
	}
}

// A backlog that the pod cannot run stays in the index. The pod must not read all of it on every
// sweep.
func TestBacklogThatStaysIsReadSlowly(t *testing.T) {
	for name, handler := range map[string]string{"no slot": "work", "no handler": "unknown"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				fire := putHourly(c, 2000, handler)
				store, reads := countReads(c.Store.Connect())
				c.StartWith(store, core.Options{Name: "pod", Concurrency: 1}, func(context.Context, core.Run) error {
					time.Sleep(time.Second)
					return nil
				})
				time.Sleep(time.Until(fire) + 5*time.Second)
				reads.pages.Store(0)
				time.Sleep(10 * time.Second)
				if n := reads.pages.Load(); n == 0 || n > 40 {
					t.Errorf("%d pages in ten seconds, want one a sweep", n)
				}
				c.StopAll()
			})
		})
	}
}

// A burst is larger than a pod may hold, on time and after an outage. A job on another queue must
// not wait for it, although the store takes time for each call.
func TestHeavy_LargeBurstDoesNotDelayAnotherQueue(t *testing.T) {
	for name, after := range map[string]time.Duration{"on time": -3 * time.Second, "outage": 30 * time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const n = 25_000
				c := clustertest.New(t)
				fire := putHourly(c, n, "work")
				time.Sleep(time.Until(fire) + after)
				c.StartWith(clustertest.Distant(c.Store.Connect()), core.Options{Queues: []string{core.DefaultQueue, "other"}}, nil)
				c.Put(core.Job{ID: "probe", Queue: "other", Handler: "work", Schedule: core.Every(200 * time.Millisecond), NotBefore: time.Now().Add(time.Second)})
				time.Sleep(8 * time.Second)
				c.StopAll()
				c.CheckOnce()
				probes := c.Ran("probe")
				if got := len(c.Ran("")) - len(probes); got != n || len(probes) < 30 {
					t.Errorf("%d jobs and %d probes ran", got, len(probes))
				}
				for _, r := range probes {
					if late := r.At.Sub(r.Fire); late > 100*time.Millisecond {
						t.Fatalf("%v started %v late", r.Trigger, late)
					}
				}
			})
		})
	}
}

func TestHeavy_JobStartsSoonIfMostPodsLackItsHandler(t *testing.T) {
	t.Run("few handlers", func(t *testing.T) { testJobWithRareHandler(t, 1) })
	t.Run("more handlers than fit in a heartbeat", func(t *testing.T) { testJobWithRareHandler(t, 500) })
}

func testJobWithRareHandler(t *testing.T, commonHandlers int) {
	t.Helper()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		lateness := make(chan time.Duration, 100)
		for i := range 7 {
			pod := c.Client()
			for n := range commonHandlers {
				pod.Handle(fmt.Sprintf("mail-%050d", n), clustertest.TakesAsNamed)
			}
			if i == 0 {
				pod.Handle("work", func(_ context.Context, run core.Run) error {
					lateness <- time.Since(run.Fire)
					return nil
				})
			}
			c.Running.Go(func() { _ = pod.Run(ctx) })
		}
		time.Sleep(2 * time.Second)
		c.Put(core.Job{ID: "report", Handler: "work", Schedule: core.Every(5 * time.Second)})
		time.Sleep(time.Minute)

		if len(lateness) != 12 {
			t.Errorf("%d of 12 fire times ran", len(lateness))
		}
		for range len(lateness) {
			if late := <-lateness; late > 500*time.Millisecond {
				t.Errorf("a run started %v late", late)
			}
		}
	})
}
