package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// An endpoint fails until it is repaired, and then records the IDs of the tasks of each group.
type endpoint struct {
	repaired atomic.Bool

	mu        sync.Mutex
	delivered map[string][]string
}

func (e *endpoint) deliver(_ context.Context, run core.Run) error {
	if !e.repaired.Load() {
		return errors.New("connection refused")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	group, _, _ := strings.Cut(strings.TrimPrefix(run.Job, "work~"), "/")
	e.delivered[group] = append(e.delivered[group], run.Job)
	return nil
}

func (e *endpoint) expect(t *testing.T, group string, want []string) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if got := e.delivered[group]; !slices.Equal(got, want) {
		t.Errorf("%s received %v, want %v", group, got, want)
	}
}

// enqueueHooks enqueues ordered tasks, and returns their IDs. Neither the IDs nor the expiries are in order.
func enqueueHooks(c *clustertest.Cluster, group string, n int, retry core.Retry) (ids []string) {
	enqueueBatch(c, n, func(i int) core.Task {
		id := fmt.Sprint(group, "/", n-i)
		ids = append(ids, "work~"+id)
		return core.Task{ID: id, Group: group, Ordered: true, Retry: retry, Retention: time.Duration(30-i%3) * 24 * time.Hour}
	})
	return ids
}

func retryNow(filter core.TaskFilter) core.TaskChange {
	filter.State = core.TaskRetrying
	return core.TaskChange{Action: core.RetryTasks, TaskFilter: filter}
}

func TestBulkRetryDeliversAnOrderedBacklogAtOnce(t *testing.T) {
	t.Parallel()
	for _, filter := range []core.TaskFilter{{Queue: "default"}, {Handler: "work"}, {Group: "acme"}} {
		e := &endpoint{delivered: map[string][]string{}}
		clustertest.WithPods(t, 3, e.deliver, func(t *testing.T, c *clustertest.Cluster) {
			acme := enqueueHooks(c, "acme", 20, core.Retry{Delay: time.Hour})
			globex := enqueueHooks(c, "globex", 20, core.Retry{Delay: time.Hour})
			time.Sleep(time.Minute)
			e.repaired.Store(true)
			if n := changeAll(c, t.Context(), core.TaskChange{Action: core.RetryTasks, TaskFilter: filter}); n != 0 {
				t.Errorf("a retry without a state has changed %d tasks", n)
			}
			otherTeam := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleOperator, Prefixes: []string{"initech/"}}})
			if n := changeAll(c, otherTeam, retryNow(filter)); n != 0 {
				t.Errorf("another team has changed %d tasks", n)
			}

			changeAll(c, t.Context(), retryNow(filter))
			time.Sleep(time.Second)
			if filter.Group != "" {
				globex = nil
			}
			e.expect(t, "acme", acme)
			e.expect(t, "globex", globex)
		})
	}
}

// Between the calls, some tasks fail again, and others move from their job queue to their lane.
func TestHeavy_BulkRetryStartsEachWaitingRetryOnce(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, actsAsLabelled, func(t *testing.T, c *clustertest.Cluster) {
		const n = 1200
		retry := core.Retry{Delay: 12 * time.Minute, Cap: time.Hour, Jitter: 0.001}
		enqueueBatch(c, n, same(core.Task{Labels: map[string]string{"acts": "fails"}, Retry: retry}))
		time.Sleep(time.Minute)
		change := retryNow(core.TaskFilter{Queue: "default"})
		first, err := c.Client().ChangeTasks(t.Context(), change)
		c.Must(err)
		time.Sleep(10 * time.Minute)
		change.After = first.After
		rest := changeAll(c, t.Context(), change)
		time.Sleep(5 * time.Second)
		if runs := len(c.Ran("")); rest == 0 || first.Tasks+rest != n || runs != 2*n {
			t.Errorf("the calls retried %d and %d tasks, which ran %d times", first.Tasks, rest, runs)
		}
	})
}

func TestBulkRetryDoesNotReadOtherBacklogs(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, actsAsLabelled, func(t *testing.T, c *clustertest.Cluster) {
		const backlog = 3000
		enqueueBatch(c, backlog, same(core.Task{Handler: "campaign", Queue: "mail"}))
		c.Enqueue(core.Task{Group: "acme", Ordered: true, Labels: map[string]string{"acts": "fails"}, Retry: core.Retry{Delay: time.Hour}})
		expectQuick := func(filter core.TaskFilter) {
			time.Sleep(5 * time.Second)
			var count atomic.Int64
			store := faultstore.CountReads(c.Store.Connect(), &count)
			result, err := clientOf(c, store).ChangeTasks(t.Context(), retryNow(filter))
			c.Must(err)
			if reads := count.Load(); result.Tasks != 1 || result.After != "" || reads > backlog/2 {
				t.Errorf("%+v: got %+v after %d reads", filter, result, reads)
			}
		}
		expectQuick(core.TaskFilter{Queue: "default"})
		enqueueBatch(c, backlog, same(core.Task{Handler: "campaign", Queue: "mail", Group: "globex", GroupLimit: 5}))
		expectQuick(core.TaskFilter{Group: "acme"})
		expectQuick(core.TaskFilter{Handler: "work"})
	})
}

// A backwardStore applies the operations of a batch slowly and in reverse, as the contract allows.
type backwardStore struct{ core.Store }

func (s backwardStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	all, err := s.Store.Apply(ctx, nil)
	all.Results = make([]core.Result, len(ops))
	for i := len(ops) - 1; i >= 0 && err == nil; i-- {
		var one core.Applied
		one, err = s.Store.Apply(ctx, ops[i:i+1])
		copy(all.Results[i:], one.Results)
		ctxtime.Sleep(ctx, 10*time.Millisecond)
	}
	return all, err
}

func TestBulkRetryKeepsTheOrderOfFailedTasks(t *testing.T) {
	t.Parallel()
	e := &endpoint{delivered: map[string][]string{}}
	clustertest.WithPods(t, 2, e.deliver, func(t *testing.T, c *clustertest.Cluster) {
		acme := enqueueHooks(c, "acme", 300, core.Retry{Max: -1})
		globex := enqueueHooks(c, "globex", 10, core.Retry{Max: -1})
		time.Sleep(time.Minute)
		e.repaired.Store(true)

		client := clientOf(c, backwardStore{c.Store.Connect()})
		change := core.TaskChange{Action: core.RetryTasks, Handler: "work"}
		for calls := 0; calls == 0 || change.After != ""; calls++ {
			result, err := client.ChangeTasks(t.Context(), change)
			c.Must(err)
			change.After = result.After
		}
		time.Sleep(5 * time.Second)
		e.expect(t, "acme", acme)
		e.expect(t, "globex", globex)
	})
}
