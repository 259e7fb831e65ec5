package core_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// followPreviousRun fails the test unless each run comes after the previous one, and sees its checkpoint and
// its success.
func followPreviousRun(c *clustertest.Cluster) core.Handler {
	var previous atomic.Pointer[time.Time]
	previous.Store(&time.Time{})
	return func(ctx context.Context, run core.Run) error {
		var saved time.Time
		if !run.Checkpoint.IsZero() {
			if err := run.Checkpoint.Decode(&saved); err != nil {
				return err
			}
		}
		if want := *previous.Swap(&run.Fire); !saved.Equal(want) || !run.LastSuccess.Equal(want) || !run.Fire.After(want) {
			c.T.Errorf("%s follows the run for %v, but has the checkpoint %v and the last success %v", run, want, saved, run.LastSuccess)
		}
		return run.SaveCheckpoint(ctx, core.JSON(run.Fire))
	}
}

func TestRenamedJobKeepsItsState(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		work := followPreviousRun(c)
		release{version: "v1", jobs: declared("old old-paused"), work: work}.start(c)
		c.Must(c.Client().Pause(t.Context(), "old-paused", "corrupts data", time.Time{}))
		passFakeTime(20 * time.Second)

		v2 := release{version: "v2", jobs: declared("new new-paused"), work: work, renamed: map[string]string{"new": "old", "new-paused": "old-paused"}}
		first, second := v2.start(c), v2.start(c)
		expectRunning(c, "new", 2*time.Minute)
		expectStored(c, "new new-paused")
		expectPaused(c, "new-paused")

		c.ShutDown(first)
		c.ShutDown(second)
		passFakeTime(3 * time.Minute) // rolls back
		expectStored(c, "old old-paused")
		expectPaused(c, "old-paused")
		expectEveryFire(c, "old", "new")
	})
}

// The pod that renames the job dies at each of its writes. Another pod of either release takes over.
func TestInterruptedRenameLosesNothing(t *testing.T) {
	for writes := range int64(14) {
		for _, survivor := range []string{"old", "new"} {
			clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
				work := followPreviousRun(c)
				release{version: "v1", jobs: declared("old"), work: work}.start(c)
				passFakeTime(19 * time.Second)

				v2 := release{version: "v2", jobs: declared("new"), work: work, renamed: map[string]string{"new": "old"}}
				dying := v2
				var seen atomic.Int64
				dying.rules = []faultstore.Rule{
					{Methods: faultstore.Apply, If: func(call *faultstore.Call) bool {
						return faultstore.KeyPrefix("sync/")(call) || faultstore.KeyPrefix("job/")(call)
					}, Count: &seen},
					{Methods: faultstore.Requests, If: func(*faultstore.Call) bool { return seen.Load() > 1+writes }, Refuse: errCut},
				}
				dying.start(c).Kill()
				if survivor == "new" {
					v2.start(c)
				}
				passFakeTime(3 * time.Minute)
				expectStored(c, survivor)
				expectRunning(c, survivor, 10*time.Second)
			})
		}
	}
}

func TestSyncRejectsAnAmbiguousRename(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for _, renamed := range []map[string]string{{"missing": "x"}, {"a": "b"}, {"a": "x", "b": "x"}, {"a": ""}} {
			if _, err := c.Client().Sync(t.Context(), "app", declared("a b"), &core.SyncOptions{Renamed: renamed}); !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%v: got %v, want ErrInvalid", renamed, err)
			}
		}
		expectStored(c, "")
	})
}

func TestRollbackOfASecondRename(t *testing.T) {
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		work := followPreviousRun(c)
		v1 := release{version: "v1", jobs: declared("a"), work: work}.start(c)
		passFakeTime(20 * time.Second)
		release{version: "v2", jobs: declared("b"), work: work, renamed: map[string]string{"b": "a"}}.start(c)
		c.ShutDown(v1)
		passFakeTime(20 * time.Second)
		v3 := release{version: "v3", jobs: declared("c"), work: work, renamed: map[string]string{"c": "b"}}.start(c)
		passFakeTime(20 * time.Second)
		c.ShutDown(v3)
		passFakeTime(2 * time.Minute)
		expectStored(c, "b")
		expectEveryFire(c, "a", "b", "c")
	})
}

// Each attempt takes longer than the interval, so the job always runs and has a run waiting.
func TestRenameOfABusyJob(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var gauge clustertest.Gauge
		follow, take := followPreviousRun(c), gauge.During(7*time.Second)
		work := func(ctx context.Context, run core.Run) error { return errors.Join(take(ctx, run), follow(ctx, run)) }
		jobs := func(ids string) []core.Job {
			all := declared(ids)
			all[0].Overlap = core.OverlapQueue
			for i := range all[1:] {
				all[1+i].Schedule = core.Manual()
			}
			return all
		}
		old := release{version: "v1", jobs: jobs("old removed"), work: work}.start(c)
		passFakeTime(20 * time.Second)

		v2 := release{version: "v2", jobs: jobs("new"), work: work, renamed: map[string]string{"new": "old"}}
		v2.start(c)
		v2.start(c)
		if _, err := c.Client().Job(t.Context(), "removed"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("the rename has delayed a removal: %v", err)
		}
		passFakeTime(20 * time.Second)
		c.ShutDown(old)
		passFakeTime(30 * time.Second)
		expectStored(c, "new")
		if runs := len(c.Ran("new")); runs < 3 || gauge.Peak() != 1 {
			t.Errorf("the renamed job ran %d times, and %d runs overlapped", runs, gauge.Peak())
		}
	})
}

func TestRenameKeepsWaitingRuns(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		job := core.Job{ID: "old", Handler: "work", Schedule: core.Cron("0 0 * * *", "UTC"), Retry: core.Retry{Max: 1, Delay: time.Minute}}
		fail := func(context.Context, core.Run) error { return errors.New("failed") }
		passFakeTime(time.Hour)
		old := release{version: "v1", jobs: []core.Job{job}, work: fail}.start(c)
		manual := c.RunNow("old")
		passFakeTime(time.Second)
		days, err := c.Client().Backfill(t.Context(), "old", time.Now().AddDate(0, 0, -3), time.Now())
		c.Must(err)
		c.ShutDown(old)

		job.ID = "new"
		release{version: "v2", jobs: []core.Job{job}, renamed: map[string]string{"new": "old"}}.start(c)
		passFakeTime(5 * time.Minute)
		retried := slices.ContainsFunc(c.Ran("new"), func(r clustertest.Execution) bool { return r.Fire.Equal(manual.Fire) && r.Attempt == 2 })
		if got := c.Job("new").Counts.Succeeded; !retried || got != uint64(1+days) {
			t.Errorf("%d runs succeeded, want the retry and %d days: %v", got, days, c.Ran("new"))
		}
	})
}

func TestClientCannotRenameARunningJob(t *testing.T) {
	clustertest.WithPods(t, 1, clustertest.SlowJob("old", time.Minute), func(t *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("old"))
		c.RunNow("old")
		passFakeTime(time.Second)
		s, opts := newSyncer(c, c.Store), &core.SyncOptions{Renamed: map[string]string{"new": "old"}}
		if _, err := s.Sync(t.Context(), "app", declared("new"), opts); !errors.Is(err, core.ErrConflict) {
			t.Errorf("got %v, want ErrConflict", err)
		}
		passFakeTime(time.Minute)
		_, err := s.Sync(t.Context(), "app", declared("new"), opts)
		c.Must(err)
		expectStored(c, "new")
	})
}
