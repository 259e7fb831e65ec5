package core_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A promotedStore reports a new server name after a failover, and keeps its epoch.
type promotedStore struct {
	core.Store

	promoted atomic.Bool
}

func (s *promotedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if !s.promoted.Load() {
		return s.Store.Apply(ctx, ops)
	}
	ops = slices.Clone(ops)
	for i := range ops {
		switch ops[i].Server {
		case "replica":
			ops[i].Server = "memory"
		case "memory":
			ops[i].Server = "former primary" // rejected with ErrMoved
		}
	}
	a, err := s.Store.Apply(ctx, ops)
	a.Server = "replica"
	return a, err
}

// A pod resends a result that a failover has lost, so that the run is not repeated (R8).
func TestResultLostInAFailoverIsResent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		store := &promotedStore{Store: c.store.Connect()}
		c.startWith(store, core.Options{Name: "pod"}, func(context.Context, core.Run) error {
			time.Sleep(time.Second)
			return nil
		})
		c.put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(5 * time.Second)), Recover: core.RecoverRerun})
		time.Sleep(5500 * time.Millisecond)
		running := c.record("job")
		time.Sleep(time.Second)
		a, err := c.store.Apply(t.Context(), []core.Op{{Old: c.record("job"), New: running}})
		c.must(err)
		c.must(a.Results[0].Err)
		store.promoted.Store(true)
		time.Sleep(2 * time.Minute)
		if n := len(c.ran("job")); n != 1 {
			t.Errorf("the job ran %d times after a failover lost its result, want 1", n)
		}
	})
}
