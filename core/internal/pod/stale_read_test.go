package pod_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A staleReadStore can serve reads from a snapshot taken before any record existed.
type staleReadStore struct {
	core.Store

	blind atomic.Bool
	reads atomic.Int32
}

func (s *staleReadStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if !s.blind.Load() {
		return s.Store.Get(ctx, q)
	}
	s.reads.Add(1)
	out := make([]core.Record, len(q.Keys))
	for i, key := range q.Keys {
		out[i] = core.Record{Key: key}
	}
	return out, nil
}

// A stale read does not show the claim of an attempt that saves a checkpoint. The attempt must not
// be fenced.
func TestStaleReadDoesNotFenceCheckpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		store := &staleReadStore{Store: c.Store.Connect()}
		c.StartWith(store, core.Options{Name: "p1"}, func(ctx context.Context, run core.Run) error {
			store.blind.Store(true)
			time.AfterFunc(900*time.Millisecond, func() { store.blind.Store(false) })
			return run.SaveCheckpoint(ctx, core.Bytes([]byte("saved")))
		})
		c.Put(core.Job{ID: "j", Handler: "work", Schedule: core.Manual()})
		for range 2 {
			if _, err := c.Client().RunNow(t.Context(), "j"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		c.StopAll()
		if got := c.Job("j").Counts; got.Succeeded != 2 {
			t.Fatalf("a checkpoint was refused: %+v", got)
		}
		if got := string(c.Runs[1].Checkpoint.Bytes()); got != "saved" {
			t.Errorf("the second run received the checkpoint %q", got)
		}
	})
}

// A stale read does not find a running job's record. The run must continue, and its outcome must be
// stored.
func TestStaleReadDoesNotStopRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		store := &staleReadStore{Store: c.Store.Connect()}
		c.StartWith(store, core.Options{Name: "p1"}, func(ctx context.Context, _ core.Run) error {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(2 * time.Second):
				return nil
			}
		})
		time.Sleep(time.Second)
		job := core.Job{ID: "j", Handler: "work", Schedule: core.Manual()}
		c.Put(job)
		if _, err := c.Client().RunNow(t.Context(), "j"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond)
		store.blind.Store(true)
		job.Labels = map[string]string{"edit": "announced, and so read"}
		c.Put(job)
		time.Sleep(500 * time.Millisecond)
		store.blind.Store(false)
		time.Sleep(5 * time.Second)
		c.StopAll()
		if store.reads.Load() == 0 {
			t.Error("nothing was read meanwhile")
		}
		if got := c.Job("j").Counts; got.Succeeded != 1 || got.Pending != 0 {
			t.Errorf("the run did not go on: %+v", got)
		}
	})
}
