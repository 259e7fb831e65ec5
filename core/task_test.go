package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// hasRecord reports whether the store has a record for the job.
func hasRecord(c *clustertest.Cluster, id string) bool {
	recs, err := c.Store.Get(c.T.Context(), core.GetQuery{Keys: []string{"job/" + id}})
	c.Must(err)
	return recs[0].Version != 0
}

func TestEnqueueRunsOnceAtItsTime(t *testing.T) {
	clustertest.WithPods(t, 3, nil, func(t *testing.T, c *clustertest.Cluster) {
		now := time.Now()
		want := map[string]time.Time{
			c.Enqueue(core.Task{}).Job:                              now,
			c.Enqueue(core.Task{At: now.AddDate(-60, 0, 0)}).Job:    now,
			c.Enqueue(core.Task{At: now.Add(time.Second)}).Job:      now.Add(time.Second),
			c.Enqueue(core.Task{At: now.Add(12 * time.Minute)}).Job: now.Add(12 * time.Minute), // not announced
		}
		own, err := clustertest.Work.Enqueue(t.Context(), c.Pods[0].Scheduler, 1, core.Task{ID: "auth0|123"})
		if c.Must(err); own.Job != clustertest.Work.TaskID("auth0|123") {
			t.Errorf("the job ID is %q", own.Job)
		}
		want[own.Job] = now
		time.Sleep(13 * time.Minute)
		for id, at := range want {
			if ran := c.Ran(id); len(ran) != 1 || ran[0].At.Sub(at).Abs() > 5*time.Millisecond {
				t.Errorf("%s ran %+v, want once at %v", id, ran, at)
			}
		}
	})
}

func TestEnqueueIsIdempotentUntilTheTaskExpires(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{ID: "order-1", Retention: 2 * time.Minute}
		var created atomic.Int64
		var wg sync.WaitGroup
		shared := c.Client()
		for range 20 {
			wg.Go(func() {
				if e, err := clustertest.Work.Enqueue(t.Context(), shared, 1, task); err != nil || e.Fire.IsZero() {
					t.Error(e, err)
				} else if !e.Duplicate {
					created.Add(1)
				}
			})
		}
		wg.Wait()
		time.Sleep(119 * time.Second)
		if e := c.Enqueue(task); !e.Duplicate || created.Load() != 1 || len(c.Ran("")) != 1 {
			t.Errorf("within the retention: %+v, created %d times, ran %d times", e, created.Load(), len(c.Ran("")))
		}
		if time.Sleep(3 * time.Second); hasRecord(c, clustertest.Work.TaskID("order-1")) {
			t.Error("the task outlived its retention")
		}
		e := c.Enqueue(task)
		if time.Sleep(time.Second); e.Duplicate || len(c.Ran("")) != 2 {
			t.Errorf("after the retention: %+v, ran %d times", e, len(c.Ran("")))
		}
	})
}

func TestInvalidTasks(t *testing.T) {
	s := clustertest.New(t).Client()
	for field, task := range map[string]core.Task{
		"handler":      {},
		"id":           {Handler: "work", ID: strings.Repeat("x", 196)},
		"retention":    {Handler: "work", Retention: time.Minute - 1},
		"at_most_once": {Handler: "work", AtMostOnce: true, Retry: core.Retry{Max: 1}},
		"retry.max":    {Handler: "work", Retry: core.Retry{Max: -2}},
		"group_rate":   {Handler: "work", GroupRate: core.Rate{Starts: 1, Per: time.Second}},
		"schedule":     {Handler: "work", At: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		_, err := s.Enqueue(t.Context(), task)
		if e, ok := errors.AsType[*core.FieldError](err); !ok || e.Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
	for _, task := range []core.Task{{Handler: "work", ID: strings.Repeat("x", 195)}, {Handler: strings.Repeat("x", 200)}} {
		if _, err := s.Enqueue(t.Context(), task); err != nil {
			t.Errorf("the longest ID: %v", err)
		}
	}
	if err := s.Put(t.Context(), core.Job{ID: "a~b", Schedule: core.Every(time.Hour)}); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("a recurring job with a task's ID: %v", err)
	}
}

func TestTaskSurvivesDeploysACrashAndAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		id := c.Enqueue(core.Task{Retry: core.Retry{Max: -1}}).Job
		time.Sleep(30 * 24 * time.Hour)
		const deploys = 6 // more than the limit on takeovers
		for range deploys {
			p := c.Start(core.Options{Drain: time.Second}, clustertest.UntilCancelled)
			time.Sleep(3 * time.Second)
			p.Stop()
			if err := p.WaitForExit(); !errors.Is(err, core.ErrDrained) {
				t.Fatal(err)
			}
		}
		p := c.Start(core.Options{}, clustertest.UntilCancelled)
		time.Sleep(3 * time.Second)
		p.Kill()
		c.Start(core.Options{}, nil)
		time.Sleep(30 * time.Second)
		if js := c.Job(id); js.Counts.Succeeded != 1 || js.Counts.Fires != 1 || len(c.Ran(id)) != deploys+2 {
			t.Errorf("%d attempts ran: %+v", len(c.Ran(id)), js.Counts)
		}
	})
}

func TestRescheduleAndCancelTask(t *testing.T) {
	clustertest.WithPods(t, 2, func(ctx context.Context, run core.Run) error {
		if run.Job == clustertest.Work.TaskID("long") {
			return clustertest.UntilCancelled(ctx, run)
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx, now := c.Client(), t.Context(), time.Now()
		later := c.Enqueue(core.Task{ID: "later", At: now.Add(time.Minute)}).Job
		sooner := c.Enqueue(core.Task{ID: "sooner", At: now.Add(time.Hour)}).Job
		never := c.Enqueue(core.Task{ID: "never", At: now.Add(time.Minute)}).Job
		long := c.Enqueue(core.Task{ID: "long"}).Job
		for id, at := range map[string]time.Time{later: now.Add(2 * time.Minute), sooner: now} {
			if trigger, err := s.RescheduleTask(ctx, id, at); err != nil || !trigger.Fire.Equal(at) {
				t.Fatal(trigger, err)
			}
		}
		c.Must(s.CancelTask(ctx, never))
		time.Sleep(time.Second)
		if _, err := s.RescheduleTask(ctx, long, now.Add(time.Minute)); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("rescheduling a running task: %v", err)
		}
		c.Must(s.CancelTask(ctx, long))
		time.Sleep(3 * time.Minute)
		if ran := c.Ran(later); len(ran) != 1 || ran[0].At.Sub(now) != 2*time.Minute {
			t.Errorf("the postponed task ran %+v", ran)
		}
		if len(c.Ran(sooner)) != 1 || len(c.Ran(never)) != 0 || len(c.Ran(long)) != 1 || len(c.FailedTasks()) != 0 {
			t.Errorf("runs: %+v", c.Ran(""))
		}
		if !c.Saw(core.EventEnded, func(e core.Event) bool { return e.Trigger.Job == long && e.Outcome.Kind == core.Cancelled }) {
			t.Error("the running task was not cancelled")
		}
		for _, id := range []string{sooner, never, "work~unknown"} {
			if _, err := s.RescheduleTask(ctx, id, now); !errors.Is(err, core.ErrNotFound) || !errors.Is(s.CancelTask(ctx, id), core.ErrNotFound) {
				t.Errorf("%s is not pending: %v", id, err)
			}
		}
		if e := c.Enqueue(core.Task{ID: "never"}); e.Duplicate {
			t.Error("a cancelled task cannot be enqueued again")
		}
		if time.Sleep(time.Second); len(c.Ran(never)) != 1 {
			t.Errorf("the task that was enqueued again ran %d times", len(c.Ran(never)))
		}
		c.Put(clustertest.Manual("job"))
		if err := s.CancelTask(ctx, "job"); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("cancelling a job as a task: %v", err)
		}
	})
}

func TestFailedTasksAreListedRetriedAndExpire(t *testing.T) {
	var fixed atomic.Bool
	clustertest.WithPods(t, 1, func(context.Context, core.Run) error {
		if fixed.Load() {
			return nil
		}
		return errors.New("no route")
	}, func(t *testing.T, c *clustertest.Cluster) {
		const n = 250 // more than two pages
		s, ctx := c.Client(), t.Context()
		for range n - 1 {
			c.Enqueue(core.Task{Retry: core.Retry{Max: 1, Delay: time.Second}, Retention: time.Minute})
		}
		c.Put(clustertest.Manual("template"))
		_, err := s.RunWith(ctx, "template", core.JSON(1))
		c.Must(err)
		time.Sleep(5 * time.Minute)
		failed := c.FailedTasks()
		if count, err := s.CountFailedTasks(ctx, 1000); len(failed) != n || count != n || err != nil || failed[0].Recent[0].Error != "no route" {
			t.Fatalf("%d failed tasks are listed and %d counted: %v", len(failed), count, err)
		}
		fixed.Store(true)
		for _, js := range failed[1:] {
			_, err := s.RetryTask(ctx, js.ID)
			c.Must(err)
			if _, err := s.RetryTask(ctx, js.ID); !errors.Is(err, core.ErrInvalid) {
				t.Fatalf("a second retry: %v", err)
			}
		}
		time.Sleep(2 * time.Minute)
		if left := c.FailedTasks(); len(left) != 1 || len(c.Ran(failed[1].ID)) != 3 || hasRecord(c, failed[1].ID) {
			t.Errorf("%d tasks are still listed; a retried task ran %d times", len(left), len(c.Ran(failed[1].ID)))
		}
		c.StopAll()
		time.Sleep(7*24*time.Hour - 10*time.Minute)
		c.Start(core.Options{}, nil)
		if time.Sleep(2 * time.Minute); !hasRecord(c, failed[0].ID) {
			t.Error("a failed task expired within a week")
		}
		if time.Sleep(3 * time.Minute); hasRecord(c, failed[0].ID) {
			t.Error("a failed task outlived a week")
		}
	})
}

// countRecords counts the records that Get and List return.
func countRecords(store core.Store, records *atomic.Int64) core.Store {
	count := func(call *faultstore.Call) { records.Add(int64(len(call.Records))) }
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Get | faultstore.List, After: count})
}

func TestHeavy_ReadsDoNotGrowWithTasks(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		ctx, s := t.Context(), c.Client()
		ids := []string{"report", "report:run:by-hand", "work", "workz", "work한", "zzz"} // neighbours of the tasks
		for _, id := range ids {
			c.Put(clustertest.Manual(id))
		}
		var last core.Trigger
		for i := range 2000 {
			var err error
			last, err = s.RunWith(ctx, "report", core.JSON(i))
			c.Must(err)
			_, err = clustertest.Work.Enqueue(ctx, s, i, core.Task{})
			c.Must(err)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		var records atomic.Int64
		store := countRecords(c.Store.Connect(), &records)
		metered, err := core.New(store, nil)
		c.Must(err)
		js, err := metered.Job(ctx, "report")
		if c.Must(err); records.Load() > 150 || len(js.Recent) != 20 || js.Recent[0].Trigger != last {
			t.Errorf("read %d records for %d outcomes", records.Load(), len(js.Recent))
		}
		records.Store(0)
		var listed []string
		for js, err := range metered.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
			c.Must(err)
			listed = append(listed, js.ID)
		}
		if fmt.Sprint(listed) != fmt.Sprint(ids) || records.Load() > 3*200 {
			t.Errorf("read %d records to list %q", records.Load(), listed)
		}
	})
}

func TestRetentionOfOneOffJobs(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		job := core.Job{ID: "once", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Retention: time.Minute}
		template := clustertest.Manual("template")
		template.Retention = time.Minute
		c.Put(job, template)
		child, err := c.Client().RunWith(t.Context(), "template", core.JSON(1))
		c.Must(err)
		for range 30 { // the program restarts and puts its jobs again
			time.Sleep(5 * time.Second)
			c.Must(c.Pods[0].Put(t.Context(), job))
		}
		if hasRecord(c, "once") || hasRecord(c, child.Job) || !hasRecord(c, "template") || len(c.Ran("once")) != 1 {
			t.Errorf("the job ran %d times, or the wrong records are stored", len(c.Ran("once")))
		}
	})
}

func TestHeavy_UnservedTasksDoNotDelayRecovery(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		s := c.Client()
		for range 25_000 { // a scan of these takes half a minute
			_, err := s.Enqueue(t.Context(), core.Task{Handler: "typo"})
			c.Must(err)
		}
		first := c.Start(core.Options{SessionTTL: 2 * time.Second}, clustertest.UntilCancelled)
		time.Sleep(3 * time.Second)
		id := c.Enqueue(core.Task{}).Job
		time.Sleep(time.Second)
		first.Kill()
		c.Start(core.Options{SessionTTL: 2 * time.Second}, nil)
		if time.Sleep(5 * time.Second); len(c.Ran(id)) != 2 {
			t.Errorf("the interrupted task ran %d times", len(c.Ran(id)))
		}
	})
}

func TestJobOperationsCannotRepeatOrHideATask(t *testing.T) {
	clustertest.WithPods(t, 1, func(_ context.Context, run core.Run) error {
		time.Sleep(2 * time.Second)
		if run.Job == clustertest.Work.TaskID("fails") {
			return core.Permanent(errors.New("broken"))
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx := c.Client(), t.Context()
		later := c.Enqueue(core.Task{At: time.Now().Add(time.Minute), Group: "auth0|123"}).Job
		fails, works := c.Enqueue(core.Task{ID: "fails"}).Job, c.Enqueue(core.Task{Retention: time.Minute}).Job
		time.Sleep(time.Second)
		if err := s.Pause(ctx, fails, "", time.Time{}); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("the pause of a running task returned %v", err)
		}
		c.Must(errors.Join(core.PauseStarted(ctx, s, fails), core.PauseStarted(ctx, s, works)))
		time.Sleep(5 * time.Second)
		for _, id := range []string{later, works} {
			_, run := s.RunNow(ctx, id)
			_, backfill := s.Backfill(ctx, id, time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
			_, skip := s.Skip(ctx, id, "", time.Time{})
			if !errors.Is(run, core.ErrInvalid) || !errors.Is(backfill, core.ErrInvalid) || !errors.Is(skip, core.ErrInvalid) {
				t.Errorf("%s: %v; %v; %v", id, run, backfill, skip)
			}
		}
		time.Sleep(2 * time.Minute)
		if failed := c.FailedTasks(); len(failed) != 1 || failed[0].ID != fails || hasRecord(c, works) || len(c.Ran("")) != 3 {
			t.Errorf("%d runs; failed tasks: %+v", len(c.Ran("")), failed)
		}
	})
}

func TestPauseRefusesARetryingTask(t *testing.T) {
	fail := func(context.Context, core.Run) error { return errors.New("broken") }
	clustertest.WithPods(t, 1, fail, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx := c.Client(), t.Context()
		id := c.Enqueue(core.Task{Retry: core.Retry{Delay: 10 * time.Second}}).Job
		time.Sleep(2 * time.Second)
		if err := s.Pause(ctx, id, "", time.Time{}); !errors.Is(err, core.ErrInvalid) || c.Job(id).Paused != nil {
			t.Fatalf("the pause of a retrying task returned %v", err)
		}

		_, err := s.RescheduleTask(ctx, id, time.Now().Add(5*time.Second))
		c.Must(errors.Join(err, s.Pause(ctx, id, "", time.Time{})))
		time.Sleep(30 * time.Second)
		if n := len(c.Ran(id)); n != 1 {
			t.Errorf("the task had %d attempts, want 1", n)
		}
	})
}

func TestPauseRefusesAQueuedManualRetry(t *testing.T) {
	fail := func(context.Context, core.Run) error { return core.Permanent(errors.New("broken")) }
	clustertest.WithPods(t, 1, fail, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{}).Job
		time.Sleep(2 * time.Second)
		c.StopAll()
		_, err := c.Client().RetryTask(t.Context(), id)
		c.Must(err)
		if err := c.Client().Pause(t.Context(), id, "", time.Time{}); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("the pause returned %v", err)
		}
	})
}

func TestImportKeepsLaterChangesOfTasks(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx, at := c.Client(), t.Context(), time.Now().Add(time.Minute)
		cancelled, moved := c.Enqueue(core.Task{At: at}).Job, c.Enqueue(core.Task{At: at}).Job
		exported := []core.Job{c.Job(cancelled).Job, c.Job(moved).Job}
		c.Must(s.CancelTask(ctx, cancelled))
		_, err := s.RescheduleTask(ctx, moved, at.Add(time.Hour))
		c.Must(err)
		for r, err := range s.PutAll(ctx, exported, core.PutOptions{}) {
			if c.Must(err); r.Kind != core.PutSame {
				t.Errorf("%+v", r)
			}
		}
		if time.Sleep(2 * time.Minute); len(c.Ran("")) != 0 {
			t.Errorf("runs: %+v", c.Ran(""))
		}
	})
}

func TestReplacementOfACancelledTaskHasNoLastSuccess(t *testing.T) {
	clustertest.WithPods(t, 1, func(context.Context, core.Run) error { time.Sleep(2 * time.Second); return nil }, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{ID: "a"}).Job
		time.Sleep(time.Second)
		c.Must(c.Client().CancelTask(t.Context(), id))
		c.Enqueue(core.Task{ID: "a"})
		if time.Sleep(10 * time.Second); len(c.Ran(id)) != 2 || !c.Ran(id)[1].LastSuccess.IsZero() {
			t.Errorf("runs: %+v", c.Ran(id))
		}
	})
}

// Callers ignore ErrNotFound from CancelTask, because the task may have finished.
func TestTaskIDWithoutItsHandlerIsInvalid(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx := c.Client(), t.Context()
		id := c.Enqueue(core.Task{ID: "order-1", At: time.Now().Add(time.Hour)}).Job
		_, retry := s.RetryTask(ctx, "order-1")
		_, reschedule := s.RescheduleTask(ctx, "order-1", time.Now())
		_, wait := s.WaitTask(ctx, "order-1")
		for _, err := range []error{s.CancelTask(ctx, "order-1"), retry, reschedule, wait} {
			if !errors.Is(err, core.ErrInvalid) || errors.Is(err, core.ErrNotFound) || !strings.Contains(err.Error(), "TaskID") {
				t.Errorf("got %v, want ErrInvalid with the remedy", err)
			}
		}
		c.Must(s.CancelTask(ctx, id))
	})
}

func TestTaskIsFinishedOnlyAfterItsLastAttempt(t *testing.T) {
	failSlowly := func(context.Context, core.Run) error {
		bubble.Sleep(10 * time.Second)
		return errors.New("failed")
	}
	clustertest.WithPods(t, 1, failSlowly, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{At: time.Now().Add(5 * time.Second), Retry: core.Retry{Max: 1, Delay: 20 * time.Second}}).Job
		for range 60 {
			if job := c.Job(id); job.Finished != (len(job.Recent) == 1) || job.Finished != job.Done() {
				t.Fatalf("Finished is %t with %d outcomes and the runs %+v", job.Finished, len(job.Recent), job.Pending)
			}
			passFakeTime(time.Second)
		}
		if !c.Job(id).Finished {
			t.Error("the task has not finished")
		}
	})
}
