package pod_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The tests in this file check that nothing keeps a healthy pod from storing its outcomes and claim
// renewals. Another pod would repeat the run or record it as lost.

// A job's next run waits for a slot request that gets no response.
func TestSlotRequestDoesNotDelayOutcomesOrRenewals(t *testing.T) {
	for _, length := range []time.Duration{3 * time.Second, time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			defer c.StopAll()
			var g clustertest.Gauge
			var down atomic.Bool
			store := connect(c, refuseReads("group/", &down))
			c.StartWith(store, core.Options{Name: "first"}, g.During(length))
			time.Sleep(2 * time.Second)
			job := grouped(1, 5, core.Manual())[0]
			job.Overlap, job.Recover = core.OverlapAllow, core.RecoverRerun
			c.Put(job)
			c.RunNow(job.ID)
			time.Sleep(time.Second)
			down.Store(true)
			c.RunNow(job.ID)
			c.StartWith(store, core.Options{Name: "second"}, g.During(length))
			time.Sleep(length + time.Second)
			if n := c.Job(job.ID).Counts; n.Succeeded != 1 {
				t.Errorf("a run of %v has ended, but the counts are %+v", length, n)
			}
			down.Store(false)
			time.Sleep(length + 30*time.Second)
			if n := c.Job(job.ID).Counts; n.Succeeded != 2 || len(c.Ran(job.ID)) != 2 {
				t.Errorf("2 runs of %v were executed %d times: %+v", length, len(c.Ran(job.ID)), n)
			}
		})
	}
}

// One pod finishes a run while another pod holds the job and waits for a slot for the next run.
func TestGroupRunEndsWhileAnotherPodHoldsTheJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var g clustertest.Gauge
		c.Start(core.Options{Name: "first", Concurrency: 1}, g.During(4*time.Second))
		time.Sleep(2 * time.Second)
		job := grouped(1, 1, core.Manual())[0]
		job.Overlap, job.Recover = core.OverlapAllow, core.RecoverRerun
		c.Put(job)
		c.RunNow(job.ID)
		time.Sleep(100 * time.Millisecond) // the first pod claims the run before the second pod exists
		c.Start(core.Options{Name: "second"}, g.During(4*time.Second))
		time.Sleep(1900 * time.Millisecond)
		c.RunNow(job.ID)
		time.Sleep(3 * time.Second)
		if n := c.Job(job.ID).Counts; n.Succeeded != 1 {
			t.Errorf("the first run has ended, but the counts are %+v", n)
		}
		time.Sleep(time.Minute)
		runs := c.Ran(job.ID)
		if len(runs) != 2 {
			t.Fatalf("2 runs were executed as %+v", runs)
		}
		if runs[0].Pod != "first" || g.Peak() != 1 {
			t.Errorf("the first run was on the pod %s, and %d runs overlapped", runs[0].Pod, g.Peak())
		}
	})
}

// One run of a job is on a dead pod, and its published output cannot be read.
func TestOutputReadDoesNotDelayRenewals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var g clustertest.Gauge
		dying := c.Start(core.Options{Name: "dying", Concurrency: 1}, g.During(time.Hour))
		time.Sleep(2 * time.Second)
		c.Put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), Overlap: core.OverlapAllow})
		c.RunNow("a")
		time.Sleep(time.Second)
		var down atomic.Bool
		store := connect(c, refuseReads("output/", &down))
		down.Store(true)
		c.StartWith(store, core.Options{Name: "healthy"}, g.During(time.Minute))
		time.Sleep(2 * time.Second)
		c.RunNow("a")
		time.Sleep(2 * time.Second)
		dying.Kill()
		time.Sleep(time.Minute)
		if n := c.Job("a").Counts; n.Succeeded != 1 || n.Lost != 1 {
			t.Errorf("%+v", n)
		}
	})
}

// A pod holds the entry of an every-pod job when its only slot fills up. Another pod then assigns it a run.
func TestFullPodAcceptsItsAssignedRun(t *testing.T) {
	for offset := range 4 { // the pod that holds the entry depends on the second
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			defer c.StopAll()
			work := func(ctx context.Context, r core.Run) error {
				if r.Job == "long" {
					return new(clustertest.Gauge).During(time.Minute)(ctx, r)
				}
				return nil
			}
			c.Start(core.Options{Name: "full", Concurrency: 1, Queues: []string{core.DefaultQueue, "long"}}, work)
			c.Start(core.Options{Name: "free"}, work)
			at := time.Now().Add(time.Duration(5+offset)*time.Second + 500*time.Millisecond)
			c.Put(core.Job{ID: "everywhere", Handler: "work", Schedule: core.At(at), EveryPod: "all"},
				core.Job{ID: "long", Handler: "work", Schedule: core.At(at.Add(-200 * time.Millisecond)), Queue: "long"})
			time.Sleep(2 * time.Minute)
			if n := c.Job("everywhere").Counts; n.Succeeded != 2 {
				t.Errorf("offset %d: %+v", offset, n)
			}
		})
	}
}

// A job is edited during a run, and its record disappears before the pod has read the new definition.
func TestMissingDefinitionDoesNotBlockADrain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var g clustertest.Gauge
		var down atomic.Bool
		store := connect(c, noWatch, refuseReads("job/", &down))
		job := core.Job{ID: "a", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))}
		c.Put(job)
		p := c.StartWith(store, core.Options{}, g.During(2*time.Second))
		time.Sleep(3 * time.Second)
		down.Store(true)
		job.Timeout = time.Hour
		c.Put(job)
		time.Sleep(1300 * time.Millisecond)
		a, err := c.Store.Apply(t.Context(), []core.Op{{Old: c.Record("a"), Delete: true}})
		c.Must(errors.Join(err, a.Results[0].Err))
		down.Store(false)
		p.Stop()
		c.Must(p.WaitForExit())
	})
}

// The write of an outcome conflicts with an edit of the job, and is repeated with the new definition.
func TestOutcomeIsStoredAsSoonAsTheNewDefinitionIsRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		started, finish := make(chan struct{}), make(chan struct{})
		c.StartWith(connect(c, noWatch), core.Options{}, func(context.Context, core.Run) error {
			close(started)
			<-finish
			return nil
		})
		job := core.Job{ID: "a", Handler: "work", Schedule: core.Manual()}
		c.Put(job)
		c.RunNow(job.ID)
		<-started

		job.Timeout = time.Hour
		c.Put(job)
		close(finish)
		time.Sleep(100 * time.Millisecond)
		if n := c.Job(job.ID).Counts; n.Succeeded != 1 {
			t.Errorf("the run ended 100 ms ago, but the counts are %+v", n)
		}
	})
}
