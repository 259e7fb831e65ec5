package core_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A release is one version of a program. Its pods are named after the version.
type release struct {
	version string
	jobs    []core.Job
	renamed map[string]string
	work    core.Handler
	rules   []faultstore.Rule
}

// sync returns a pod that has declared its jobs, but does not run yet.
func (r release) sync(c *clustertest.Cluster) *clustertest.Pod {
	c.T.Helper()
	p := &clustertest.Pod{Done: make(chan struct{}), Store: c.Store.Connect()}
	store := faultstore.Wrap(clustertest.Network(p.Store, time.Millisecond), r.rules...)
	s, err := core.New(store, &core.Options{Name: r.version, Version: r.version, Logger: slog.New(slog.DiscardHandler)})
	c.Must(err)
	p.Scheduler = s
	s.Handle("work", func(ctx context.Context, run core.Run) error {
		c.Mu.Lock()
		c.Runs = append(c.Runs, clustertest.Execution{Run: run, At: time.Now()})
		c.Mu.Unlock()
		if r.work == nil {
			return nil
		}
		return r.work(ctx, run)
	})
	_, err = s.Sync(c.T.Context(), "app", r.jobs, &core.SyncOptions{Renamed: r.renamed})
	c.Must(err)
	return p
}

func (r release) start(c *clustertest.Cluster) *clustertest.Pod {
	c.T.Helper()
	p := r.sync(c)
	ctx, stop := context.WithCancel(c.T.Context())
	p.Stop = stop
	c.Pods = append(c.Pods, p)
	c.Running.Go(func() {
		p.Err = p.Run(ctx)
		close(p.Done)
	})
	passFakeTime(2 * time.Second)
	return p
}

// withPayload returns n jobs whose payload is a JSON object with one field.
func withPayload(n int, field string) []core.Job {
	jobs := make([]core.Job, n)
	for i := range jobs {
		jobs[i] = core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.Every(5 * time.Second), Payload: core.JSON(map[string]int{field: i})}
	}
	return jobs
}

func fieldOf(c *clustertest.Cluster, run *core.Run) string {
	c.T.Helper()
	var payload map[string]int
	c.Must(run.Payload.Decode(&payload))
	for field := range payload {
		return field
	}
	return ""
}

// expectEveryFire checks that the runs of the given IDs together have one for each fire time.
func expectEveryFire(c *clustertest.Cluster, ids ...string) {
	c.T.Helper()
	var fires []time.Time
	for _, id := range ids {
		for _, run := range c.Ran(id) {
			fires = append(fires, run.Fire)
		}
	}
	slices.SortFunc(fires, time.Time.Compare)
	if len(fires) == 0 || time.Since(fires[len(fires)-1]) > 45*time.Second {
		c.T.Fatalf("%q has stopped running after %d runs", ids, len(fires))
	}
	for i := 1; i < len(fires); i++ {
		if fires[i].Sub(fires[i-1]) != 5*time.Second {
			c.T.Fatalf("%q ran for %v and then for %v", ids, fires[i-1], fires[i])
		}
	}
}

func TestPodRunsOnlyThePayloadsOfItsRelease(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		v1 := release{version: "days", jobs: withPayload(30, "days")}
		v2 := release{version: "keep_days", jobs: withPayload(40, "keep_days")}
		v1.start(c)
		v1.start(c)
		passFakeTime(20 * time.Second)
		canary := v2.start(c)
		passFakeTime(2 * time.Minute)
		for _, job := range v2.jobs {
			expectEveryFire(c, job.ID)
		}

		v1.start(c)
		c.ShutDown(canary)
		passFakeTime(3 * time.Minute) // rolls back
		for _, job := range v1.jobs {
			expectEveryFire(c, job.ID)
		}
		for _, run := range c.Ran("") {
			if field := fieldOf(c, &run.Run); field != run.Pod {
				t.Fatalf("a pod that reads %q ran %s with %q", run.Pod, run.Job, field)
			}
		}
		c.CheckOnce()
	})
}

func TestEditedPayloadOfADeclaredJobIsUsed(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		release{version: "v1", jobs: withPayload(1, "declared")}.start(c)
		c.Must(c.Client().Edit(t.Context(), "job-0", func(job *core.Job) error {
			job.Payload = core.JSON(map[string]int{"edited": 0})
			return nil
		}))
		passFakeTime(20 * time.Second)
		runs := c.Ran("job-0")
		if field := fieldOf(c, &runs[len(runs)-1].Run); field != "edited" {
			t.Errorf("the last run has the payload %q", field)
		}
	})
}

// One pod has reloaded its configuration, and the other has not.
func TestPodsOfOneReleaseShareTheNewestPayloads(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		release{version: "v1", jobs: withPayload(20, "old")}.start(c)
		release{version: "v1", jobs: withPayload(20, "new")}.start(c)
		from := len(c.Ran(""))
		passFakeTime(20 * time.Second)
		for _, run := range c.Ran("")[from:] {
			if field := fieldOf(c, &run.Run); field != "new" {
				t.Fatalf("%s ran with the payload %q", run.Job, field)
			}
		}
		expectEveryFire(c, "job-0")
	})
}

func expectPaused(c *clustertest.Cluster, id string) {
	c.T.Helper()
	if paused := c.Job(id).Paused; paused == nil || paused.Reason != "corrupts data" {
		c.T.Fatalf("%s has the pause %+v", id, paused)
	}
}

func TestReleaseThatNeverRanRemovesNothing(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		release{version: "v1", jobs: declared("former kept paused plain")}.start(c)
		c.Must(c.Client().Pause(t.Context(), "paused", "corrupts data", time.Time{}))
		release{version: "v2", jobs: declared("kept renamed"), renamed: map[string]string{"renamed": "former"}}.sync(c)
		for range 6 {
			expectStored(c, "former kept paused plain")
			expectRunning(c, "former kept plain", 30*time.Second)
		}
		expectPaused(c, "paused")
		expectEveryFire(c, "plain")
	})
}

func TestRollbackRestoresThePauseOfARemovedJob(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		release{version: "v1", jobs: declared("kept paused")}.start(c)
		c.Must(c.Client().Pause(t.Context(), "paused", "corrupts data", time.Time{}))
		runs := len(c.Ran("paused"))
		canary := release{version: "v2", jobs: declared("kept")}.start(c)
		expectStored(c, "kept")
		canary.Kill()
		passFakeTime(3 * time.Minute)
		expectPaused(c, "paused")
		c.WantRuns("paused", runs)

		// The pause is restored only once.
		c.Must(c.Client().Resume(t.Context(), "paused"))
		release{version: "v3", jobs: declared("kept paused")}.start(c)
		expectRunning(c, "kept paused", 2*time.Minute)
	})
}

func TestSyncWarnsOfPausesThatItCannotRemember(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var logged strings.Builder
		s, err := core.New(c.Store, &core.Options{Logger: slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		c.Must(err)
		jobs := withPayload(2000, "field")
		_, err = s.Sync(t.Context(), "app", jobs, nil)
		c.Must(err)
		for _, job := range jobs {
			c.Must(s.Pause(t.Context(), job.ID, "corrupts data", time.Time{}))
		}
		syncJobs(c, s, "kept")
		expectStored(c, "kept")
		if got := logged.String(); strings.Count(got, "WARN") != 1 || !strings.Contains(got, "pause them again") {
			t.Errorf("the log is %q", got)
		}
	})
}
