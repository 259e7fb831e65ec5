package pod_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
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
		c := clustertest.New(t)
		defer c.StopAll()
		store := &promotedStore{Store: c.Store.Connect()}
		c.StartWith(store, core.Options{Name: "pod"}, func(context.Context, core.Run) error {
			time.Sleep(time.Second)
			return nil
		})
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(5 * time.Second)), Recover: core.RecoverRerun})
		time.Sleep(5500 * time.Millisecond)
		running := c.Record("job")
		time.Sleep(time.Second)
		a, err := c.Store.Apply(t.Context(), []core.Op{{Old: c.Record("job"), New: running}})
		c.Must(err)
		c.Must(a.Results[0].Err)
		store.promoted.Store(true)
		time.Sleep(2 * time.Minute)
		if n := len(c.Ran("job")); n != 1 {
			t.Errorf("the job ran %d times after a failover lost its result, want 1", n)
		}
	})
}

// A pod without jobs writes nothing but the records of groups and locks, whose rejection is then the
// only sign of a failover.
func TestGroupsResumeAfterAFailoverOfAnIdlePod(t *testing.T) {
	tests := map[string]struct {
		task   core.Task
		delay  time.Duration
		errors int32
	}{
		"rate limit":    {task: core.Task{GroupRate: core.Rate{Starts: 1, Per: 4 * time.Second}}},
		"start time":    {delay: 4 * time.Second},
		"ordered retry": {task: core.Task{Ordered: true, Retry: core.Retry{Delay: 4 * time.Second}}, errors: 1},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				var attempts atomic.Int32
				store := &promotedStore{Store: c.Store.Connect()}
				c.StartWith(store, core.Options{}, func(context.Context, core.Run) error {
					if attempts.Add(1) <= test.errors {
						return errors.New("the receiver is down")
					}
					return nil
				})
				task := test.task
				task.Group = "g"
				task.At = time.Now().Add(test.delay)
				c.EnqueueSeries(2, task)
				time.Sleep(2 * time.Second)
				store.promoted.Store(true)
				time.Sleep(10 * time.Second)
				if got, want := attempts.Load(), 2+test.errors; got != want {
					t.Errorf("%d attempts started, want %d", got, want)
				}
			})
		})
	}
}

func TestLockAfterAFailoverOfAnIdlePod(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		store := &promotedStore{Store: c.Store.Connect()}
		p := c.StartWith(store, core.Options{}, nil)
		time.Sleep(2 * time.Second)
		store.promoted.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := p.TryLock(ctx, "report"); err != nil {
			t.Errorf("the pod cannot take a free lock: %v", err)
		}
	})
}
