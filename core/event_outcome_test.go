package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func TestEventsCarryTheHandlersError(t *testing.T) {
	t.Parallel()
	cause := &fs.PathError{Op: "open", Path: "report", Err: fs.ErrNotExist}
	for name, handler := range map[string]core.Handler{
		"wrapped":     func(context.Context, core.Run) error { return fmt.Errorf("send: %w", cause) },
		"delayed":     func(context.Context, core.Run) error { return core.RetryAfter(cause, time.Second) },
		"interrupted": func(context.Context, core.Run) error { return errors.Join(cause, core.ErrInterrupted) },
		"panic":       func(context.Context, core.Run) error { panic(cause) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithPods(t, 2, handler, func(t *testing.T, c *clustertest.Cluster) {
				c.Enqueue(core.Task{Retry: core.Retry{Max: 1, Delay: time.Second}})
				time.Sleep(30 * time.Second)
				for _, kind := range []core.EventKind{core.EventRetry, core.EventEnded} {
					if !c.Saw(kind, func(e core.Event) bool { return errors.Is(e.Err, cause) }) {
						t.Errorf("no %s event has the handler's error", kind)
					}
				}
			})
		})
	}
}

func TestEventOfADiscardedTaskNamesItsHandler(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Enqueue(core.Task{Discard: true})
		time.Sleep(time.Second)
		if !c.Saw(core.EventEnded, func(e core.Event) bool { return e.Handler == "work" && e.Err == nil }) {
			t.Error("no event reports the success with its handler")
		}
	})
}

func TestCallsReportEachOutcomeOnce(t *testing.T) {
	t.Parallel()
	type call func(s *core.Scheduler, ctx context.Context, id string) error
	wait := func(s *core.Scheduler, ctx context.Context, id string) error {
		_, err := s.WaitTask(ctx, id)
		return err
	}
	bulk := func(s *core.Scheduler, ctx context.Context, _ string) error {
		change := core.TaskChange{Action: core.CancelTasks, Handler: "work", DryRun: true}
		_, dryErr := s.ChangeTasks(ctx, change)
		change.DryRun = false
		_, err := s.ChangeTasks(ctx, change)
		return errors.Join(dryErr, err)
	}
	for name, test := range map[string]struct {
		call call
		kind core.OutcomeKind
		err  error
	}{
		"WaitTask":    {wait, core.TimedOut, core.ErrTimeout},
		"CancelTask":  {(*core.Scheduler).CancelTask, core.Cancelled, core.ErrCancelled},
		"Delete":      {(*core.Scheduler).Delete, core.Cancelled, core.ErrCancelled},
		"ChangeTasks": {bulk, core.Cancelled, core.ErrCancelled},
	} {
		for _, lostReply := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/lost reply=", lostReply), func(t *testing.T) {
				t.Parallel()
				clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
					var drop atomic.Bool // loses the response to the next write of a job
					store := faultstore.Wrap(c.Store, faultstore.Rule{Methods: faultstore.Apply, LoseReply: true, If: func(call *faultstore.Call) bool {
						return faultstore.HasOps(call) && isJobKey(call.Keys[0]) && drop.Swap(false)
					}})
					s, err := core.New(store, &core.Options{OnEvent: c.Note})
					c.Must(err)
					due := c.Enqueue(core.Task{Deadline: time.Now().Add(time.Minute)})
					scheduled := c.Enqueue(core.Task{At: time.Now().Add(time.Minute), Deadline: time.Now().Add(2 * time.Minute)})
					time.Sleep(time.Second)
					for _, id := range []string{due.Job, scheduled.Job} {
						drop.Store(lostReply)
						c.Must(test.call(s, t.Context(), id))
						matches := func(e core.Event) bool {
							return e.Trigger.Job == id && e.Handler == "work" && e.Outcome.Kind == test.kind && errors.Is(e.Err, test.err)
						}
						if !c.Saw(core.EventEnded, matches) {
							t.Errorf("no event reports the end of %s", id)
						}
					}
					if len(c.Events) != 2 {
						t.Errorf("got the events %+v, want one for each task", c.Events)
					}
				})
			})
		}
	}
}

func TestListenerCanCallItsScheduler(t *testing.T) {
	t.Parallel()
	for _, running := range []bool{false, true} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			ids := c.EnqueueSeries(20, core.Task{At: time.Now().Add(time.Hour)})
			var s *core.Scheduler
			ended := 0 // unguarded, because events arrive one at a time
			s, err := core.New(c.Store, &core.Options{OnEvent: func(e core.Event) {
				if e.Kind != core.EventEnded {
					return
				}
				ended++
				if ended == 1 {
					c.Must(s.CancelTask(t.Context(), ids[0]))
				}
			}})
			c.Must(err)
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			if running {
				c.Running.Go(func() { c.Must(s.Run(ctx)) })
			}
			for _, id := range ids[1:] {
				c.Running.Go(func() { c.Must(s.CancelTask(t.Context(), id)) })
			}
			c.Running.Wait()
			if ended != len(ids) {
				t.Errorf("running=%v: got %d events, want %d", running, ended, len(ids))
			}
		})
	}
}

func TestLogEventsKeepsTheLog(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var log bytes.Buffer
		opts := core.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), LogEvents: true}
		p := c.Start(opts, func(context.Context, core.Run) error { return errors.New("refused") })
		c.Enqueue(core.Task{AtMostOnce: true})
		time.Sleep(5 * time.Second)
		c.Must(p.CancelTask(t.Context(), c.Enqueue(core.Task{At: time.Now().Add(time.Hour)}).Job))
		c.StopAll()
		onlyTheFailure := strings.Count(log.String(), "event=ended") == 1 && strings.Count(log.String(), "error=refused") == 1
		if n := c.Count(core.EventEnded); n != 2 || !onlyTheFailure {
			t.Errorf("got %d events and the log:\n%s", n, &log)
		}
	})
}

func TestTimeoutEventMatchesErrTimeout(t *testing.T) {
	wait := func(ctx context.Context, _ core.Run) error {
		<-ctx.Done()
		return ctx.Err()
	}
	clustertest.WithPods(t, 1, wait, func(t *testing.T, c *clustertest.Cluster) {
		c.EnqueueMany(1, core.Task{Timeout: time.Second, Retry: core.Retry{Max: 1, Delay: time.Second}})
		time.Sleep(10 * time.Second)
		both := func(ev core.Event) bool {
			return errors.Is(ev.Err, core.ErrTimeout) && errors.Is(ev.Err, context.Canceled)
		}
		if !c.Saw(core.EventRetry, both) || !c.Saw(core.EventEnded, both) {
			t.Error("an event lacks the timeout or the handler's error")
		}
	})
}

func TestTimeoutsMatchDeadlineExceeded(t *testing.T) {
	t.Parallel()
	wait := func(ctx context.Context, _ core.Run) error {
		<-ctx.Done()
		cause := context.Cause(ctx)
		if cause != core.ErrTimeout || !errors.Is(cause, context.DeadlineExceeded) { //nolint:errorlint // programs may compare with ==
			t.Errorf("the cause is %#v", cause)
		}
		return ctx.Err()
	}
	ignore := func(context.Context, core.Run) error {
		clustertest.AdvanceTime(15 * time.Second)
		return nil
	}
	snooze := func(context.Context, core.Run) error { return core.Snooze(time.Hour) }
	for name, test := range map[string]struct {
		handler  core.Handler
		task     core.Task
		deadline time.Duration
		event    core.EventKind
	}{
		"timeout":               {wait, core.Task{Timeout: time.Second, AtMostOnce: true}, time.Hour, core.EventEnded},
		"timeout with a retry":  {wait, core.Task{Timeout: time.Second}, time.Hour, core.EventRetry},
		"stuck handler":         {ignore, core.Task{Timeout: time.Second, AtMostOnce: true}, time.Hour, core.EventEnded},
		"deadline of a run":     {wait, core.Task{}, 5 * time.Second, core.EventEnded},
		"deadline of a snooze":  {snooze, core.Task{}, 5 * time.Second, core.EventEnded},
		"deadline without runs": {wait, core.Task{Queue: "unserved"}, 5 * time.Second, core.EventEnded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.WithPods(t, 1, test.handler, func(t *testing.T, c *clustertest.Cluster) {
				test.task.Deadline = time.Now().Add(test.deadline)
				c.Enqueue(test.task)
				time.Sleep(20 * time.Second)
				both := func(e core.Event) bool {
					return errors.Is(e.Err, core.ErrTimeout) && errors.Is(e.Err, context.DeadlineExceeded)
				}
				if !c.Saw(test.event, both) {
					t.Errorf("no %v event matches both errors", test.event)
				}
			})
		})
	}
}

func TestHandlersOwnTimeoutIsAFailure(t *testing.T) {
	t.Parallel()
	expired := func(context.Context, core.Run) error { return context.DeadlineExceeded }
	clustertest.WithPods(t, 1, expired, func(t *testing.T, c *clustertest.Cluster) {
		c.Enqueue(core.Task{Timeout: time.Minute, AtMostOnce: true})
		time.Sleep(5 * time.Second)
		failed := func(e core.Event) bool { return e.Outcome.Kind == core.Failed && !errors.Is(e.Err, core.ErrTimeout) }
		if !c.Saw(core.EventEnded, failed) {
			t.Error("the handler's error was mistaken for the run's timeout")
		}
	})
}
