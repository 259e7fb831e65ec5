package core_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A laneFaultStore can drop change notifications, and fail the reads that include stripe 0.
type laneFaultStore struct {
	core.Store

	deaf, shardDown atomic.Bool
}

func inStripeZero(key string) bool {
	return strings.HasPrefix(key, "job/") && core.StripeOf(key, core.DefaultStripes) == 0
}

func (s *laneFaultStore) Watch(ctx context.Context, fn func(core.Change)) error {
	return s.Store.Watch(ctx, func(c core.Change) {
		if !s.deaf.Load() {
			fn(c)
		}
	})
}

func (s *laneFaultStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if s.shardDown.Load() && slices.ContainsFunc(q.Keys, inStripeZero) {
		return nil, errors.New("the shard is down")
	}
	return s.Store.Get(ctx, q)
}

func (s *laneFaultStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if s.shardDown.Load() && slices.Contains(q.Stripes, 0) {
		return nil, errors.New("the shard is down")
	}
	return s.Store.Due(ctx, q)
}

func TestTasksRunBesideAnUnavailableShard(t *testing.T) {
	for _, task := range []core.Task{{}, {Group: "g", GroupLimit: 5}} {
		withCluster(t, func(t *testing.T, c *cluster) {
			store := &laneFaultStore{Store: c.store.Connect()}
			c.startWith(store, core.Options{}, nil)
			time.Sleep(time.Second)
			store.shardDown.Store(true)
			for i := range 200 {
				task.ID = strconv.Itoa(i)
				c.enqueueSeries(1, task)
				time.Sleep(10 * time.Millisecond)
			}
			during := len(c.ran(""))
			store.shardDown.Store(false)
			time.Sleep(time.Second)
			if after := len(c.ran("")); during < 190 || during == 200 || after != 200 {
				t.Errorf("group %q: of 200 tasks, %d ran during the outage and %d in all", task.Group, during, after)
			}
		})
	}
}

func TestBurstWithoutNotificationsRunsAtFullSpeed(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		store := &laneFaultStore{Store: c.store.Connect()}
		store.deaf.Store(true)
		c.enqueueSeries(1, core.Task{})
		c.startWith(store, core.Options{}, nil)
		time.Sleep(100 * time.Millisecond)
		c.enqueueSeries(2000, core.Task{})
		time.Sleep(time.Second)
		if n := len(c.ran("")); n != 2001 {
			t.Errorf("%d of 2001 tasks ran", n)
		}
	})
}
