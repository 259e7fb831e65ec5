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
)

// A distantStore takes 10 ms for each call and counts the calls.
type distantStore struct {
	core.Store

	calls  atomic.Int64
	reject string      // a key whose batch is rejected as a whole
	lose   atomic.Bool // apply writes, but lose the responses
}

func (s *distantStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	s.calls.Add(1)
	<-time.After(10 * time.Millisecond)
	if slices.ContainsFunc(ops, func(op core.Op) bool { return op.Old.Key == s.reject }) {
		return core.Applied{}, core.ErrInvalid
	}
	a, err := s.Store.Apply(context.WithoutCancel(ctx), ops)
	for i := range a.Results {
		if s.lose.Load() {
			a.Results[i] = core.Result{Err: core.ErrUncertain}
		}
	}
	return a, err
}

func (s *distantStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	s.calls.Add(1)
	<-time.After(10 * time.Millisecond)
	return s.Store.Get(ctx, q)
}

// withSlowClient runs a test with a pod, and with a client that has just used its slow store.
func withSlowClient(t *testing.T, test func(*testing.T, *cluster, *distantStore, *core.Scheduler)) {
	t.Helper()
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		store := &distantStore{Store: c.store.Connect()}
		s, err := core.New(store, nil)
		c.must(err)
		c.must(s.Put(t.Context(), manual("template")))
		store.calls.Store(0)
		test(t, c, store, s)
	})
}

func TestLoneEnqueueTakesOneRoundTrip(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *cluster, store *distantStore, s *core.Scheduler) {
		began := time.Now()
		e, err := work.Enqueue(t.Context(), s, 1, core.Task{})
		if c.must(err); time.Since(began) != 10*time.Millisecond || store.calls.Load() != 1 || !c.hasRecord(e.Job) {
			t.Errorf("%d calls took %v", store.calls.Load(), time.Since(began))
		}
	})
}

func TestConcurrentCallsShareBatches(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *cluster, store *distantStore, s *core.Scheduler) {
		const n = 1000
		store.reject = "job/job-7"
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				var err error
				switch job := (core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.At(time.Now())}); i % 4 {
				case 0:
					_, err = work.Enqueue(t.Context(), s, i, core.Task{})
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
		if len(c.ran("")) != n-1 || store.calls.Load() > 300 { // the rejected batch is resent one by one
			t.Errorf("%d jobs ran after %d store calls", len(c.ran("")), store.calls.Load())
		}
		c.checkOnce()
	})
}

// A caller that gives up learns whether its task may run, and does not affect the other callers.
func TestCancelledCallersOfABatch(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *cluster, _ *distantStore, s *core.Scheduler) {
		errs := make([]error, 300)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration([]int{5, 15, 1000}[i%3])*time.Millisecond)
				defer cancel()
				_, errs[i] = work.Enqueue(ctx, s, i, core.Task{ID: fmt.Sprint(i)})
			})
			synctest.Wait()
		}
		wg.Wait()
		time.Sleep(time.Second)
		for i, err := range errs[2:] { // the first two calls were sent at once
			ran := len(c.ran(work.TaskID(fmt.Sprint(i + 2))))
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

func TestEnqueueWithLostResponsesRunsOnce(t *testing.T) {
	for outage, want := range map[time.Duration]error{5 * time.Second: nil, 10 * time.Minute: core.ErrUncertain} {
		withSlowClient(t, func(t *testing.T, c *cluster, store *distantStore, s *core.Scheduler) {
			store.lose.Store(true)
			defer time.AfterFunc(outage, func() { store.lose.Store(false) }).Stop()
			e, err := work.Enqueue(t.Context(), s, 1, core.Task{Retention: time.Minute})
			time.Sleep(11 * time.Minute)
			if !errors.Is(err, want) || e.Duplicate || len(c.ran("")) != 1 {
				t.Errorf("after %v: %+v, %v; ran %d times", outage, e, err, len(c.ran("")))
			}
		})
	}
}
