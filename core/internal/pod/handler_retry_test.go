package pod_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestLastAttemptIsTheOneThatEndsTheRun(t *testing.T) {
	t.Parallel()
	failure := errors.New("failed")
	for name, test := range map[string]struct {
		first    error
		deadline time.Duration
		want     []bool
	}{
		"retries":      {failure, time.Hour, []bool{false, false, true}},
		"snooze":       {core.Snooze(time.Second), time.Hour, []bool{false, false, false, true}},
		"interruption": {core.ErrInterrupted, time.Hour, []bool{false, false, false, true}},
		"deadline":     {failure, 20 * time.Second, []bool{false, true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			handler := func(_ context.Context, run core.Run) error {
				if run.Attempt == 1 {
					return test.first
				}
				return failure
			}
			clustertest.WithPods(t, 2, handler, func(t *testing.T, c *clustertest.Cluster) {
				c.Enqueue(core.Task{Retry: core.Retry{Max: 2}, Deadline: time.Now().Add(test.deadline)})
				time.Sleep(time.Minute)
				var got []bool
				for _, run := range c.Ran("") {
					got = append(got, run.LastAttempt)
				}
				if !slices.Equal(got, test.want) || len(c.FailedTasks()) != 1 {
					t.Errorf("LastAttempt was %v, want %v and a failed task", got, test.want)
				}
			})
		})
	}
}

func TestIdempotencyKeyChangesOnlyForNewWork(t *testing.T) {
	t.Parallel()
	fail := func(context.Context, core.Run) error { return errors.New("failed") }
	clustertest.WithPods(t, 2, fail, func(t *testing.T, c *clustertest.Cluster) {
		s, id := c.Client(), clustertest.Work.TaskID("a")
		task := core.Task{ID: "a", Retry: core.Retry{Max: 1, Delay: time.Hour}}
		debounced := task
		debounced.Debounce = time.Second
		must := func(_ core.Trigger, err error) { c.Must(err) }
		retry := func() { must(s.RetryTask(t.Context(), id)) }
		reschedule := func() { must(s.RescheduleTask(t.Context(), id, time.Time{})) }
		var keys []string
		for i, step := range []struct {
			name string
			key  int // position among the distinct keys
			do   func()
		}{
			{"enqueue", 0, func() { c.Enqueue(task) }},
			{"early retry", 0, retry},
			{"manual retry", 0, retry},
			{"reschedule", 0, reschedule},
			{"postpone, edit and reschedule", 0, func() {
				must(s.RescheduleTask(t.Context(), id, time.Now().Add(time.Hour)))
				c.Must(s.Edit(t.Context(), id, func(j *core.Job) error {
					j.Priority = 1
					return nil
				}))
				reschedule()
			}},
			{"debounce", 1, func() { c.Enqueue(debounced) }},
			{"early retry", 1, retry},
			{"debounce a waiting manual retry", 2, func() {
				c.StopAll()
				retry()
				c.Enqueue(debounced)
				c.Start(core.Options{}, fail)
			}},
			{"reschedule", 2, reschedule},
			{"cancel and enqueue", 3, func() {
				c.Must(s.CancelTask(t.Context(), id))
				c.Enqueue(task)
			}},
		} {
			step.do()
			time.Sleep(10 * time.Second)
			runs := c.Ran(id)
			if len(runs) != i+1 {
				t.Fatalf("%s: %d attempts, want %d", step.name, len(runs), i+1)
			}
			if step.key == len(keys) {
				keys = append(keys, runs[i].String())
			}
			if got := runs[i].IdempotencyKey(); slices.Index(keys, got) != step.key {
				t.Errorf("%s: the key is %s, want number %d of %v", step.name, got, step.key, keys)
			}
		}
	})
}

func TestRetryAfterSpreadsRetriesAndIsNeverEarly(t *testing.T) {
	t.Parallel()
	const asked = 30 * time.Second
	throttled := func(_ context.Context, run core.Run) error {
		if run.Attempt == 1 {
			return core.RetryAfter(errors.New("throttled"), asked)
		}
		return nil
	}
	for deadline, spread := range map[time.Duration]time.Duration{time.Hour: asked / 2, asked + 8*time.Second: 4 * time.Second} {
		clustertest.WithPods(t, 1, throttled, func(t *testing.T, c *clustertest.Cluster) {
			ids := c.EnqueueSeries(100, core.Task{Retry: core.Retry{Jitter: 0.5}, Deadline: time.Now().Add(deadline)})
			time.Sleep(time.Minute)
			var waits []time.Duration
			for _, id := range ids {
				runs := c.Ran(id)
				if len(runs) != 2 {
					t.Fatalf("%s had %d attempts, want 2", id, len(runs))
				}
				waits = append(waits, runs[1].At.Sub(runs[0].At))
			}
			first, last := slices.Min(waits), slices.Max(waits)
			if first < asked || last > asked+spread+time.Second || last-first < spread/2 {
				t.Errorf("the retries waited %v to %v, want %v to %v", first, last, asked, asked+spread)
			}
		})
	}
}
