package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// slowClientFaults controls and observes the store of withSlowClient.
type slowClientFaults struct {
	calls  atomic.Int64
	reject string // a key whose batch is rejected as a whole
	lose   atomic.Bool
}

// withSlowClient runs a test with a pod, and with a client that has just used its slow store.
func withSlowClient(t *testing.T, test func(*testing.T, *clustertest.Cluster, *slowClientFaults, *core.Scheduler)) {
	t.Helper()
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		store := new(slowClientFaults)
		rejected := func(call *faultstore.Call) bool { return slices.Contains(call.Keys, store.reject) }
		s, err := core.New(clustertest.Distant(c.Store.Connect(),
			faultstore.Rule{Methods: faultstore.Apply | faultstore.Get, Count: &store.calls},
			faultstore.Rule{Methods: faultstore.Apply, If: rejected, Refuse: core.ErrInvalid},
			clustertest.LoseReplies(&store.lose)), nil)
		c.Must(err)
		c.Must(s.Put(t.Context(), clustertest.Manual("template")))
		store.calls.Store(0)
		test(t, c, store, s)
	})
}

func TestLoneEnqueueTakesOneRoundTrip(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *slowClientFaults, s *core.Scheduler) {
		began := time.Now()
		e, err := clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{})
		if c.Must(err); time.Since(began) != 10*time.Millisecond || store.calls.Load() != 1 || !hasRecord(c, e.Job) {
			t.Errorf("%d calls took %v", store.calls.Load(), time.Since(began))
		}
	})
}

func TestConcurrentCallsShareBatches(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *slowClientFaults, s *core.Scheduler) {
		const n = 1000
		store.reject = "job/job-7"
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				var err error
				switch job := (core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.At(time.Now())}); i % 4 {
				case 0:
					_, err = clustertest.Work.Enqueue(t.Context(), s, i, core.Task{})
				case 1:
					_, err = s.RunWith(t.Context(), "template", core.JSON(i))
				case 2:
					err = s.Put(t.Context(), job)
				default:
					err = s.Create(t.Context(), job)
				}
				if errors.Is(err, core.ErrInvalid) != (i == 7) || i != 7 && err != nil {
					t.Errorf("call %d: %v", i, err)
				}
			})
		}
		wg.Wait()
		time.Sleep(time.Second)
		if len(c.Ran("")) != n-1 || store.calls.Load() > 300 { // the rejected batch is resent one by one
			t.Errorf("%d jobs ran after %d store calls", len(c.Ran("")), store.calls.Load())
		}
		c.CheckOnce()
	})
}

// A caller that gives up learns whether its task may run, and does not affect the other callers.
func TestCancelledCallersOfABatch(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, _ *slowClientFaults, s *core.Scheduler) {
		errs := make([]error, 300)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration([]int{5, 15, 1000}[i%3])*time.Millisecond)
				defer cancel()
				_, errs[i] = clustertest.Work.Enqueue(ctx, s, i, core.Task{ID: fmt.Sprint(i)})
			})
			synctest.Wait()
		}
		wg.Wait()
		time.Sleep(time.Second)
		for i, err := range errs[2:] { // the first two calls were sent at once
			ran := len(c.Ran(clustertest.Work.TaskID(fmt.Sprint(i + 2))))
			if ok := []bool{
				ran == 0 && errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, core.ErrUncertain),
				errors.Is(err, core.ErrUncertain),
				ran == 1 && err == nil,
			}[(i+2)%3]; !ok {
				t.Errorf("task %d ran %d times: %v", i+2, ran, err)
			}
		}
	})
}
