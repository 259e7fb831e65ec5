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
)

func TestHeavy_SnoozeUsesNoRetry(t *testing.T) {
	const snoozes = 25 // more than the attempts that a record keeps
	clustertest.WithPods(t, 2, func(_ context.Context, run core.Run) error {
		if run.Attempt == 1 || run.Attempt > 1+snoozes {
			return errors.New("broken")
		}
		return core.Snooze(time.Minute)
	}, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{Retry: core.Retry{Max: 2, Delay: time.Second}}).Job
		time.Sleep(30 * time.Second)
		if p := c.Job(id).Pending; len(p) != 1 || p[0].State != core.RunWaiting || p[0].Attempts[0].Snoozed || !p[0].Attempts[1].Snoozed {
			t.Errorf("while snoozed: %+v", p)
		}
		time.Sleep(snoozes * time.Minute)
		ran := c.Ran(id)
		if n := c.Job(id).Counts; len(ran) != 3+snoozes || n.Failed != 1 || n.Fires != 1 {
			t.Fatalf("%d attempts: %+v", len(ran), n)
		}
		if gap := ran[2].At.Sub(ran[1].At); gap != time.Minute {
			t.Errorf("a snooze of a minute lasted %v", gap)
		}
	})
}

func TestSnoozeOfADeletedJobEndsTheRun(t *testing.T) {
	clustertest.WithPods(t, 1, func(context.Context, core.Run) error {
		time.Sleep(2 * time.Second)
		return core.Snooze(0)
	}, func(t *testing.T, c *clustertest.Cluster) {
		id := c.Enqueue(core.Task{}).Job
		time.Sleep(time.Second)
		c.Must(c.Client().Delete(t.Context(), id))
		time.Sleep(time.Minute)
		if len(c.Ran(id)) != 1 || !c.Saw(core.EventEnded, func(e core.Event) bool { return e.Outcome.Kind == core.Cancelled }) {
			t.Errorf("%d attempts ran", len(c.Ran(id)))
		}
	})
}

func TestHeavy_LastSuccessOutlivesFailuresAndBackfills(t *testing.T) {
	for name, job := range map[string]core.Job{"default": {}, "no history": {Keep: -1}, "every pod": {EveryPod: "all"}} {
		t.Run(name, func(t *testing.T) {
			var broken atomic.Bool
			clustertest.WithPods(t, 2, func(_ context.Context, run core.Run) error {
				if broken.Load() && run.Cause != core.CauseBackfill {
					return errors.New("broken")
				}
				return nil
			}, func(t *testing.T, c *clustertest.Cluster) {
				job.ID, job.Handler, job.Schedule = "digest", "work", core.Every(2*time.Second)
				c.Put(job)
				time.Sleep(5 * time.Second)
				broken.Store(true)
				good := c.Ran("")
				want := good[len(good)-1].Fire.Truncate(time.Millisecond)
				if !good[0].LastSuccess.IsZero() || !good[len(good)-1].LastSuccess.Equal(want.Add(-2*time.Second)) {
					t.Errorf("successful runs: %+v", good)
				}
				time.Sleep(time.Minute)
				_, err := c.Client().Backfill(t.Context(), "digest", want.Add(-4*time.Second), want)
				c.Must(err)
				time.Sleep(8 * time.Minute) // more failures than any history keeps
				for _, r := range c.Ran("")[len(good):] {
					if !r.LastSuccess.Equal(want) {
						t.Fatalf("%v: the last success is %v, want %v", r.Trigger, r.LastSuccess, want)
					}
				}
			})
		})
	}
}

func TestCheckpointReachesTheNextAttemptAndRun(t *testing.T) {
	clustertest.WithPods(t, 2, func(ctx context.Context, run core.Run) error {
		var n int
		if err := errors.Join(run.Checkpoint.Decode(&n), run.SaveCheckpoint(ctx, core.JSON(n+1))); err != nil {
			t.Error(err)
		}
		if run.Attempt == 1 {
			return errors.New("broken")
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		job := core.Job{ID: "export", Handler: "work", Schedule: core.Every(5 * time.Second), Retry: core.Retry{Max: 1, Delay: time.Second}}
		c.Put(job)
		time.Sleep(31 * time.Second)
		ran := c.Ran("")
		for i, r := range ran {
			var n int
			if c.Must(r.Checkpoint.Decode(&n)); n != i {
				t.Fatalf("attempt %d read the checkpoint %d", i, n)
			}
		}
		if err := ran[0].SaveCheckpoint(t.Context(), core.JSON(0)); !errors.Is(err, core.ErrFenced) || len(ran) != 12 {
			t.Errorf("%d attempts ran; one that has ended saved a checkpoint: %v", len(ran), err)
		}
		c.Must(c.Client().Delete(t.Context(), "export"))
		c.Put(job)
		if time.Sleep(5 * time.Second); !c.Ran("")[len(ran)].Checkpoint.IsZero() {
			t.Error("a re-created job inherited the checkpoint")
		}
	})
}

func TestCheckpointIsFenced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		c.Start(core.Options{}, clustertest.UntilCancelled)
		c.Put(core.Job{ID: "a", Handler: "work", Schedule: core.Every(time.Second), Overlap: core.OverlapAllow, MaxRuns: 2})
		time.Sleep(5 * time.Second)
		older, newer, ctx := c.Ran("")[0], c.Ran("")[1], t.Context()
		c.Must(older.SaveCheckpoint(ctx, core.Bytes([]byte(strings.Repeat("x", core.MaxCheckpoint)))))
		if err := older.SaveCheckpoint(ctx, core.Bytes(make([]byte, core.MaxCheckpoint+1))); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("a checkpoint over the limit: %v", err)
		}
		c.Must(newer.SaveCheckpoint(ctx, core.JSON(2)))
		if err := older.SaveCheckpoint(ctx, core.JSON(1)); !errors.Is(err, core.ErrFenced) {
			t.Errorf("an older run overwrote the checkpoint: %v", err)
		}
	})
}
