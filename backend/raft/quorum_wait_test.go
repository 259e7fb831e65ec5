package raft

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func schedulerOf(t *testing.T, store *Store) *core.Scheduler {
	t.Helper()
	s, err := core.New(store, nil)
	if err == nil {
		_, err = s.Enqueue(t.Context(), core.Task{Handler: "mail"})
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestEnqueueOutlastsAnElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.awaitVoters(c.mem[0], 3, 0)
		leader := c.leader()
		callers := []*core.Scheduler{schedulerOf(t, c.client()), schedulerOf(t, c.mem[(leader+1)%3])}
		c.kill(leader)
		var calls sync.WaitGroup
		for _, s := range callers {
			calls.Go(func() {
				if _, err := s.Enqueue(t.Context(), core.Task{Handler: "mail"}); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	})
}

// If the leader survives, it accepts the first writes, whose results then stay unknown.
func TestHeavy_CallsFailWithoutAQuorum(t *testing.T) {
	t.Parallel()
	for name, offset := range map[string]int{"the leader survives": 0, "a follower survives": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3)
				c.awaitVoters(c.mem[0], 3, 0)
				survivor := (c.leader() + offset) % 3
				callers := []*core.Scheduler{schedulerOf(t, c.client()), schedulerOf(t, c.mem[survivor])}
				c.kill((survivor + 1) % 3)
				c.kill((survivor + 2) % 3)

				var calls sync.WaitGroup
				for _, s := range callers {
					calls.Go(func() { expectNoQuorum(t, s) })
				}
				calls.Wait()

				c.restart((survivor + 1) % 3)
				time.Sleep(time.Second)
				for _, s := range callers {
					if _, err := s.Enqueue(t.Context(), core.Task{Handler: "mail"}); err != nil {
						t.Errorf("after the restart: %v", err)
					}
				}
			})
		})
	}
}

func expectNoQuorum(t *testing.T, s *core.Scheduler) {
	t.Helper()
	expect := func(name string, call func(context.Context) error) {
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if err := call(ctx); !errors.Is(err, core.ErrNoQuorum) || ctx.Err() != nil {
			t.Errorf("%s returned %.500v, and its context has the error %v", name, err, ctx.Err())
		}
	}
	task := core.Task{Handler: "mail"}
	var calls sync.WaitGroup
	for range 1000 { // several batches wait behind each other
		calls.Go(func() {
			expect("Enqueue", func(ctx context.Context) error {
				_, err := s.Enqueue(ctx, task)
				return err
			})
		})
	}
	calls.Wait()
	expect("EnqueueAll", func(ctx context.Context) error {
		_, err := s.EnqueueAll(ctx, slices.Repeat([]core.Task{task}, 1000))
		return err
	})
	expect("Job", func(ctx context.Context) error {
		_, err := s.Job(ctx, "mail~1")
		return err
	})
	expect("CancelTask", func(ctx context.Context) error { return s.CancelTask(ctx, "mail~1") })
	expect("Put", func(ctx context.Context) error { return s.Put(ctx, core.Job{ID: "report", Schedule: core.Manual()}) })
}
