package faults_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/test/internal/backdate"
)

// workload returns the jobs, which fire until they are paused. Half of the jobs are rerun if their
// pod dies. In each half, a third of the jobs are claimed at the fire time instead of ahead of it.
func (s *testEnv) workload() []core.Job {
	jobs := make([]core.Job, faultJobs)
	for i := range jobs {
		j := core.Job{ID: fmt.Sprintf("abandon/%d", i), Handler: "record", NotBefore: s.from}
		j.Schedule = core.Every(time.Second).From(time.UnixMilli(int64(i * 1000 / faultJobs)))
		if i%2 == 1 {
			j.ID, j.Recover = fmt.Sprintf("rerun/%d", i), core.RecoverRerun
		}
		if i%3 == 0 {
			j.Claim = core.ClaimAt
		}
		if s.catchesUp {
			j.Misfire.After = time.Hour
		}
		jobs[i] = j
	}
	return jobs
}

// putJobs waits for the pods and creates the jobs.
func (s *testEnv) putJobs() {
	s.t.Helper()
	s.client(s.waitForPods)
	store := connect(s.t, s.backend)
	defer store.Close()
	s.from = time.Now().Add(2 * time.Second).UTC().Truncate(time.Second)
	putBackdated(s.t, store, s.workload())
}

// putBackdated stores jobs that begin at their NotBefore time, however long the write takes.
func putBackdated(t *testing.T, store core.Store, jobs []core.Job) {
	t.Helper()
	c, err := backdate.Client(store)
	if err != nil {
		t.Fatal(err)
	}
	waitfor.Success(t, "the jobs are stored", func() error { return c.Put(t.Context(), jobs...) })
}

// endJobs pauses the jobs and waits until their runs have ended. If a run never ends, the verdict
// reports it as unaccounted for.
func (s *testEnv) endJobs() {
	s.t.Helper()
	s.client(func(ctx context.Context, c *core.Scheduler) {
		pauseJobs(s.t, c, s.workload())
		err := waitfor.Poll(ctx, func() error {
			_, err := settledJobs(ctx, c)
			return err
		})
		if err != nil {
			s.t.Errorf("waiting until all triggers have their outcomes: %v", err)
		}
	})
}

// pauseJobs pauses all the given jobs at about the same time.
func pauseJobs(t *testing.T, c *core.Scheduler, jobs []core.Job) {
	t.Helper()
	waitfor.Success(t, "the jobs are paused", func() error {
		var wg sync.WaitGroup
		errs := make([]error, len(jobs))
		for i := range jobs {
			wg.Go(func() { errs[i] = c.Pause(t.Context(), jobs[i].ID, "", time.Time{}) })
		}
		wg.Wait()
		return errors.Join(errs...)
	})
}

// listJobs returns all job records.
func listJobs(ctx context.Context, c *core.Scheduler) ([]core.JobStatus, error) {
	var jobs []core.JobStatus
	for js, err := range c.Jobs(ctx, core.JobQuery{}) {
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, js)
	}
	return jobs, nil
}

// settledJobs is like listJobs but returns an error if a run is still pending.
func settledJobs(ctx context.Context, c *core.Scheduler) ([]core.JobStatus, error) {
	jobs, err := listJobs(ctx, c)
	for i := range jobs {
		if n := jobs[i].Counts.Pending; n > 0 {
			return nil, fmt.Errorf("%s has %d pending runs", jobs[i].ID, n)
		}
	}
	return jobs, err
}

// read loads the records of the paused jobs into s.jobs, and sets their NotAfter times.
func (s *testEnv) read() {
	s.t.Helper()
	s.client(func(ctx context.Context, c *core.Scheduler) {
		waitfor.Success(s.t, "the jobs are read", func() (err error) {
			s.jobs, err = listJobs(ctx, c)
			return err
		})
	})
	if len(s.jobs) != faultJobs {
		s.t.Errorf("there are %d jobs, not %d", len(s.jobs), faultJobs)
	}
	for i := range s.jobs {
		js := &s.jobs[i]
		if js.Paused == nil {
			s.t.Fatalf("%s is no longer paused", js.ID)
		}
		js.NotAfter = scheduleEnd(js)
	}
}

// scheduleEnd returns the time up to which a paused job must account for every fire time. That is
// the time of the pause, unless a pod had already claimed a later fire time.
func scheduleEnd(js *core.JobStatus) time.Time {
	times := []time.Time{js.Paused.Since}
	for i := range js.Recent {
		times = append(times, js.Recent[i].Fire, js.Recent[i].Through)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// expectedRuns describes the jobs for the checks of the execution log.
func (s *testEnv) expectedRuns() evidence.Run {
	run := evidence.Run{ID: "run", Started: s.from.Add(-time.Hour), Pods: len(s.pods)}
	for i := range s.jobs {
		js := &s.jobs[i]
		j := evidence.Job{Job: js.ID, Schedule: js.Schedule.String(), From: js.NotBefore, To: js.NotAfter, Attempts: 1}
		if js.Recover == core.RecoverRerun {
			j.Attempts = 4
		}
		run.Jobs = append(run.Jobs, j)
	}
	return run
}
