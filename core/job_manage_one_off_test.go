package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func reminder(payload string, in time.Duration) core.Job {
	return core.Job{
		ID: "reminder", Handler: "work", Payload: core.Bytes([]byte(payload)), Schedule: core.At(time.Now().Add(in)),
		Retry: core.Retry{Max: 3, Delay: 10 * time.Second}, Recover: core.RecoverRerun,
	}
}

// failOld fails the payload "old" after d, and succeeds for any other.
func failOld(d time.Duration) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		if string(run.Payload.Bytes()) != "old" {
			return nil
		}
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return errors.New("old fails")
	}
}

func wantPayloads(c *clustertest.Cluster, id string, want ...string) {
	c.T.Helper()
	var got []string
	for _, r := range c.Ran(id) {
		got = append(got, string(r.Payload.Bytes()))
	}
	if !slices.Equal(got, want) {
		c.T.Errorf("handlers received %q, want %q", got, want)
	}
}

func TestReplacedOneOffRunsOnceAndNotEarly(t *testing.T) {
	for _, recreate := range []bool{false, true} {
		for _, during := range []string{"attempt", "retry wait", "attempt on a dying pod"} {
			t.Run(fmt.Sprintf("recreate=%t/%s", recreate, during), func(t *testing.T) {
				clustertest.WithPods(t, 1, failOld(5*time.Second), func(t *testing.T, c *clustertest.Cluster) {
					c.Put(reminder("old", time.Second))
					time.Sleep(2 * time.Second)
					if during == "retry wait" {
						time.Sleep(6 * time.Second)
					}
					if recreate {
						c.Must(c.Client().Delete(t.Context(), "reminder"))
					}
					c.Put(reminder("new", 2*time.Minute))
					if during == "attempt on a dying pod" {
						c.Pods[0].Kill()
						c.Start(core.Options{Name: "next"}, nil)
					}
					time.Sleep(time.Minute)
					wantPayloads(c, "reminder", "old")
					time.Sleep(2 * time.Minute)
					wantPayloads(c, "reminder", "old", "new")
				})
			})
		}
	}
}

func TestOneOffWaitsForTheRunBeforeIt(t *testing.T) {
	clustertest.WithPods(t, 1, failOld(3*time.Minute), func(_ *testing.T, c *clustertest.Cluster) {
		c.Put(reminder("old", time.Second))
		time.Sleep(2 * time.Second)
		moved := reminder("new", time.Second)
		moved.Retry, moved.Misfire.Mode = core.Retry{}, core.MisfireSkip
		c.Put(moved)
		time.Sleep(4 * time.Minute)
		wantPayloads(c, "reminder", "old", "new")
	})
}

func importJobs(ctx context.Context, s *core.Scheduler, o core.PutOptions, jobs ...core.Job) error {
	var errs []error
	for r, err := range s.PutAll(ctx, jobs, o) {
		errs = append(errs, err, r.Err)
	}
	return errors.Join(errs...)
}

func TestLateOneOffRunsOnce(t *testing.T) {
	for name, put := range map[string]func(context.Context, *core.Scheduler, core.Job) error{
		"Put":    func(ctx context.Context, s *core.Scheduler, j core.Job) error { return s.Put(ctx, j) },
		"Create": func(ctx context.Context, s *core.Scheduler, j core.Job) error { return s.Create(ctx, j) },
		"PutAll": func(ctx context.Context, s *core.Scheduler, j core.Job) error {
			return importJobs(ctx, s, core.PutOptions{}, j)
		},
		"Edit": func(ctx context.Context, s *core.Scheduler, j core.Job) error {
			return errors.Join(s.Put(ctx, reminder("old", time.Hour)), s.Edit(ctx, j.ID, func(old *core.Job) error { *old = j; return nil }))
		},
	} {
		for _, late := range []time.Duration{0, 5 * time.Millisecond, time.Minute} {
			t.Run(fmt.Sprint(name, "/", late), func(t *testing.T) {
				clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
					job := reminder("new", -late)
					c.Must(put(t.Context(), c.Client(), job))
					time.Sleep(3 * time.Second)
					c.Put(job)
					c.Must(c.Client().Delete(t.Context(), job.ID))
					c.Must(importJobs(t.Context(), c.Client(), core.PutOptions{}, job))
					time.Sleep(3 * time.Second)
					wantPayloads(c, job.ID, "new")
				})
			})
		}
	}
}

func TestOneOffThatCannotRunIsRefused(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		if err := c.Client().Put(t.Context(), reminder("late", -time.Minute-time.Millisecond)); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("more than a minute late: %v", err)
		}
		c.Put(reminder("first", time.Second))
		time.Sleep(2 * time.Second)
		if err := importJobs(t.Context(), c.Client(), core.PutOptions{}, reminder("earlier", -5*time.Second)); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("before the previous fire time: %v", err)
		}
	})
}

func TestRunOfDeletedJobCanBeCancelled(t *testing.T) {
	clustertest.WithPods(t, 1, failOld(time.Hour), func(t *testing.T, c *clustertest.Cluster) {
		c.Put(reminder("old", time.Second))
		time.Sleep(11 * time.Minute)
		s := c.Client()
		c.Must(s.Delete(t.Context(), "reminder"))
		c.Must(s.Cancel(t.Context(), c.Ran("")[0].Trigger, "unwanted"))
		time.Sleep(10 * time.Second)
		var kinds []core.OutcomeKind
		for o, err := range s.Outcomes(t.Context(), core.OutcomeQuery{Job: "reminder"}) {
			c.Must(err)
			kinds = append(kinds, o.Kind)
		}
		if !slices.Equal(kinds, []core.OutcomeKind{core.Cancelled}) {
			t.Errorf("outcomes are %v", kinds)
		}
	})
}

func TestPauseNeverShortensAPause(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		for id, until := range map[string]time.Time{"indefinite": {}, "longer": time.Now().Add(time.Hour)} {
			c.Put(core.Job{ID: id, Handler: "work", Schedule: core.Every(10 * time.Second)})
			c.Must(c.Client().Pause(t.Context(), id, "corrupts data", until))
			c.Must(c.Client().Pause(t.Context(), id, "deploy", time.Now().Add(time.Second)))
			time.Sleep(time.Minute)
			if p := c.Job(id).Paused; p == nil || p.Reason != "corrupts data" || len(c.Ran(id)) > 0 {
				t.Errorf("%s: pause is %+v after %d runs", id, p, len(c.Ran(id)))
			}
		}
	})
}
