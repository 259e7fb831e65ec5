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

var errBrokenPod = errors.New("the disk is full")

// enqueueCopies enqueues n copies of a task for the handler "work", and returns their job IDs.
func enqueueCopies(c *clustertest.Cluster, n int, task core.Task) (ids []string) {
	c.T.Helper()
	client, prefix := c.Client(), task.ID
	task.Handler = "work"
	for i := range n {
		task.ID = fmt.Sprint(prefix, "-", i)
		_, err := client.Enqueue(c.T.Context(), task)
		c.Must(err)
		ids = append(ids, "work~"+task.ID)
	}
	return ids
}

// podsOf returns the pod of each handler call of a job.
func podsOf(c *clustertest.Cluster, id string) (pods []string) {
	for _, run := range c.Ran(id) {
		pods = append(pods, run.Pod)
	}
	return pods
}

func TestRetryMovesToAnotherPod(t *testing.T) {
	failsOnce := func(_ context.Context, run core.Run) error {
		if run.Attempt == 1 && !strings.Contains(run.Job, "healthy") {
			return errBrokenPod
		}
		return nil
	}
	for _, delay := range []time.Duration{time.Millisecond, 4 * time.Second} {
		clustertest.WithPods(t, 3, failsOnce, func(t *testing.T, c *clustertest.Cluster) {
			retry := core.Retry{Max: 1, Delay: delay}
			for i := range 20 {
				var id string
				name := fmt.Sprint("n", i)
				enqueueCopies(c, 20, core.Task{ID: "healthy" + name}) // so that no pod counts as failing
				switch i % 4 {
				case 0:
					id = enqueueCopies(c, 1, core.Task{ID: name, Retry: retry})[0]
				case 1, 2:
					id = enqueueCopies(c, 1, core.Task{ID: name, Retry: retry, Group: name, Ordered: i%4 == 2})[0]
				default:
					c.Put(core.Job{ID: name, Handler: "work", Schedule: core.Manual(), Retry: retry})
					id = c.RunNow(name).Job
				}
				time.Sleep(delay + 2500*time.Millisecond)
				if pods := podsOf(c, id); len(pods) != 2 || pods[0] == pods[1] {
					t.Errorf("%s with a delay of %v ran on %v, want two different pods", id, delay, pods)
				}
			}
		})
	}
}

func TestRetriesContinueIfEveryPodFails(t *testing.T) {
	for _, pods := range []int{1, 3} {
		clustertest.WithPods(t, pods, func(context.Context, core.Run) error { return errBrokenPod }, func(t *testing.T, c *clustertest.Cluster) {
			retry := core.Retry{Max: 3, Delay: 100 * time.Millisecond}
			enqueueCopies(c, 30, core.Task{ID: "plain", Retry: retry})
			enqueueCopies(c, 30, core.Task{ID: "grouped", Retry: retry, Group: "g", GroupLimit: 5})
			time.Sleep(15 * time.Second)
			if n := len(c.Ran("")); n != 240 {
				t.Errorf("%d pods made %d attempts, want 240", pods, n)
			}
		})
	}
}

func TestFailingPodIsEjected(t *testing.T) { testFailingPodInBacklog(t, 600) }

// The broken pod's share exceeds the number of tasks that a pod can set aside.
func TestRelease_FailingPodInLargeBacklog(t *testing.T) { testFailingPodInBacklog(t, 36_000) }

func testFailingPodInBacklog(t *testing.T, tasks int) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		for _, name := range []string{"a", "b"} {
			c.Start(core.Options{Name: name, Concurrency: tasks / 60}, func(context.Context, core.Run) error {
				time.Sleep(time.Second)
				return nil
			})
		}
		c.Start(core.Options{Name: "broken", Concurrency: tasks / 60}, func(context.Context, core.Run) error { return errBrokenPod })
		time.Sleep(2 * time.Second)
		enqueueCopies(c, tasks, core.Task{ID: "t", Retry: core.Retry{Max: 4, Delay: 100 * time.Millisecond}})
		time.Sleep(45 * time.Second) // the healthy workers need 30 s

		const trials = 10
		calls := map[string]int{}
		for _, run := range c.Ran("") {
			calls[run.Pod]++
		}
		if calls["a"]+calls["b"] != tasks || calls["broken"] > 4*tasks/60+trials {
			t.Errorf("handler calls for %d tasks: %v; want all on the healthy pods, and a few for each worker of the broken one", tasks, calls)
		}
	})
}

func TestRepairedPodTakesRetriesWhileTheOthersAreBusy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		c.Start(core.Options{Name: "busy", Concurrency: 1}, func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			return nil
		})
		enqueueCopies(c, 1, core.Task{ID: "long"})
		time.Sleep(2 * time.Second)
		repaired := time.Now().Add(10 * time.Second)
		c.Start(core.Options{Name: "repaired"}, func(context.Context, core.Run) error {
			if time.Now().Before(repaired) {
				return errBrokenPod
			}
			return nil
		})
		ids := enqueueCopies(c, 20, core.Task{ID: "t", Retry: core.Retry{Max: 3, Delay: 100 * time.Millisecond}})
		time.Sleep(25 * time.Second)
		for _, id := range ids {
			if runs := c.Ran(id); len(runs) == 0 || runs[len(runs)-1].At.Before(repaired) {
				t.Errorf("%s did not run after the repair; it ran on %v", id, podsOf(c, id))
			}
		}
	})
}

func TestHeavy_FailingPodLeavesJobsToBusyPods(t *testing.T) {
	const n, trials = 100, 8
	calls := runBesideBusyPods(t, n, 700*time.Millisecond, core.Misfire{})
	if calls["[a]"]+calls["[b]"]+calls["[broken]"] != n || calls["[broken]"] > trials {
		t.Errorf("jobs by their pods: %v; want each to run once, and only trials on the broken pod", calls)
	}
}

// The healthy pods are full while the jobs are due, so the broken pod must claim each job in time.
func TestHeavy_FailingPodCausesNoMisfire(t *testing.T) {
	const n = 40
	for _, after := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, time.Second, 2 * time.Second} {
		calls := runBesideBusyPods(t, n, 30*time.Second, core.Misfire{Mode: core.MisfireSkip, After: after})
		if calls["[broken]"] != n {
			t.Errorf("jobs with a misfire threshold of %v by their pods: %v; want each to run once", after, calls)
		}
	}
}

// runBesideBusyPods runs n one-off jobs on a broken pod and on two healthy pods with a backlog of
// tasks, whose handler takes the given time. It counts the jobs by the list of pods that ran them.
func runBesideBusyPods(t *testing.T, n int, takes time.Duration, misfire core.Misfire) map[string]int {
	t.Helper()
	calls := map[string]int{}
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		for _, name := range []string{"a", "b"} {
			c.Start(core.Options{Name: name, Concurrency: 2}, func(context.Context, core.Run) error {
				time.Sleep(takes)
				return nil
			})
		}
		c.Start(core.Options{Name: "broken"}, func(context.Context, core.Run) error { return errBrokenPod })
		time.Sleep(2 * time.Second)
		enqueueCopies(c, 6*n, core.Task{ID: "backlog", AtMostOnce: true})
		const gap = 450 * time.Millisecond
		for i := range n {
			at := time.Now().Add(3*time.Second + time.Duration(i)*gap)
			c.Put(core.Job{ID: fmt.Sprint("job", i), Handler: "work", Schedule: core.At(at), Misfire: misfire})
		}
		time.Sleep(10*time.Second + time.Duration(n)*gap)

		for i := range n {
			calls[fmt.Sprint(podsOf(c, fmt.Sprint("job", i)))]++
		}
	})
	return calls
}

func TestBadTenantDoesNotIdleTheOnlyFreePod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		work := func(ctx context.Context, run core.Run) error {
			if strings.Contains(run.Job, "long") {
				<-ctx.Done()
			}
			if strings.Contains(run.Job, "bad") || strings.Contains(run.Job, "flaky") && run.Attempt == 1 {
				return errBrokenPod
			}
			return nil
		}
		c.Start(core.Options{Name: "busy", Concurrency: 1}, work)
		enqueueCopies(c, 1, core.Task{ID: "long"})
		time.Sleep(2 * time.Second)
		c.Start(core.Options{Name: "free"}, work)
		retry := core.Retry{Delay: time.Second}
		for i := range 10 {
			enqueueCopies(c, 10, core.Task{ID: fmt.Sprint("bad", i), Group: "bad", GroupLimit: 5, Retry: retry})
			time.Sleep(3 * time.Second)
			id := enqueueCopies(c, 1, core.Task{ID: fmt.Sprint("healthy", i)})[0]
			time.Sleep(2 * time.Second)
			if len(c.Ran(id)) != 1 {
				t.Errorf("%s has not started beside a free pod", id)
			}
		}

		flaky := enqueueCopies(c, 1, core.Task{ID: "flaky", Retry: retry})[0]
		time.Sleep(45 * time.Second)
		if n := len(c.Ran(flaky)); n != 2 {
			t.Errorf("%s has had %d attempts, want 2", flaky, n)
		}
	})
}

// The busy pod never gets to try the bad tasks, so it counts as healthy throughout.
func TestBadTasksDoNotEjectAllPodsBesideABusyOne(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Name: "busy", Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		c.EnqueueSlow(1, time.Hour, core.Task{})
		time.Sleep(time.Second)
		for _, name := range []string{"a", "b"} {
			c.Start(core.Options{Name: name, Concurrency: 4}, func(_ context.Context, run core.Run) error {
				if strings.Contains(run.Job, "bad") {
					return errBrokenPod
				}
				return nil
			})
		}
		time.Sleep(2 * time.Second)
		enqueueCopies(c, 300, core.Task{ID: "bad"})
		time.Sleep(time.Second)
		healthy := enqueueCopies(c, 30, core.Task{ID: "healthy"})
		time.Sleep(30 * time.Second)
		if n := countStarts(c, healthy...); n != len(healthy) {
			t.Errorf("%d of %d healthy tasks have started", n, len(healthy))
		}
	})
}

// The busy pod never gets to run the jobs, so the idle one is ejected, and has only failed jobs for its trials.
func TestJobsResumeAfterAnOutageBesideABusyPod(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Name: "busy", Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		c.EnqueueSlow(1, time.Hour, core.Task{})
		time.Sleep(time.Second)
		repaired := time.Now().Add(15 * time.Second)
		c.Start(core.Options{Name: "idle"}, func(context.Context, core.Run) error {
			if time.Now().Before(repaired) {
				return errBrokenPod
			}
			return nil
		})
		ids := []string{"first", "second", "third"}
		for _, id := range ids {
			c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Every(10 * time.Second)})
		}
		time.Sleep(time.Until(repaired) + time.Minute)
		for _, id := range ids {
			if n := c.Job(id).Counts; n.Succeeded < 4 {
				t.Errorf("%s in the minute after the repair: %+v", id, n)
			}
		}
	})
}

// The broken pod completes the job, so it is never ejected for long.
func TestPodThatFailsOnlyTasksStarvesNoTenant(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for _, name := range []string{"a", "b", "broken"} {
			c.Start(core.Options{Name: name}, func(_ context.Context, run core.Run) error {
				if run.Pod == "broken" && run.Job != "job" {
					return errBrokenPod
				}
				time.Sleep(time.Second / 10)
				return nil
			})
		}
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(2 * time.Second)
		var last []string
		for i := range 12 {
			group := fmt.Sprint("tenant", i)
			ids := enqueueCopies(c, 50, core.Task{ID: group, Group: group, Ordered: true, Retry: core.Retry{Delay: 5 * time.Second}})
			last = append(last, ids[len(ids)-1])
		}
		time.Sleep(time.Minute) // on the broken pod, a tenant would need over four
		if n := countStarts(c, last...); n < len(last) {
			t.Errorf("only %d of %d tenants have reached their last task", n, len(last))
		}
	})
}

func TestSerialGroupKeepsItsOrderBesideABrokenPod(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for _, name := range []string{"a", "b", "c", "broken"} {
			store := clustertest.Distant(c.Store.Connect())
			c.StartWith(store, core.Options{Name: name}, func(_ context.Context, run core.Run) error {
				if run.Pod == "broken" && run.Job != "job" {
					return errBrokenPod
				}
				return nil
			})
		}
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(2 * time.Second)
		var groups [][]string
		for i := range 16 {
			group := fmt.Sprint("tenant", i)
			groups = append(groups, enqueueCopies(c, 30, core.Task{ID: group, Group: group, At: time.Now().Add(5 * time.Second)}))
		}
		time.Sleep(time.Minute)

		for _, ids := range groups {
			var previous time.Time
			for _, id := range ids {
				runs := c.Ran(id)
				if len(runs) == 0 || runs[0].At.Before(previous) {
					t.Fatalf("%s has not started in its turn; it ran on %v", id, podsOf(c, id))
				}
				previous = runs[0].At
			}
		}
	})
}
