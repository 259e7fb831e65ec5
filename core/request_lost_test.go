package core_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// The client resends its write for half of the task's retention, and then looks for the task.
func TestEnqueueWithLostResponsesRunsOnce(t *testing.T) {
	for _, outage := range []time.Duration{5 * time.Second, 10 * time.Minute} {
		withSlowClient(t, func(t *testing.T, c *clustertest.Cluster, store *slowClientFaults, s *core.Scheduler) {
			store.lose.Store(true)
			defer time.AfterFunc(outage, func() { store.lose.Store(false) }).Stop()
			e, err := clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{Retention: time.Minute})
			time.Sleep(11 * time.Minute)
			if err != nil || e.Duplicate || len(c.Ran("")) != 1 {
				t.Errorf("after %v: %+v, %v; ran %d times", outage, e, err, len(c.Ran("")))
			}
		})
	}
}

func isJobKey(key string) bool { return strings.HasPrefix(key, "job/") }

// A stallAfterLossStore loses the response to the next write that changes a task. It delays the
// response to that write, or to one later call, by ten minutes.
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
	case err != nil || len(ops) == 0 || !isJobKey(ops[0].Old.Key):
	case s.calls > 0:
		s.count()
	case applied.Results[0].Err == nil:
		applied.Results[0] = core.Result{Err: core.ErrUncertain}
		s.count()
	}
	return applied, err
}

func (s *stallAfterLossStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if s.calls > 0 && isJobKey(q.Keys[0]) {
		s.count()
	}
	return s.Store.Get(context.WithoutCancel(ctx), q)
}

// A task runs and expires while its client, whose response was lost, is stalled.
func TestHeavy_ExpiredTaskIsNotCreatedAgain(t *testing.T) {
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
					if !errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "check whether the job has run") {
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

// A stalled debounced call must not replace the payload of a task that was enqueued after its own.
func TestStalledCallDoesNotReplaceANewerTask(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{ID: "a", Retention: time.Minute, Debounce: time.Minute}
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

		time.Sleep(2 * time.Minute)
		var payloads []int
		for _, run := range c.Ran("") {
			var payload int
			c.Must(run.Payload.Decode(&payload))
			payloads = append(payloads, payload)
		}
		if !slices.Equal(payloads, []int{1, 2}) {
			t.Errorf("the runs had the payloads %v", payloads)
		}
	})
}

// loseFirstResponse returns a store that loses the response to its first write of a job. It calls
// meanwhile before the client learns of the loss.
func loseFirstResponse(store core.Store, meanwhile func()) core.Store {
	var once sync.Once
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Apply, If: faultstore.HasOps, After: func(call *faultstore.Call) {
		if call.Err == nil && isJobKey(call.Keys[0]) {
			once.Do(func() {
				call.Results = slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(call.Ops))
				meanwhile()
			})
		}
	}})
}

// stallFirstRead delays the first read of a key for which isSlow returns true, and sets stalled.
func stallFirstRead(store core.Store, isSlow func(key string) bool, delay time.Duration, stalled *atomic.Bool) core.Store {
	isFirst := func(call *faultstore.Call) bool { return isSlow(call.Keys[0]) && !stalled.Swap(true) }
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Get, If: isFirst, Delay: delay})
}

// A client checks for a migration before it resends a task. If the task expires during that check, the
// client must not resend it.
func TestStalledMigrationCheckDoesNotRepeatATask(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		lost := false
		lossy := loseFirstResponse(c.Store.Connect(), func() {
			lost = true
			<-time.After(10 * time.Second) // the client's cached settings expire
		})
		isCheck := func(key string) bool { return lost && !isJobKey(key) }
		var stalled atomic.Bool
		s, err := core.New(stallFirstRead(lossy, isCheck, 10*time.Minute, &stalled), nil)
		c.Must(err)

		_, err = clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{Retention: time.Minute})
		time.Sleep(time.Minute)
		if !stalled.Load() || !errors.Is(err, core.ErrUncertain) || len(c.Ran("")) != 1 {
			t.Errorf("the task ran %d times; the check stalled: %v; the client got %v", len(c.Ran("")), stalled.Load(), err)
		}
	})
}

// A one-off job runs and expires while its client is stalled. Put must not report it as skipped.
func TestPutOfAnExpiredJobIsUncertain(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b"}} {
		clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
			s, err := core.New(&stallAfterLossStore{Store: c.Store.Connect()}, nil)
			c.Must(err)
			jobs := make([]core.Job, len(ids))
			for i, id := range ids {
				jobs[i] = core.Job{ID: id, Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Retention: time.Minute}
			}
			if err := s.Put(t.Context(), jobs...); !errors.Is(err, core.ErrUncertain) || len(c.Ran("")) != len(ids) {
				t.Errorf("%d runs of %v: %v", len(c.Ran("")), ids, err)
			}
		})
	}
}

// Compare-and-set makes the resend of a change safe, so the task's retention does not limit it.
func TestChangeIsResentBeyondTheRetention(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		task, err := clustertest.Work.Enqueue(t.Context(), c.Client(), 1, core.Task{At: time.Now().Add(time.Hour), Retention: time.Minute})
		c.Must(err)
		outageEnd := time.Now().Add(10 * time.Minute)
		inOutage := func(call *faultstore.Call) bool { return faultstore.HasOps(call) && time.Now().Before(outageEnd) }
		s, err := core.New(faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Apply, If: inOutage, LoseRequest: true}), nil)
		c.Must(err)

		_, err = s.RescheduleTask(t.Context(), task.Job, time.Time{})
		if time.Sleep(time.Minute); err != nil || len(c.Ran("")) != 1 {
			t.Errorf("the task ran %d times: %v", len(c.Ran("")), err)
		}
	})
}

// A resend that waits behind the client's other writes must be withdrawn before its task can expire, so
// that the task runs once.
func TestQueuedResendIsWithdrawn(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		var lose sync.Once
		s, err := core.New(faultstore.Wrap(c.Store.Connect(), faultstore.Rule{
			Methods: faultstore.Apply, If: faultstore.HasOps,
			Before: func(call *faultstore.Call) {
				if strings.HasPrefix(call.Keys[0], "job/work~slow") {
					time.Sleep(2 * time.Minute)
				}
			},
			After: func(call *faultstore.Call) {
				if call.Keys[0] == "job/work~a" {
					lose.Do(func() { call.Results[0] = core.Result{Err: core.ErrUncertain} })
				}
			},
		}), nil)
		c.Must(err)

		var wg sync.WaitGroup
		for _, id := range []string{"a", "slow-1", "slow-2"} { // a client has two batches in flight
			wg.Go(func() {
				if _, err := clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{ID: id, Retention: time.Minute}); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		wg.Wait()
		if time.Sleep(time.Minute); len(c.Ran("work~a")) != 1 {
			t.Errorf("the task ran %d times", len(c.Ran("work~a")))
		}
	})
}

// An erraticStore loses the responses to half of all writes, and delays some responses for a long time.
// It applies a write at once or not at all.
type erraticStore struct {
	core.Store

	mu     sync.Mutex
	random *rand.Rand
}

func (s *erraticStore) intN(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.IntN(n)
}

func (s *erraticStore) delayResponse() {
	delays := []time.Duration{0, 0, 0, 0, 0, 0, time.Second, 5 * time.Second, 20 * time.Second, 2 * time.Minute, 20 * time.Minute}
	<-time.After(delays[s.intN(len(delays))])
}

func (s *erraticStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	defer s.delayResponse()
	fate := s.intN(4)
	sent := ops
	if fate == 0 {
		sent = nil
	}
	applied, err := s.Store.Apply(ctx, sent)
	if err == nil && fate <= 1 {
		applied.Results = slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))
	}
	return applied, err
}

func (s *erraticStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	s.delayResponse()
	defer s.delayResponse()
	return s.Store.Get(context.WithoutCancel(ctx), q)
}

// randomTask returns one of a few tasks. Only debounced calls give one ID different retentions.
func randomTask(random *rand.Rand) core.Task {
	kind := random.IntN(8)
	task := core.Task{Discard: kind&1 != 0}
	if kind&2 != 0 {
		task.Retention = time.Minute
	}
	switch {
	case kind&4 != 0:
		task.ID = "debounced"
		task.Debounce = time.Second
	case random.IntN(2) == 0:
		task.ID = fmt.Sprint(kind)
	}
	return task
}

// allowedRuns returns how often a task may run, according to the result of its Enqueue.
func allowedRuns(task *core.Task, result core.Enqueued, err error) (least, most int) {
	switch {
	case errors.Is(err, core.ErrUncertain):
		return 0, 1
	case err != nil, result.Duplicate:
		return 0, 0
	case task.ID != "": // another call may delete or replace the task
		return 0, 1
	}
	return 1, 1
}

// Clients with erratic connections enqueue tasks, while another client deletes some of them. Each call
// has its own payload, whose runs must agree with the call's result.
func TestHeavy_LostResponsesNeverRepeatATask(t *testing.T) {
	const seeds, calls = 4, 200
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
				random := rand.New(rand.NewPCG(seed, 0))
				clients := make([]*core.Scheduler, 20)
				for i := range clients {
					var err error
					clients[i], err = core.New(&erraticStore{Store: c.Store.Connect(), random: rand.New(rand.NewPCG(seed, random.Uint64()))}, nil)
					c.Must(err)
				}

				var tasks [calls]core.Task
				var results [calls]core.Enqueued
				var errs [calls]error
				var wg sync.WaitGroup
				for i := range calls {
					tasks[i] = randomTask(random)
					client := clients[random.IntN(len(clients))]
					wg.Go(func() { results[i], errs[i] = clustertest.Work.Enqueue(t.Context(), client, i, tasks[i]) })
					time.Sleep(time.Duration(random.IntN(30)) * time.Second)
					if tasks[i].ID != "" && random.IntN(4) == 0 {
						_ = c.Client().Delete(t.Context(), clustertest.Work.TaskID(tasks[i].ID)) // the task may not exist
					}
				}
				wg.Wait()
				time.Sleep(time.Minute)

				var runs [calls]int
				for _, run := range c.Ran("") {
					var call int
					c.Must(run.Payload.Decode(&call))
					runs[call]++
				}
				for i := range calls {
					if least, most := allowedRuns(&tasks[i], results[i], errs[i]); runs[i] < least || runs[i] > most {
						t.Errorf("task %+v ran %d times after the result %+v, %v", tasks[i], runs[i], results[i], errs[i])
					}
				}
				if len(c.Ran("")) < calls/4 {
					t.Errorf("only %d tasks ran", len(c.Ran("")))
				}
			})
		})
	}
}

// A deletion whose response was lost must not delete a task that was enqueued afterwards with the same
// ID. Only the deletion of a recent task leaves a tombstone, which confirms the request.
func TestLostDeletionSparesANewerTask(t *testing.T) {
	deletions := map[string]func(*testing.T, *core.Scheduler) error{
		"Delete": func(t *testing.T, s *core.Scheduler) error { return s.Delete(t.Context(), "work~a") },
		"DeleteAll": func(t *testing.T, s *core.Scheduler) error {
			_, err := s.DeleteAll(t.Context(), "work~a", "work~b")
			return err
		},
	}
	for name, deleteTask := range deletions {
		for _, age := range []time.Duration{time.Minute, 10*time.Minute - time.Second, 11 * time.Minute} {
			t.Run(fmt.Sprint(name, " after ", age), func(t *testing.T) {
				clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
					enqueue := func(id string, delay time.Duration) {
						_, err := clustertest.Work.Enqueue(t.Context(), c.Client(), 1, core.Task{ID: id, At: time.Now().Add(delay)})
						c.Must(err)
					}
					enqueue("a", time.Hour)
					enqueue("b", time.Hour)
					time.Sleep(age)
					s, err := core.New(loseFirstResponse(c.Store.Connect(), func() {
						<-time.After(30 * time.Second)
						enqueue("a", time.Minute)
					}), nil)
					c.Must(err)

					err = deleteTask(t, s)
					mayBeUncertain := age > time.Minute && errors.Is(err, core.ErrUncertain)
					if time.Sleep(2 * time.Minute); err != nil && !mayBeUncertain || len(c.Ran("work~a")) != 1 {
						t.Errorf("the new task ran %d times; the client got %v", len(c.Ran("work~a")), err)
					}
				})
			})
		}
	}
}

// A client that stalls before its write stores an old revision, so a deletion leaves no tombstone. The
// client must not re-create the deleted job.
func TestStallBeforeALostWriteDoesNotReviveAJob(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		lossy := loseFirstResponse(c.Store.Connect(), func() { c.Must(c.Client().Delete(t.Context(), "a")) })
		s, err := core.New(stallFirstRead(lossy, isJobKey, 11*time.Minute, new(atomic.Bool)), nil)
		c.Must(err)

		err = s.Put(t.Context(), core.Job{ID: "a", Handler: "work", Schedule: core.Every(time.Hour)})
		if time.Sleep(time.Hour); !errors.Is(err, core.ErrUncertain) || len(c.Ran("")) != 0 {
			t.Errorf("the deleted job ran %d times; the client got %v", len(c.Ran("")), err)
		}
	})
}

// The monotonic clock stops while a machine is suspended, so the wall clock must also end the resends.
func TestSuspendedClientDoesNotResendATask(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		var suspended atomic.Int64
		dropAndSuspend := faultstore.Rule{Methods: faultstore.Apply, LoseRequest: true, If: func(call *faultstore.Call) bool {
			return faultstore.HasOps(call) && isJobKey(call.Keys[0]) && suspended.CompareAndSwap(0, int64(time.Hour))
		}}
		wallClock := func() time.Time { return time.Now().Add(time.Duration(suspended.Load())) }
		s, err := core.New(faultstore.Wrap(c.Store.Connect(), dropAndSuspend), &core.Options{Now: wallClock})
		c.Must(err)

		_, err = clustertest.Work.Enqueue(t.Context(), s, 1, core.Task{})
		if time.Sleep(time.Minute); !errors.Is(err, core.ErrUncertain) || len(c.Ran("")) != 0 {
			t.Errorf("the task ran %d times; the client got %v", len(c.Ran("")), err)
		}
	})
}
