package pod_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/quota"
)

// A reportingStore reports that its space is low while it is full.
type reportingStore struct{ *quota.Store }

func (s reportingStore) Space(context.Context) (core.Space, error) {
	return core.Space{Used: 9 << 20, Limit: 10 << 20, Low: s.Full.Load()}, nil
}

// withQuota runs a test with two pods on a store that the test can fill. The job "slow" takes an
// hour, and all other runs end at once.
func withQuota(t *testing.T, test func(c *clustertest.Cluster, full *atomic.Bool)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var full atomic.Bool
		for _, name := range []string{"a", "b"} {
			store := reportingStore{quota.While(c.Store.Connect(), &full)}
			c.StartWith(store, core.Options{Name: name}, func(_ context.Context, run core.Run) error {
				if run.Job == "slow" {
					time.Sleep(time.Hour)
				}
				return nil
			})
		}
		time.Sleep(2 * time.Second)
		test(c, &full)
	})
}

// jobRecords returns the number of job records in the store, including tombstones.
func jobRecords(c *clustertest.Cluster) int {
	c.T.Helper()
	recs, err := c.Store.List(c.T.Context(), core.ListQuery{Prefix: "job/", Limit: core.MaxPage})
	c.Must(err)
	return len(recs)
}

func TestHeavy_DeleteInAFullStore(t *testing.T) {
	withQuota(t, func(c *clustertest.Cluster, full *atomic.Bool) {
		c.Put(
			core.Job{ID: "often", Handler: "work", Schedule: core.Every(time.Second)},
			core.Job{ID: "slow", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun},
		)
		time.Sleep(5500 * time.Millisecond)
		full.Store(true)
		time.Sleep(time.Minute)
		ctx := core.WithActor(c.T.Context(), "test")
		c.Must(c.Pods[0].Delete(ctx, "often"))
		if err := c.Pods[0].Delete(ctx, "slow"); !errors.Is(err, core.ErrFull) || !strings.Contains(err.Error(), "unfinished run") {
			c.T.Errorf("deleting a running job: %v", err)
		}
		if n := jobRecords(c); n != 1 {
			c.T.Errorf("the store has %d job records, want only the running job", n)
		}
		full.Store(false)
		time.Sleep(2 * time.Hour)
		if starts, counts := len(c.Ran("slow")), c.Job("slow").Counts; starts != 1 || counts.Succeeded != 1 {
			c.T.Errorf("the running job started %d times: %+v", starts, counts)
		}
	})
}

func TestTasksExpireInAFullStore(t *testing.T) {
	withQuota(t, func(c *clustertest.Cluster, full *atomic.Bool) {
		enqueue := func(task core.Task) {
			task.Handler = "work"
			_, err := c.Client().Enqueue(c.T.Context(), task)
			c.Must(err)
		}
		for range 30 {
			enqueue(core.Task{Retention: time.Minute})
		}
		enqueue(core.Task{Retention: time.Hour})
		enqueue(core.Task{Retention: time.Minute, At: time.Now().Add(30 * time.Second)})
		time.Sleep(5 * time.Second)
		full.Store(true)
		time.Sleep(5 * time.Minute)
		if n := jobRecords(c); n != 2 {
			c.T.Errorf("the store has %d job records, want the retained task and the waiting task", n)
		}
		full.Store(false)
		time.Sleep(time.Minute)
		if n := len(c.Ran("")); n != 32 {
			c.T.Errorf("%d tasks ran, want 32", n)
		}
	})
}

func TestPodsWarnOfLowSpace(t *testing.T) {
	withQuota(t, func(c *clustertest.Cluster, full *atomic.Bool) {
		time.Sleep(5 * time.Minute)
		if n := c.Count(core.EventSpace); n != 0 {
			c.T.Errorf("%d warnings with enough space", n)
		}
		full.Store(true)
		time.Sleep(15 * time.Minute)
		if n := c.Count(core.EventSpace); n != 4 {
			c.T.Errorf("%d warnings in 15 minutes, want two from each pod", n)
		}
		full.Store(false)
	})
}
