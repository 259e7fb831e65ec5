package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// withSlowClient runs a test with a pod, and with a client that has just used its slow store.
func withSlowClient(t *testing.T, test func(*testing.T, *clustertest.Cluster, *clustertest.DistantStore, *core.Scheduler)) {
	t.Helper()
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		store := &clustertest.DistantStore{Store: c.Store.Connect()}
		s, err := core.New(store, nil)
		c.Must(err)
		c.Must(s.Put(t.Context(), clustertest.Manual("template")))
		store.Calls.Store(0)
		test(t, c, store, s)
	})
}

func TestLoneEnqueueTakesOneRoundTrip(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *clustertest.DistantStore, s *core.Scheduler) {
		began := time.Now()
		e, err := clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{})
		if c.Must(err); time.Since(began) != 10*time.Millisecond || store.Calls.Load() != 1 || !hasRecord(c, e.Job) {
			t.Errorf("%d calls took %v", store.Calls.Load(), time.Since(began))
		}
	})
}

func TestConcurrentCallsShareBatches(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *clustertest.DistantStore, s *core.Scheduler) {
		const n = 1000
		store.Reject = "job/job-7"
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
		if len(c.Ran("")) != n-1 || store.Calls.Load() > 300 { // the rejected batch is resent one by one
			t.Errorf("%d jobs ran after %d store calls", len(c.Ran("")), store.Calls.Load())
		}
		c.CheckOnce()
	})
}

// A caller that gives up learns whether its task may run, and does not affect the other callers.
func TestCancelledCallersOfABatch(t *testing.T) {
	withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, _ *clustertest.DistantStore, s *core.Scheduler) {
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

// The client resends its write for half of the task's retention, and then looks for the task.
func TestEnqueueWithLostResponsesRunsOnce(t *testing.T) {
	for _, outage := range []time.Duration{5 * time.Second, 10 * time.Minute} {
		withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *clustertest.DistantStore, s *core.Scheduler) {
			store.Lose.Store(true)
			defer time.AfterFunc(outage, func() { store.Lose.Store(false) }).Stop()
			e, err := clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{Retention: time.Minute})
			time.Sleep(11 * time.Minute)
			if err != nil || e.Duplicate || len(c.Ran("")) != 1 {
				t.Errorf("after %v: %+v, %v; ran %d times", outage, e, err, len(c.Ran("")))
			}
		})
	}
}

// A stallAfterLossStore loses the response to the next write that changes a task. It delays the
// response to one call that concerns the task by ten minutes.
type stallAfterLossStore struct {
	core.Store

	stallAt int // number of the delayed call, where the lost write is call 0
	calls   int // number of calls since the lost write began
}

// count counts a call, and stalls if its turn has come.
func (s *stallAfterLossStore) count() {
	if s.calls == s.stallAt {
		<-time.After(10 * time.Minute)
	}
	s.calls++
}

func (s *stallAfterLossStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	switch {
	case err != nil || len(ops) == 0 || !strings.HasPrefix(ops[0].Old.Key, "job/"):
	case s.calls > 0:
		s.count()
	case applied.Results[0].Err == nil:
		applied.Results[0] = core.Result{Err: core.ErrUncertain}
		s.count()
	}
	return applied, err
}

func (s *stallAfterLossStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if s.calls > 0 && strings.HasPrefix(q.Keys[0], "job/") {
		s.count()
	}
	return s.Store.Get(context.WithoutCancel(ctx), q)
}

// A task runs and expires while its client, whose response was lost, is stalled.
func TestExpiredTaskIsNotCreatedAgain(t *testing.T) {
	tasks := map[string]core.Task{
		"without an ID": {Retention: time.Minute},
		"with an ID":    {Retention: time.Minute, ID: "a"},
		"replacement":   {Retention: time.Minute, ID: "a", Debounce: time.Second},
	}
	for name, task := range tasks {
		for stallAt, call := range []string{"write", "resend", "read"} {
			t.Run(name+", stalled "+call, func(t *testing.T) {
				clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
					if task.Debounce != 0 {
						_, err := clustertest.Work.Enqueue(t.Context(), c.Client(), 0, task)
						c.Must(err)
					}
					s, err := core.New(&stallAfterLossStore{Store: c.Store.Connect(), stallAt: stallAt}, nil)
					c.Must(err)

					_, err = clustertest.Work.Enqueue(t.Context(), s, 1, task)
					if !errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "check the job before you repeat") {
						t.Errorf("the client got %v", err)
					}
					if time.Sleep(time.Minute); len(c.Ran("")) != 1 {
						t.Errorf("the task ran %d times", len(c.Ran("")))
					}
				})
			})
		}
	}
}

// A debounced task runs and expires while its client is stalled, and another client enqueues the ID again.
func TestExpiredTaskDoesNotReplaceANewerTask(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{Retention: time.Minute, ID: "a", Debounce: time.Minute}
		s, err := core.New(&stallAfterLossStore{Store: c.Store.Connect(), stallAt: 1}, nil)
		c.Must(err)
		stalled := make(chan error)
		go func() {
			_, err := clustertest.Work.Enqueue(t.Context(), s, 1, task)
			stalled <- err
		}()
		time.Sleep(9*time.Minute + 30*time.Second)
		_, err = clustertest.Work.Enqueue(t.Context(), c.Client(), 2, task)
		c.Must(err)

		if err := <-stalled; !errors.Is(err, core.ErrUncertain) {
			t.Errorf("the stalled client got %v", err)
		}
		time.Sleep(5 * time.Minute)
		payloads := make([]int, len(c.Ran("")))
		for i, run := range c.Ran("") {
			c.Must(run.Payload.Decode(&payloads[i]))
		}
		if !slices.Equal(payloads, []int{1, 2}) {
			t.Errorf("the handler received %v", payloads)
		}
	})
}
