package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// expectCompact checks how many records of jobs have a part that is not JSON.
func expectCompact(c *clustertest.Cluster, want int) {
	c.T.Helper()
	recs, err := storeio.ListAll(c.T.Context(), c.Store, core.ListQuery{Prefix: "job/", Spec: true})
	c.Must(err)
	got := 0
	for _, rec := range recs {
		if !json.Valid(rec.Spec) || !json.Valid(rec.State) {
			got++
		}
	}
	if got != want {
		c.T.Errorf("%d of %d records are compact, want %d", got, len(recs), want)
	}
}

// clientWithHook returns a client that calls before ahead of each batch that writes a definition.
func clientWithHook(c *clustertest.Cluster, before func() error) *core.Scheduler {
	s, err := core.New(faultstore.Wrap(c.Store.Connect(), faultstore.Rule{
		Methods: faultstore.Apply,
		If:      func(call *faultstore.Call) bool { return faultstore.HasOps(call) && len(call.Ops[0].New.Spec) > 0 },
		Before:  func(call *faultstore.Call) { call.Err = before() },
	}), nil)
	c.Must(err)
	return s
}

func TestUndoUpgradeWhileTasksRun(t *testing.T) {
	work := func(context.Context, core.Run) error { bubble.Sleep(4 * time.Second); return nil }
	clustertest.WithPods(t, 2, work, func(t *testing.T, c *clustertest.Cluster) {
		const tasks = 100
		client := c.Client()
		var producer sync.WaitGroup
		producer.Go(func() {
			for i := range tasks {
				if _, err := client.Enqueue(t.Context(), core.Task{Handler: "work", Discard: i%2 == 0}); err != nil {
					t.Error(err)
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
		time.Sleep(4950 * time.Millisecond)
		expectCompact(c, tasks/2)
		c.Must(c.Client().UndoUpgrade(t.Context()))
		expectCompact(c, 0)
		producer.Wait()
		time.Sleep(30 * time.Second)
		expectCompact(c, 0)
		c.CheckOnce()
		if n := len(c.Ran("")); n != tasks {
			t.Errorf("%d of %d tasks ran", n, tasks)
		}
	})
}

func TestEnqueueStalledDuringUndo(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		stalled := clientWithHook(c, sync.OnceValue(func() error { return c.Client().UndoUpgrade(t.Context()) }))
		_, err := stalled.Enqueue(t.Context(), core.Task{Handler: "work"})
		c.Must(err)
		expectCompact(c, 0)
	})
}

func TestRetryConvertsTheTaskOfACrashedClient(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		task, writes := core.Task{Handler: "work", ID: "late"}, 0
		crashing := clientWithHook(c, func() error {
			if writes++; writes > 1 {
				return core.ErrClosed
			}
			return c.Client().UndoUpgrade(t.Context())
		})
		if _, err := crashing.Enqueue(t.Context(), task); !errors.Is(err, core.ErrUncertain) {
			t.Fatalf("got %v, want an uncertain result", err)
		}
		expectCompact(c, 1)

		if got, err := c.Client().Enqueue(t.Context(), task); err != nil || !got.Duplicate {
			t.Errorf("the retry returned %+v, %v", got, err)
		}
		expectCompact(c, 0)
	})
}

func TestInterruptedUndo(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		ctx, client := t.Context(), c.Client()
		for i := range storeio.BatchRecords + 7 {
			_, err := client.Enqueue(ctx, core.Task{Handler: "work", ID: fmt.Sprint(i)})
			c.Must(err)
		}
		c.Must(client.CancelTask(ctx, "work~0"))
		batches := 0
		err := clientWithHook(c, func() error {
			if batches++; batches > 1 {
				return core.ErrClosed
			}
			return nil
		}).UndoUpgrade(ctx)
		if u, _ := client.Upgrade(ctx); err == nil || u.Level != 2 || !u.Incomplete {
			t.Errorf("after the interruption: %+v, %v", u, err)
		}
		expectCompact(c, 7)

		c.Must(client.UndoUpgrade(ctx))
		if u, _ := client.Upgrade(ctx); u.Level != 1 || u.Incomplete {
			t.Errorf("after the second call: %+v", u)
		}
		expectCompact(c, 0)
	})
}

// A limitedStore reports the size of its jobs as its used space.
type limitedStore struct {
	core.Store

	limit func() int64
	cost  core.SpaceCost
}

func (s limitedStore) Space(ctx context.Context) (core.Space, error) {
	recs, err := storeio.ListAll(ctx, s.Store, core.ListQuery{Prefix: "job/", Spec: true})
	space := core.Space{Limit: s.limit(), Cost: s.cost}
	for _, rec := range recs {
		space.Used += int64(len(rec.Spec) + len(rec.State))
	}
	return space, err
}

func TestUndoChecksTheRoom(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		const tasks = core.MaxBatch + 10
		ctx := t.Context()
		for i := range tasks {
			_, err := c.Client().Enqueue(ctx, core.Task{Handler: "work", ID: fmt.Sprint(i)})
			c.Must(err)
		}
		recs, err := storeio.ListAll(ctx, c.Store, core.ListQuery{Prefix: "job/", Spec: true})
		c.Must(err)
		var expanded int64
		for _, rec := range recs {
			rec = step.Expand(rec)
			expanded += int64(len(rec.Spec) + len(rec.State))
		}
		// undo gives the store each of the limits in turn, and then keeps the last.
		undo := func(cost core.SpaceCost, limits ...int64) error {
			calls := 0
			next := func() int64 {
				calls++
				return limits[min(calls, len(limits))-1]
			}
			s, err := core.New(limitedStore{c.Store.Connect(), next, cost}, nil)
			c.Must(err)
			return s.UndoUpgrade(ctx)
		}
		exact, versioned := core.SpaceCost{Entry: 1}, core.SpaceCost{KeepsVersions: true}

		for name, err := range map[string]error{"a byte too few": undo(exact, expanded-1), "no room for the old versions": undo(versioned, expanded)} {
			if u, _ := c.Client().Upgrade(ctx); !errors.Is(err, core.ErrFull) || u.Level != 2 || u.Incomplete {
				t.Errorf("with %s: %+v, %v", name, u, err)
			}
		}
		expectCompact(c, tasks)

		if err := undo(exact, expanded, expanded-1); !errors.Is(err, core.ErrFull) {
			t.Errorf("when other data takes the room after the check: %v", err)
		}
		expectCompact(c, 10)
		c.Must(undo(exact, expanded))
		expectCompact(c, 0)
	})
}

func TestFinishDuringUndo(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		ctx, client := t.Context(), c.Client()
		_, err := client.Enqueue(ctx, core.Task{Handler: "work"})
		c.Must(err)
		err = clientWithHook(c, func() error { return client.FinishUpgrade(ctx) }).UndoUpgrade(ctx)
		if u, _ := client.Upgrade(ctx); !errors.Is(err, core.ErrConflict) || u.Level != 2 || u.Incomplete {
			t.Errorf("got %+v, %v", u, err)
		}
	})
}
