package pod_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A pod receives a single response that indicates a rollback, followed by normal responses.
func TestSingleStaleEpochResponse(t *testing.T) {
	for refused, believed := range map[int64]bool{1: false, 1000: true} {
		t.Run(fmt.Sprint(refused), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				var left atomic.Int64 // number of batches to reject
				store := connect(c, faultstore.Rule{
					Methods: faultstore.Apply,
					If:      func(*faultstore.Call) bool { return left.Load() > 0 && left.Add(-1) >= 0 },
					Refuse:  fmt.Errorf("the store has gone back: %w", core.ErrEpoch),
				})
				s, err := core.New(store, &core.Options{OnEvent: c.Note})
				if err != nil {
					t.Fatal(err)
				}
				var runs atomic.Int64
				s.Handle("work", func(context.Context, core.Run) error { runs.Add(1); return nil })
				ctx, stop := context.WithCancel(t.Context())
				done := make(chan error, 1)
				go func() { done <- s.Run(ctx) }()
				c.Put(core.Job{ID: "a", Schedule: core.Every(time.Second), Handler: "work"})
				time.Sleep(20 * time.Second)
				left.Store(refused)
				before := runs.Load()
				time.Sleep(4 * time.Second)
				if got := runs.Load() - before; (got >= 3) == believed {
					t.Errorf("in 4 s after %d refusals the job ran %d times", refused, got)
				}
				left.Store(0)
				time.Sleep(20 * time.Second)
				stop()
				if err := <-done; err != nil {
					t.Error(err)
				}
				reported := slices.ContainsFunc(c.Events, func(e core.Event) bool {
					return e.Kind == core.EventStore && errors.Is(e.Err, core.ErrEpoch)
				})
				if reported != believed {
					t.Errorf("after %d refusals the store is said to have gone back: %t", refused, reported)
				}
			})
		})
	}
}

// The backup holds a group slot that its pod released before the restore.
func TestRestoredGroupSlotIsReleased(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		store := &restoreState{}
		store.records.Store(c.Store)
		for _, queue := range []string{"a", "b"} {
			c.StartWith(&restorableStore{c.Store.Connect(), store}, core.Options{Name: queue, Queues: []string{queue}}, func(context.Context, core.Run) error {
				time.Sleep(4 * time.Second)
				return nil
			})
			c.Put(core.Job{ID: "tick-" + queue, Schedule: core.Every(time.Second), Handler: "work", Queue: queue})
		}
		runInGroup := func(id, queue string) {
			job := core.Job{ID: id, Schedule: core.At(time.Now().Add(2 * time.Second)), Handler: "work", Queue: queue, Group: "db"}
			if err := c.Pods[0].Put(t.Context(), job); err != nil {
				t.Error(err)
			}
		}
		runInGroup("first", "a")
		time.Sleep(4 * time.Second)
		saved := backup(t, c.Store)
		time.Sleep(5 * time.Second)
		store.records.Store(saved)
		c.Store = saved
		runInGroup("second", "b")
		time.Sleep(time.Minute)
		for _, id := range []string{"first", "second"} {
			if n := len(c.Ran(id)); n != 1 {
				t.Errorf("job %s ran %d times, want 1", id, n)
			}
		}
		c.StopAll()
	})
}

// The adopting pod starts after the store was emptied, so the store never refuses that pod.
func TestNewPodAdoptsForBlockedPods(t *testing.T) {
	for name, delay := range map[string]time.Duration{"before the report": 0, "after the report": 30 * time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				c.StartWith(c.Store.Connect(), core.Options{Name: "old"}, nil)
				time.Sleep(5500 * time.Millisecond)
				c.Store.Empty()
				time.Sleep(delay)
				c.StartWith(c.Store.Connect(), core.Options{Name: "new", Queues: []string{"other"}, Adopt: true}, nil)
				time.Sleep(10 * time.Second)
				c.Put(core.Job{ID: "a", Schedule: core.At(time.Now().Add(time.Second)), Handler: "work"})
				time.Sleep(5 * time.Second)
				if n := len(c.Ran("a")); n != 1 {
					t.Errorf("the blocked pod ran the job %d times, want 1", n)
				}
				c.StopAll()
			})
		})
	}
}

func TestAutomaticAdoptionLogsItsRisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var log strings.Builder
		c.StartWith(c.Store.Connect(), core.Options{Adopt: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}, nil)
		time.Sleep(5 * time.Second)
		c.Store.Empty()
		time.Sleep(15 * time.Second)
		c.StopAll()
		if !strings.Contains(log.String(), "new idempotency keys") {
			t.Errorf("the log is %q", log.String())
		}
	})
}

// An adoption skips only the fire times that were overdue when the pods resumed.
func TestFireTimesAfterAnAdoptionRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		c.StartWith(c.Store.Connect(), core.Options{}, nil)
		c.Put(core.Job{ID: "tick", Schedule: core.Every(time.Second), Handler: "work"},
			core.Job{ID: "once", Schedule: core.At(time.Now().Add(time.Minute)), Handler: "work"},
			core.Job{ID: "rare", Schedule: core.Every(2 * time.Minute), Handler: "work"})
		time.Sleep(5 * time.Second)
		if _, err := c.Store.Adopt(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Minute)
		c.StopAll()
		for _, id := range []string{"once", "rare"} {
			if n := len(c.Ran(id)); n != 1 {
				t.Errorf("job %s ran %d times, want 1", id, n)
			}
		}
	})
}

// A restorableStore simulates a restore from backup by switching to the records and versions of
// another store. Sessions survive the restore. All writes are rejected until the store is adopted.
type restorableStore struct {
	core.Store
	*restoreState
}

// restoreState is the state shared by all clients of a restorableStore.
type restoreState struct {
	records atomic.Pointer[memory.Store]
	refuses atomic.Bool // the store was restored and has not been adopted yet
}

func (s *restorableStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.records.Load().Apply(ctx, ops)
	if s.refuses.Load() {
		return core.Applied{}, fmt.Errorf("the store has gone back: %w", core.ErrEpoch)
	}
	a.Epoch = fmt.Sprintf("%p", s.records.Load())
	return a, err
}

func (s *restorableStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	return s.records.Load().Get(ctx, q)
}

func (s *restorableStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	return s.records.Load().Due(ctx, q)
}

func (s *restorableStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	return s.records.Load().List(ctx, q)
}

// backup returns a copy of a store's records with lower version numbers.
func backup(t *testing.T, from *memory.Store) *memory.Store {
	t.Helper()
	to := memory.New()
	recs, err := from.List(t.Context(), core.ListQuery{Limit: 1000, Spec: true})
	if err != nil {
		t.Fatal(err)
	}
	for some := range slices.Chunk(recs, core.MaxBatch) {
		ops := make([]core.Op, len(some))
		for i := range some {
			ops[i] = core.Op{Old: core.Record{Key: some[i].Key}, New: some[i]}
			ops[i].New.Version = 0
		}
		a, err := to.Apply(t.Context(), ops)
		if err != nil {
			t.Fatal(err)
		}
		for i := range a.Results {
			if err := a.Results[i].Err; err != nil {
				t.Fatalf("%s: %v", some[i].Key, err)
			}
		}
	}
	return to
}

// The store is restored while its pods keep running. It then has entries older than the pods' last
// scan, lower record versions, and different definitions under known revisions. After the adoption
// the pods must pick up all of these promptly, even with high store latency.
func TestHeavy_PodsContinueAfterStoreRestore(t *testing.T) {
	for _, way := range []time.Duration{time.Millisecond, 20 * time.Millisecond} {
		t.Run(way.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const n = 100
				c := clustertest.New(t)
				store := &restoreState{}
				store.records.Store(c.Store)
				for i := range 3 {
					c.StartWith(clustertest.HighLatency(&restorableStore{c.Store.Connect(), store}, way), core.Options{Name: fmt.Sprint("pod-", i)}, nil)
				}
				c.Put(clustertest.Jobs(n, true)...)
				c.Put(core.Job{ID: "defined-again", Schedule: core.Every(time.Second), Handler: "work", Payload: core.JSON(1)})
				time.Sleep(20 * time.Second)
				saved := backup(t, c.Store)
				c.Put(core.Job{ID: "defined-again", Schedule: core.Every(time.Second), Handler: "work", Payload: core.JSON(2)})
				time.Sleep(5 * time.Second)
				store.refuses.Store(true)
				store.records.Store(saved)
				c.Store = saved
				time.Sleep(20 * time.Second)
				c.Put(core.Job{ID: "defined-again", Schedule: core.Every(time.Second), Handler: "work", Payload: core.JSON(3)})
				adopted := time.Now()
				store.refuses.Store(false)
				time.Sleep(20 * time.Second)
				c.StopAll()
				first := map[string]time.Duration{}
				for _, r := range c.Ran("") {
					if !r.At.Before(adopted) && first[r.Job] == 0 {
						first[r.Job] = r.At.Sub(adopted)
					}
					if r.Job == "defined-again" && r.At.After(adopted) && string(r.Payload.Bytes()) != "3" {
						t.Errorf("%s has the payload %s of before the rollback", r, r.Payload.Bytes())
					}
				}
				if len(first) != n+1 {
					t.Errorf("%d of %d jobs ran again", len(first), n+1)
				}
				for id, after := range first {
					if after > 5*time.Second {
						t.Errorf("%s ran %v after the store was adopted", id, after)
					}
				}
			})
		})
	}
}
