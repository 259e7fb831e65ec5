package pod_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// crashesToLose is the documented number of crashes that end a run.
const crashesToLose = 6

// runUntilCrash starts a pod on which the jobs named "poison" crash the process after a second, and
// the others take the given time. It returns after the crash, or kills the pod after limit.
func runUntilCrash(c *clustertest.Cluster, healthy, limit time.Duration) {
	store := c.Store.Connect()
	process, crash := context.WithTimeout(c.T.Context(), limit)
	defer crash()
	c.StartWith(store, core.Options{SessionTTL: 3 * time.Second}, func(ctx context.Context, run core.Run) error {
		if strings.Contains(run.Job, "poison") {
			time.AfterFunc(time.Second, crash)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(healthy):
			return nil
		}
	})
	<-process.Done()
	c.Must(store.Close())
}

func TestOnlyTheRunThatCrashesPodsIsLost(t *testing.T) {
	for name, task := range map[string]*core.Task{"task": {}, "ordered task": {Group: "p", Ordered: true}, "job": nil} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				rerun := func(id string) string {
					c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Manual(), Recover: core.RecoverRerun})
					return c.RunNow(id).Job
				}
				healthy := append(enqueueCopies(c, 3, core.Task{ID: "plain"}), rerun("job"))
				healthy = append(healthy, enqueueCopies(c, 2, core.Task{ID: "grouped", Group: "g", GroupLimit: 2})...)
				healthy = append(healthy, enqueueCopies(c, 2, core.Task{ID: "ordered", Group: "o", Ordered: true})...)
				poison := "poison"
				if task == nil {
					rerun(poison)
				} else {
					task.ID = poison
					poison = enqueueCopies(c, 1, *task)[0]
				}
				for range crashesToLose + 1 {
					runUntilCrash(c, 4*time.Second, time.Minute)
				}

				for _, id := range healthy {
					if n := c.Job(id).Counts; n.Succeeded != 1 {
						t.Errorf("%s after %d attempts: %+v", id, len(c.Ran(id)), n)
					}
				}
				if o := c.Job(poison).Recent; len(o) != 1 || o[0].Kind != core.Lost || !strings.Contains(o[0].Reason, "probably crashes them") {
					t.Errorf("the outcomes of the culprit: %+v", o)
				}
				if !c.Saw(core.EventSuspect, func(e core.Event) bool { return e.Trigger.Job == poison }) {
					t.Error("no event names the culprit")
				}
			})
		})
	}
}

// TestFailedAttemptKeepsSuspectsApart lets a broken pod fail both tasks between the crashes.
func TestFailedAttemptKeepsSuspectsApart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		retry := core.Retry{Max: 20, Delay: time.Minute}
		healthy := enqueueCopies(c, 1, core.Task{ID: "healthy", Retry: retry})[0]
		poison := enqueueCopies(c, 1, core.Task{ID: "poison", Retry: retry})[0]
		for range crashesToLose + 1 {
			runUntilCrash(c, 4*time.Second, time.Minute)

			store := c.Store.Connect()
			c.StartWith(store, core.Options{SessionTTL: 3 * time.Second}, func(context.Context, core.Run) error {
				return errors.New("this pod is broken")
			})
			time.Sleep(15 * time.Second)
			c.Must(store.Close())
			time.Sleep(time.Hour) // both retries become due
		}

		if n := c.Job(healthy).Counts; n.Succeeded != 1 {
			t.Errorf("the healthy task after %d attempts: %+v", len(c.Ran(healthy)), n)
		}
		if n := c.Job(poison).Counts; n.Lost != 1 {
			t.Errorf("the culprit after %d attempts: %+v", len(c.Ran(poison)), n)
		}
	})
}

func TestStreamOfCrashingTasksSparesAHealthyOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		healthy := enqueueCopies(c, 1, core.Task{ID: "healthy"})[0]
		for i := range crashesToLose + 1 {
			enqueueCopies(c, 1, core.Task{ID: fmt.Sprint("poison", i), At: time.Now().Add(12 * time.Second), AtMostOnce: true})
			runUntilCrash(c, 20*time.Second, time.Minute)
		}
		if n := c.Job(healthy).Counts; n.Succeeded != 1 || len(c.Ran(healthy)) != crashesToLose {
			t.Errorf("after %d attempts: %+v; want the last to succeed", len(c.Ran(healthy)), n)
		}
	})
}

func TestLongRunsAfterOrdinaryCrashes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		const tasks, batch = 100, 32 // an eighth of the default workers
		enqueueCopies(c, tasks, core.Task{ID: "long"})
		for range 3 {
			runUntilCrash(c, time.Hour, 10*time.Second)
		}
		if n := len(c.Ran("")); n != 3*tasks {
			t.Fatalf("%d attempts after two crashes, want all %d tasks to run again at once", n, tasks)
		}
		enqueueCopies(c, 5, core.Task{ID: "new", At: time.Now().Add(10 * time.Second)})
		runUntilCrash(c, time.Hour, 90*time.Second)
		if n := len(c.Ran("")) - 3*tasks; n != 5+2*batch {
			t.Errorf("%d attempts after the third crash, want the 5 new tasks and %d suspects a minute", n, batch)
		}
	})
}

func TestLastAttemptPausesOnlyOnePod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		last := enqueueCopies(c, 1, core.Task{ID: "last"})[0]
		for range crashesToLose - 1 {
			runUntilCrash(c, time.Hour, 7*time.Second)
		}
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, func(context.Context, core.Run) error {
				time.Sleep(20 * time.Second)
				return nil
			})
		}
		for i := range 50 {
			enqueueCopies(c, 4, core.Task{ID: fmt.Sprint("healthy", i)})
			time.Sleep(time.Second)
		}
		for _, run := range c.Ran("") {
			if wait := run.At.Sub(run.Fire); run.Job != last && wait > 4*time.Second {
				t.Fatalf("%s waited for %v", run.Job, wait)
			}
		}
		if n := len(c.Ran(last)); n != crashesToLose {
			t.Errorf("the suspect has had %d attempts, want %d", n, crashesToLose)
		}
	})
}

// Each attempt of the snoozing task first waits for the running tasks, of which every tenth is long.
func TestHeavy_SnoozingSuspectDoesNotStallItsPod(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		snoozer := enqueueCopies(c, 1, core.Task{ID: "snoozer", Priority: 1})[0]
		for range crashesToLose - 1 {
			runUntilCrash(c, time.Hour, 15*time.Second)
		}
		for range 110 {
			c.EnqueueSlow(9, time.Second, core.Task{})
			c.EnqueueSlow(1, 21*time.Second, core.Task{})
			time.Sleep(time.Millisecond)
		}
		c.Start(core.Options{Concurrency: 10, Drain: -1}, func(ctx context.Context, run core.Run) error {
			if run.Job == snoozer {
				return core.Snooze(time.Second)
			}
			return clustertest.TakesAsNamed(ctx, run)
		})
		time.Sleep(5 * time.Minute) // enough for 1,000 tasks
		if snoozes := len(c.Ran(snoozer)); snoozes < 5 || len(c.Ran(""))-snoozes < 750 {
			t.Errorf("%d other tasks have started beside %d attempts, want at least 750 and 5", len(c.Ran(""))-snoozes, snoozes)
		}
	})
}
