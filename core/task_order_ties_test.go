package core_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// enqueueTies enqueues n copies of a task, whose payloads count from 0. The IDs have a random order.
// It returns the job IDs.
func enqueueTies(c *clustertest.Cluster, n int, task core.Task) (ids []string) {
	c.T.Helper()
	client := c.Client()
	task.Handler = "work"
	for i, id := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		task.ID = fmt.Sprint(task.Group, "-", id)
		task.Payload = core.JSON(i)
		enqueueFrom(c, client, task)
		ids = append(ids, "work~"+task.ID)
	}
	return ids
}

func payloadNumber(run *core.Run) int {
	n, _ := strconv.Atoi(string(run.Payload.Bytes()))
	return n
}

// expectSeries checks that the n tasks of a group have started in their order. A task may start again
// before the next one does.
func expectSeries(c *clustertest.Cluster, group string, n int) {
	c.T.Helper()
	last := -1
	for _, run := range c.Ran("") {
		if !strings.HasPrefix(run.Job, "work~"+group+"-") {
			continue
		}
		i := payloadNumber(&run.Run)
		if i != last && i != last+1 {
			c.T.Fatalf("group %s: task %d started after task %d", group, i, last)
		}
		last = i
	}
	if last != n-1 {
		c.T.Errorf("group %s: %d of %d tasks have started", group, last+1, n)
	}
}

// runTies runs n tasks with one start time, which is more than a read keeps, beside a second group.
// Some attempts fail, every worker is busy, and the lanes change their owners. It returns the number of
// entries that the pods have read from the index.
func runTies(c *clustertest.Cluster, n int, delay time.Duration) int {
	c.T.Helper()
	const takes = 2 * time.Millisecond
	at := time.Now().Add(delay)
	enqueueTies(c, n, core.Task{Group: "ordered", Ordered: true, At: at, Retry: core.Retry{Max: 3, Delay: time.Second}})
	enqueueTies(c, n/2, core.Task{Group: "serial", GroupLimit: 1, At: at})

	var entries atomic.Int64
	count := faultstore.Rule{Methods: faultstore.Due, After: func(call *faultstore.Call) { entries.Add(int64(len(call.Records))) }}
	start := func() *clustertest.Pod {
		store := faultstore.Wrap(clustertest.Network(c.Store.Connect(), time.Millisecond), count)
		return c.StartWith(store, core.Options{Concurrency: 1}, func(_ context.Context, run core.Run) error {
			clustertest.AdvanceTime(takes)
			if strings.HasPrefix(run.Job, "work~ordered") && payloadNumber(&run)%1000 == 500 && run.Attempt == 1 {
				return errors.New("the endpoint is down")
			}
			return nil
		})
	}
	first, second := start(), start()
	clustertest.AdvanceTime(time.Until(at) + 2*time.Second)
	start()
	c.ShutDown(first)
	start()
	c.ShutDown(second)

	clustertest.AdvanceTime(time.Duration(n) * 10 * takes)
	expectSeries(c, "ordered", n)
	expectSeries(c, "serial", n/2)
	return int(entries.Load())
}

func TestHeavy_TasksWithOneStartTimeKeepTheirOrder(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) { runTies(c, 4500, 5*time.Second) })
}

func TestRelease_ManyTasksWithOneStartTimeKeepTheirOrder(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		const n = 25_000
		if entries := runTies(c, n, time.Hour); entries > 50*n {
			t.Errorf("the pods have read %d entries for %d tasks", entries, n)
		}
	})
}

func TestTaskInFrontIsTheFirstOfManyWithOneStartTime(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		task := orderedTask("z") // the index sorts this key behind the others
		task.At = time.Now().Add(time.Minute)
		c.Enqueue(task)
		ids := enqueueTies(c, 3100, task)
		if front, err := admin.New(c.Client()).TaskInFront(t.Context(), ids[7]); front != "work~z" || err != nil {
			t.Errorf("got %q, %v", front, err)
		}
	})
}
