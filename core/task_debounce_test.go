package core_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// enqueueDebounced enqueues the task "doc" with a delay of one second.
func enqueueDebounced(c *clustertest.Cluster, payload int, task core.Task) core.Enqueued {
	c.T.Helper()
	task.ID = "doc"
	task.Debounce = time.Second
	got, err := clustertest.Work.Enqueue(c.T.Context(), c.Client(), payload, task)
	c.Must(err)
	return got
}

// expectPayloads checks the payloads with which a job's handler has started.
func expectPayloads(c *clustertest.Cluster, id string, want ...string) {
	c.T.Helper()
	var got []string
	for _, run := range c.Ran(id) {
		got = append(got, string(run.Payload.Bytes()))
	}
	if !slices.Equal(got, want) {
		c.T.Errorf("%s ran with the payloads %q, want %q", id, got, want)
	}
}

func TestDebounceRunsTheLatestPayloadOnce(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 50 {
			if got := enqueueDebounced(c, i, core.Task{}); got.Duplicate || got.Replaced != (i > 0) {
				t.Fatalf("request %d: %+v", i, got)
			}
			time.Sleep(100 * time.Millisecond)
		}
		expectPayloads(c, "work~doc")
		time.Sleep(time.Second)
		expectPayloads(c, "work~doc", "49")
	})
}

func TestDebounceStopsPostponingAtTheMaximumDelay(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 2, nil, func(_ *testing.T, c *clustertest.Cluster) {
		for i := range 10 {
			enqueueDebounced(c, i, core.Task{MaxDelay: 3 * time.Second})
			time.Sleep(700 * time.Millisecond)
		}
		expectPayloads(c, "work~doc", "4", "9")
	})
}

func TestDebounceRunsOnceMoreAfterAnyStart(t *testing.T) {
	t.Parallel()
	slow := func(ctx context.Context, _ core.Run) error {
		ctxtime.Sleep(ctx, 8*time.Second)
		return ctx.Err()
	}
	failsFirst := func(_ context.Context, run core.Run) error {
		if string(run.Payload.Bytes()) == "0" {
			return errors.New("failed")
		}
		return nil
	}
	cases := map[string]struct {
		work core.Handler
		task core.Task
	}{
		"running":            {slow, core.Task{}},
		"running in a group": {slow, core.Task{Group: "g", GroupLimit: 5}},
		"finished":           {nil, core.Task{}},
		"discarded":          {nil, core.Task{Discard: true}},
		"retrying":           {failsFirst, core.Task{}},
		"failed":             {failsFirst, core.Task{AtMostOnce: true}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithPods(t, 2, tc.work, func(t *testing.T, c *clustertest.Cluster) {
				enqueueDebounced(c, 0, tc.task)
				time.Sleep(2 * time.Second)
				if enqueueDebounced(c, 1, tc.task).Replaced || !enqueueDebounced(c, 2, tc.task).Replaced {
					t.Error("only the second request should replace a waiting one")
				}
				outcome, err := c.Client().WaitTask(t.Context(), "work~doc")
				c.Must(err)
				expectPayloads(c, "work~doc", "0", "2")
				if outcome.Kind != core.Succeeded || !outcome.Fire.Equal(c.Ran("work~doc")[1].Fire) {
					t.Errorf("the wait ended with %+v", outcome)
				}
				if runs := c.Ran("work~doc"); strings.HasPrefix(name, "running") && runs[1].At.Sub(runs[0].At) < 8*time.Second {
					t.Error("the two runs overlapped")
				}
			})
		})
	}
}

func TestDebouncedTaskKeepsItsPlaceInABacklog(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		c.EnqueueSlow(5, time.Second, core.Task{})
		c.Start(core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		enqueueDebounced(c, 0, core.Task{})
		time.Sleep(1500 * time.Millisecond)
		c.EnqueueSlow(30, time.Second, core.Task{})
		for i := 1; i <= 3; i++ {
			enqueueDebounced(c, i, core.Task{})
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Second)
		expectPayloads(c, "work~doc", "3")
	})
}

// delayedStore adds a round trip to the calls that a claim needs.
func delayedStore(store core.Store) core.Store {
	travel := func(call *faultstore.Call) { ctxtime.Sleep(call.Ctx, 4*time.Millisecond) }
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Apply | faultstore.Get, Before: travel})
}

// The clients are faster than the pod, so they would win every compare-and-set.
func TestHeavy_ConstantRequestsDoNotStarveADebouncedTask(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.StartWith(delayedStore(c.Store.Connect()), core.Options{}, nil)
		time.Sleep(time.Second)
		client := c.Client()
		task := core.Task{ID: "doc", Debounce: 100 * time.Millisecond, MaxDelay: 200 * time.Millisecond}
		var other core.Enqueued
		for i, end := 0, time.Now().Add(5*time.Second); time.Now().Before(end); i++ {
			_, err := clustertest.Work.Enqueue(t.Context(), client, i, task)
			c.Must(err)
			if i == 500 {
				other = c.Enqueue(core.Task{})
			}
			time.Sleep(3 * time.Millisecond)
		}
		if n := len(c.Ran("work~doc")); n < 5 {
			t.Errorf("the task ran %d times in five seconds", n)
		}
		if runs := c.Ran(other.Job); len(runs) != 1 || runs[0].At.Sub(other.Fire) > 100*time.Millisecond {
			t.Errorf("another task of the lane was delayed: %v", runs)
		}
	})
}

func TestInvalidDebounceOrDeadline(t *testing.T) {
	t.Parallel()
	now := time.Now()
	cases := []struct {
		field string
		task  core.Task
	}{
		{"debounce", core.Task{Debounce: time.Second}},
		{"debounce", core.Task{ID: "a", Debounce: -time.Second}},
		{"debounce", core.Task{ID: "a", Debounce: time.Second, Group: "g", Ordered: true}},
		{"max_delay", core.Task{ID: "a", MaxDelay: time.Second}},
		{"max_delay", core.Task{ID: "a", Debounce: time.Minute, MaxDelay: time.Second}},
		{"at", core.Task{At: now, Deadline: now}},
		{"deadline", core.Task{Deadline: now.AddDate(500, 0, 0)}},
	}
	client := clustertest.New(t).Client()
	for _, tc := range cases {
		_, err := clustertest.Work.Enqueue(t.Context(), client, 1, tc.task)
		if invalid, ok := errors.AsType[*core.FieldError](err); !ok || invalid.Field != tc.field || invalid.Remedy == "" {
			t.Errorf("%+v: got %v, want an error for %s", tc.task, err, tc.field)
		}
	}
}

func TestDebounceAfterAManualRetry(t *testing.T) {
	t.Parallel()
	failsOnce := func(ctx context.Context, run core.Run) error {
		if string(run.Payload.Bytes()) != "0" && !run.Checkpoint.IsZero() {
			t.Errorf("payload %s got an earlier payload's checkpoint", run.Payload.Bytes())
		}
		if string(run.Payload.Bytes()) == "0" && run.Cause != core.CauseManual {
			return errors.Join(run.SaveCheckpoint(ctx, core.JSON(1)), core.Permanent(errors.New("failed")))
		}
		return nil
	}
	for _, pause := range []time.Duration{0, time.Second} { // the retry is still waiting, or has succeeded
		clustertest.WithPods(t, 1, failsOnce, func(t *testing.T, c *clustertest.Cluster) {
			enqueueDebounced(c, 0, core.Task{})
			time.Sleep(2 * time.Second)
			if pause == 0 {
				c.StopAll()
			}
			_, err := c.Client().RetryTask(t.Context(), "work~doc")
			c.Must(err)
			time.Sleep(pause)
			enqueueDebounced(c, 1, core.Task{})
			c.Start(core.Options{}, failsOnce)
			_, err = c.Client().WaitTask(t.Context(), "work~doc")
			c.Must(err)
			if runs := c.Ran("work~doc"); string(runs[len(runs)-1].Payload.Bytes()) != "1" {
				t.Error("the wait ended before the latest payload had run")
			}
		})
	}
}

func TestDebounceDoesNotPostponeATaskPastItsDeadline(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, nil, func(_ *testing.T, c *clustertest.Cluster) {
		task := core.Task{Deadline: time.Now().Add(1500 * time.Millisecond)}
		enqueueDebounced(c, 0, task)
		time.Sleep(800 * time.Millisecond)
		enqueueDebounced(c, 1, task)
		time.Sleep(2 * time.Second)
		expectPayloads(c, "work~doc", "1")
	})
}

func TestExportKeepsTheRunThatFollowsARunningAttempt(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, actsAsLabelled, func(t *testing.T, c *clustertest.Cluster) {
		enqueueDebounced(c, 0, core.Task{})
		time.Sleep(2 * time.Second)
		next := enqueueDebounced(c, 1, core.Task{})
		if got := c.Job(next.Job).Progress; !got.Due.Equal(next.Fire) {
			t.Errorf("got %+v, want %v to be due", got, next.Fire)
		}
	})
}

// The store needs far longer for a read and a write than the time between two calls.
func TestDebouncedCallsForOneIDShareTheirWrites(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		client, err := core.New(delayedStore(c.Store.Connect()), nil)
		c.Must(err)
		const calls = 2000
		var callers sync.WaitGroup
		var notReplaced atomic.Int32
		for i := range calls {
			callers.Go(func() {
				timeout, task := time.Second, core.Task{ID: "doc", Debounce: time.Second}
				if i%3 == 0 { // the calls that wait behind this one must not share its error
					timeout = time.Millisecond
				}
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				switch got, err := clustertest.Work.Enqueue(ctx, client, i, task); {
				case err != nil && timeout == time.Second:
					t.Errorf("call %d: %v", i, err)
				case err == nil && !got.Replaced:
					notReplaced.Add(1)
				}
			})
			time.Sleep(500 * time.Microsecond)
		}
		callers.Wait()
		time.Sleep(2 * time.Second)
		expectPayloads(c, "work~doc", strconv.Itoa(calls-1))
		if n := notReplaced.Load(); n != 1 {
			t.Errorf("%d calls did not report a replacement, want one for the one run", n)
		}
	})
}

// roundTripStore adds a round trip of the given length to the calls that a task needs.
func roundTripStore(store core.Store, roundTrip time.Duration) core.Store {
	travel := func(call *faultstore.Call) { ctxtime.Sleep(call.Ctx, roundTrip/2) }
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Apply | faultstore.Get | faultstore.Due, Before: travel, After: travel})
}

func TestHeavy_ConstantRequestsDoNotBlockAGroupAtAnyLatency(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{5 * time.Millisecond, 50 * time.Millisecond, 200 * time.Millisecond} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			t.Parallel()
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) { debounceConstantly(t, c, roundTrip) })
		})
	}
}

func debounceConstantly(t *testing.T, c *clustertest.Cluster, roundTrip time.Duration) {
	t.Helper()
	c.StartWith(roundTripStore(c.Store.Connect(), roundTrip), core.Options{}, nil)
	ctxtime.Sleep(t.Context(), 5*time.Second)
	task := core.Task{Handler: "work", ID: "doc", Group: "g", Debounce: 500 * time.Millisecond, MaxDelay: time.Second}
	const wantRuns = 20
	cycle := task.MaxDelay + 25*roundTrip
	end := time.Now().Add(wantRuns * cycle)
	var callers sync.WaitGroup
	for range 4 {
		client := clientOf(c, roundTripStore(c.Store.Connect(), roundTrip))
		callers.Go(func() {
			calls := 0
			for ; time.Now().Before(end); calls++ {
				if _, err := client.Enqueue(t.Context(), task); err != nil {
					t.Error(err)
				}
			}
			if calls < wantRuns/2 {
				t.Errorf("a client completed only %d calls", calls)
			}
		})
		ctxtime.Sleep(t.Context(), roundTrip*3/4)
	}
	ctxtime.Sleep(t.Context(), 3*cycle)
	other := c.Enqueue(core.Task{Group: "g"})
	ctxtime.Sleep(t.Context(), 2*cycle)
	if len(c.Ran(other.Job)) != 1 {
		t.Errorf("another task of the group has not run")
	}
	callers.Wait()
	if runs := len(c.Ran("work~doc")); runs < wantRuns {
		t.Errorf("the task ran %d times, want at least %d", runs, wantRuns)
	}
}
