package pod_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func TestLostRunKeepsItsOutput(t *testing.T) {
	work := func(ctx context.Context, run core.Run) error {
		fmt.Fprint(run.Output(), "halfway")
		<-ctx.Done()
		return ctx.Err()
	}
	for name, end := range map[string]func(*clustertest.Pod){"killed": (*clustertest.Pod).Kill, "drained": func(p *clustertest.Pod) { p.Stop() }} {
		clustertest.WithPods(t, 1, work, func(t *testing.T, c *clustertest.Cluster) {
			c.Put(clustertest.Manual("abandon"), core.Job{ID: "rerun", Handler: "work", Schedule: core.Manual(), Recover: core.RecoverRerun})
			c.RunNow("abandon")
			c.RunNow("rerun")
			time.Sleep(6 * time.Second)
			end(c.Pods[0])
			c.Start(core.Options{Name: "next"}, nil)
			time.Sleep(time.Minute)
			if o := c.Job("abandon").Recent[0]; o.Kind != core.Lost || o.Output != "halfway" {
				t.Errorf("%s: %s has the output %q", name, o, o.Output)
			}
			if a := c.Job("rerun").Recent[0].Attempts.All(); len(a) != 1 || a[0].Output != "halfway" {
				t.Errorf("%s: the attempts are %+v", name, a)
			}
		})
	}
}

// afterWrite calls then once after armed is set, between the next write to job/job and its response.
func afterWrite(armed *atomic.Bool, then func(*core.Result)) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply, If: faultstore.HasOps, After: func(call *faultstore.Call) {
		if call.Err == nil && call.Keys[0] == "job/job" && armed.Swap(false) {
			then(&call.Results[0])
		}
	}}
}

func TestNoOverlapWithoutARunningHandler(t *testing.T) {
	for _, fault := range []string{"stall", "kill"} {
		for _, policy := range []core.Recover{core.RecoverAbandon, core.RecoverRerun} {
			clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
				var armed atomic.Bool
				conn := c.Store.Connect()
				store := faultstore.Wrap(conn, afterWrite(&armed, func(*core.Result) {
					if fault == "kill" {
						_ = conn.Close()
					}
					time.Sleep(2500 * time.Millisecond)
				}))
				c.StartWith(store, core.Options{Name: "first"}, nil)
				c.Put(core.Job{
					ID: "job", Handler: "work", Schedule: core.Every(time.Second), NotAfter: time.Now().Add(30 * time.Second),
					Recover: policy, Misfire: core.Misfire{Mode: core.MisfireAll},
				})
				time.Sleep(3500 * time.Millisecond)
				armed.Store(true) // the next write is a claim
				time.Sleep(time.Second)
				c.Start(core.Options{Name: "second"}, nil)
				time.Sleep(time.Minute)
				if n, ran := c.Job("job").Counts, len(c.Ran("job")); n.Lost > 1 || uint64(ran)+n.Lost != 30 {
					t.Errorf("%s, %s: %d of 30 fire times ran: %+v", fault, policy, ran, n)
				}
			})
		}
	}
}

func TestLostResponseDoesNotRepeatAManualRun(t *testing.T) {
	for _, others := range []int{7, 8} {
		clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
			c.Put(clustertest.Manual("job"))
			var armed atomic.Bool
			armed.Store(true)
			store := connect(c, afterWrite(&armed, func(r *core.Result) {
				for range others {
					c.RunNow("job")
				}
				*r = core.Result{Err: core.ErrUncertain}
			}))
			s, err := core.New(store, nil)
			c.Must(err)
			if _, err := s.RunNow(t.Context(), "job"); errors.Is(err, core.ErrUncertain) != (others == 8) {
				t.Errorf("after %d other requests: %v", others, err)
			}
			time.Sleep(5 * time.Second)
			c.WantRuns("job", others+1)
		})
	}
}

// The completion is sent several times and never arrives. The run then disappears from the record
// because another pod recovers it, which must not be mistaken for the completion's arrival.
func TestUncommittedOutcomeTriggersNothing(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		var armed atomic.Bool
		var until atomic.Int64 // all writes are lost for 40 seconds from the first one after armed is set
		store := connect(c, faultstore.Rule{Methods: faultstore.Apply, LoseRequest: true, If: func(call *faultstore.Call) bool {
			if faultstore.HasOps(call) && armed.Swap(false) {
				until.Store(time.Now().Add(40 * time.Second).UnixNano())
			}
			return faultstore.HasOps(call) && time.Now().UnixNano() < until.Load()
		}})
		c.StartWith(store, core.Options{Name: "partitioned"}, func(_ context.Context, run core.Run) error {
			armed.Store(run.Job == "up")
			return nil
		})
		c.Put(clustertest.Manual("end"), clustertest.Manual("success"), core.Job{ID: "up", Handler: "work", Schedule: core.Manual(), OnEnd: []string{"end"}, OnSuccess: []string{"success"}})
		c.RunNow("up")
		time.Sleep(3 * time.Second)
		c.Start(core.Options{Name: "other"}, nil)
		time.Sleep(2 * time.Minute)
		c.WantDownstreamRuns("end", 1)
		c.WantDownstreamRuns("success", 1)
		if n := c.Job("up").Counts; n.Succeeded != 1 {
			t.Errorf("the run succeeded, but the counts are %+v", n)
		}
	})
}
