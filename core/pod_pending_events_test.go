package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The tests in this file check that nothing keeps a healthy pod from storing its outcomes and claim
// renewals. Another pod would repeat the run or record it as lost.

// A partialOutage is a store that cannot read the records with a key prefix while down is set.
type partialOutage struct {
	core.Store

	prefix string
	down   atomic.Bool
}

func (s *partialOutage) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if s.down.Load() && slices.ContainsFunc(q.Keys, func(key string) bool { return strings.HasPrefix(key, s.prefix) }) {
		return nil, errors.New("the node that has the record is down")
	}
	return s.Store.Get(ctx, q)
}

// A job's next run waits for a slot request that gets no response.
func TestSlotRequestDoesNotDelayOutcomesOrRenewals(t *testing.T) {
	for _, length := range []time.Duration{3 * time.Second, time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			defer c.stopAll()
			var g gauge
			store := &partialOutage{Store: c.store.Connect(), prefix: "group/"}
			c.startWith(store, core.Options{Name: "first"}, g.during(length))
			time.Sleep(2 * time.Second)
			job := grouped(1, 5, core.Manual())[0]
			job.Overlap, job.Recover = core.OverlapAllow, core.RecoverRerun
			c.put(job)
			c.runNow(job.ID)
			time.Sleep(time.Second)
			store.down.Store(true)
			c.runNow(job.ID)
			c.startWith(store, core.Options{Name: "second"}, g.during(length))
			time.Sleep(length + time.Second)
			if n := c.job(job.ID).Counts; n.Succeeded != 1 {
				t.Errorf("a run of %v has ended, but the counts are %+v", length, n)
			}
			store.down.Store(false)
			time.Sleep(length + 30*time.Second)
			if n := c.job(job.ID).Counts; n.Succeeded != 2 || len(c.ran(job.ID)) != 2 {
				t.Errorf("2 runs of %v were executed %d times: %+v", length, len(c.ran(job.ID)), n)
			}
		})
	}
}

// One pod finishes a run while another pod holds the job and waits for a slot for the next run.
func TestGroupRunEndsWhileAnotherPodHoldsTheJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		var g gauge
		c.start(core.Options{Name: "first", Concurrency: 1}, g.during(4*time.Second))
		time.Sleep(2 * time.Second)
		job := grouped(1, 1, core.Manual())[0]
		job.Overlap, job.Recover = core.OverlapAllow, core.RecoverRerun
		c.put(job)
		c.runNow(job.ID)
		time.Sleep(100 * time.Millisecond) // the first pod claims the run before the second pod exists
		c.start(core.Options{Name: "second"}, g.during(4*time.Second))
		time.Sleep(1900 * time.Millisecond)
		c.runNow(job.ID)
		time.Sleep(3 * time.Second)
		if n := c.job(job.ID).Counts; n.Succeeded != 1 {
			t.Errorf("the first run has ended, but the counts are %+v", n)
		}
		time.Sleep(time.Minute)
		runs := c.ran(job.ID)
		if len(runs) != 2 {
			t.Fatalf("2 runs were executed as %+v", runs)
		}
		if runs[0].Pod != "first" || g.peak() != 1 {
			t.Errorf("the first run was on the pod %s, and %d runs overlapped", runs[0].Pod, g.peak())
		}
	})
}

// One run of a job is on a dead pod, and its published output cannot be read.
func TestOutputReadDoesNotDelayRenewals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		var g gauge
		dying := c.start(core.Options{Name: "dying", Concurrency: 1}, g.during(time.Hour))
		time.Sleep(2 * time.Second)
		c.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), Overlap: core.OverlapAllow})
		c.runNow("a")
		time.Sleep(time.Second)
		store := &partialOutage{Store: c.store.Connect(), prefix: "output/"}
		store.down.Store(true)
		c.startWith(store, core.Options{Name: "healthy"}, g.during(time.Minute))
		time.Sleep(2 * time.Second)
		c.runNow("a")
		time.Sleep(2 * time.Second)
		dying.kill()
		time.Sleep(time.Minute)
		if n := c.job("a").Counts; n.Succeeded != 1 || n.Lost != 1 {
			t.Errorf("%+v", n)
		}
	})
}

// A pod holds the entry of an every-pod job when its only slot fills up. Another pod then assigns it a run.
func TestFullPodAcceptsItsAssignedRun(t *testing.T) {
	for offset := range 4 { // the pod that holds the entry depends on the second
		bubble.Test(t, func(t *testing.T) {
			c := newCluster(t)
			defer c.stopAll()
			work := func(ctx context.Context, r core.Run) error {
				if r.Job == "long" {
					return new(gauge).during(time.Minute)(ctx, r)
				}
				return nil
			}
			c.start(core.Options{Name: "full", Concurrency: 1, Queues: []string{core.DefaultQueue, "long"}}, work)
			c.start(core.Options{Name: "free"}, work)
			at := time.Now().Add(time.Duration(5+offset)*time.Second + 500*time.Millisecond)
			c.put(core.Job{ID: "everywhere", Handler: "work", Schedule: core.At(at), EveryPod: "all"},
				core.Job{ID: "long", Handler: "work", Schedule: core.At(at.Add(-200 * time.Millisecond)), Queue: "long"})
			time.Sleep(2 * time.Minute)
			if n := c.job("everywhere").Counts; n.Succeeded != 2 {
				t.Errorf("offset %d: %+v", offset, n)
			}
		})
	}
}

// A job is edited during a run, and its record disappears before the pod has read the new definition.
func TestMissingDefinitionDoesNotBlockADrain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		var g gauge
		store := &partialOutage{Store: noWatchStore{c.store.Connect()}, prefix: "job/"}
		job := core.Job{ID: "a", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))}
		c.put(job)
		p := c.startWith(store, core.Options{}, g.during(2*time.Second))
		time.Sleep(3 * time.Second)
		store.down.Store(true)
		job.Timeout = time.Hour
		c.put(job)
		time.Sleep(1300 * time.Millisecond)
		a, err := c.store.Apply(t.Context(), []core.Op{{Old: c.record("a"), Delete: true}})
		c.must(errors.Join(err, a.Results[0].Err))
		store.down.Store(false)
		p.stop()
		c.must(p.wait())
	})
}
