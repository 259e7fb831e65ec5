package pod_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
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

// An afterWrite store calls a function once, between the next write to job/job and its response.
type afterWrite struct {
	core.Store
	then atomic.Pointer[func(*core.Result)]
}

func (s *afterWrite) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.Store.Apply(ctx, ops)
	if err == nil && len(ops) > 0 && ops[0].Old.Key == "job/job" {
		if then := s.then.Swap(nil); then != nil {
			(*then)(&a.Results[0])
		}
	}
	return a, err
}

func TestNoOverlapWithoutARunningHandler(t *testing.T) {
	for _, fault := range []string{"stall", "kill"} {
		for _, policy := range []core.Recover{core.RecoverAbandon, core.RecoverRerun} {
			clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
				store := &afterWrite{Store: c.Store.Connect()}
				c.StartWith(store, core.Options{Name: "first"}, nil)
				c.Put(core.Job{
					ID: "job", Handler: "work", Schedule: core.Every(time.Second), NotAfter: time.Now().Add(30 * time.Second),
					Recover: policy, Misfire: core.Misfire{Mode: core.MisfireAll},
				})
				time.Sleep(3500 * time.Millisecond)
				store.then.Store(new(func(*core.Result) { // the next write is a claim
					if fault == "kill" {
						_ = store.Close()
					}
					time.Sleep(2500 * time.Millisecond)
				}))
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
			store := &afterWrite{Store: c.Store.Connect()}
			store.then.Store(new(func(r *core.Result) {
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

// A partitionedStore drops all writes of records, from the first one after armed is set, for 40 seconds.
type partitionedStore struct {
	core.Store
	armed atomic.Bool
	until atomic.Int64
}

func (s *partitionedStore) down() bool { return time.Now().UnixNano() < s.until.Load() }

func (s *partitionedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if len(ops) > 0 && s.armed.Swap(false) {
		s.until.Store(time.Now().Add(40 * time.Second).UnixNano())
	}
	if len(ops) == 0 || !s.down() {
		return s.Store.Apply(ctx, ops)
	}
	return core.Applied{Results: slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))}, nil
}

// The completion is sent several times and never arrives. The run then disappears from the record
// because another pod recovers it, which must not be mistaken for the completion's arrival.
func TestUncommittedOutcomeTriggersNothing(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		store := &partitionedStore{Store: c.Store.Connect()}
		c.StartWith(store, core.Options{Name: "partitioned"}, func(_ context.Context, run core.Run) error {
			store.armed.Store(run.Job == "up")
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
