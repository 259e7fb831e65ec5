package core_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestImportKeepsProgress(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		every := func(id string, maxRuns int) core.Job {
			return core.Job{ID: id, Handler: "work", Schedule: core.Every(10 * time.Second), MaxRuns: maxRuns}
		}
		jobs := []core.Job{reminder("done", time.Second), every("finished", 2), every("half", 4), every("skipped", 0), every("unskipped", 0)}
		c.Put(jobs...)
		time.Sleep(20 * time.Second)
		skipNext(c, "skipped")
		for range 40 { // more skips than the record stores as separate ranges
			skipNext(c, "unskipped")
		}
		o := core.PutOptions{Progress: map[string]core.Progress{}}
		for _, j := range jobs {
			o.Progress[j.ID] = c.Job(j.ID).Progress
		}

		to := clustertest.New(t)
		defer to.StopAll()
		to.Start(core.Options{}, nil)
		to.Must(importJobs(t.Context(), to.Client(), o, jobs...))
		if got, want := to.Job("unskipped").Next, c.Job("unskipped").Next; !got.Equal(want) {
			t.Errorf("the next fire time is %v, want %v", got, want)
		}
		_, err := to.Client().Unskip(t.Context(), "unskipped")
		to.Must(err)
		time.Sleep(50 * time.Second)
		for id, want := range map[string]int{"reminder": 0, "finished": 0, "half": 2, "skipped": 4, "unskipped": 5} {
			to.WantRuns(id, want)
		}
		if n := to.Job("unskipped").Counts; n.Fires != 5 {
			t.Errorf("undone skips are still counted: %+v", n)
		}
	})
}

func TestImportRunsAnOverdueOneOff(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		from, job := clustertest.New(t), reminder("due", time.Second)
		from.Put(job)
		time.Sleep(2 * time.Minute)
		o := core.PutOptions{Progress: map[string]core.Progress{job.ID: from.Job(job.ID).Progress}}
		for range 2 {
			c.Must(importJobs(t.Context(), c.Client(), o, job))
			time.Sleep(5 * time.Second)
		}
		wantPayloads(c, job.ID, "due")
	})
}

func TestProgressOmitsRunsThatHaveNotStarted(t *testing.T) {
	clustertest.WithPods(t, 1, clustertest.SlowJob("hog", 90*time.Second), func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "hog", Handler: "work", Schedule: core.Manual(), Group: "g"},
			core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Group: "g", MaxRuns: 1})
		c.RunNow("hog")
		for want, wait := range []time.Duration{70 * time.Second, 30 * time.Second} {
			time.Sleep(wait)
			c.WantRuns("job", want)
			if got := c.Job("job").Progress.Runs; got != want {
				t.Errorf("the progress counts %d runs, want %d", got, want)
			}
		}
	})
}
