package core_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// These tests check the limits on a worker that waits for a group slot (R40).

func TestUnansweredSlotRequestFreesItsWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		answered := make(chan struct{})
		answer := sync.OnceFunc(func() { close(answered) })
		defer answer()
		store := &hookedStore{Store: c.store.Connect(), apply: func(ops []core.Op, send func() (core.Applied, error)) (core.Applied, error) {
			if slices.ContainsFunc(ops, func(op core.Op) bool { return strings.HasPrefix(op.Old.Key, "group/") }) {
				<-answered
			}
			return send()
		}}
		c.startWith(store, core.Options{Concurrency: 1}, nil)
		time.Sleep(2 * time.Second)

		job := grouped(1, 1, core.Manual())[0]
		c.put(job)
		c.runNow(job.ID)
		time.Sleep(100 * time.Millisecond)
		c.wantStartWithin(time.Second, manual("other"))

		answer()
		time.Sleep(10 * time.Second)
		if n := len(c.ran(job.ID)); n != 1 {
			t.Errorf("the job in the group has run %d times, want 1", n)
		}
	})
}

func TestFullGroupKeepsNoWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		var g gauge
		store := &networkStore{Store: c.store.Connect(), oneWay: 10 * time.Millisecond}
		c.startWith(store, core.Options{Concurrency: 2}, g.during(20*time.Second))
		jobs := grouped(500, 1, core.Every(time.Hour).From(time.Now().Add(5*time.Second)))
		c.put(jobs...)
		c.runNow(jobs[0].ID) // fills the group, and leaves one worker free
		time.Sleep(5100 * time.Millisecond)
		c.wantStartWithin(time.Second, manual("other"))
	})
}

func TestGroupOutageFreesAKeptWorker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		store := &partialOutage{Store: c.store.Connect(), prefix: "group/"}
		c.keepWorkerForSlot(store)
		before := len(c.ran("load"))
		store.down.Store(true)
		time.Sleep(3 * time.Second)
		if len(c.ran("load")) == before {
			t.Error("the worker still waits for a group whose record is unavailable")
		}
	})
}

func TestPodThatKeepsItsLastWorkerIsFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		c.keepWorkerForSlot(c.store.Connect())
		pods, err := fleet.ListPeers(t.Context(), c.store)
		c.must(err)
		if !slices.ContainsFunc(pods, func(p *fleet.Peer) bool { return p.Pod == "keeper" && p.Status.Full }) {
			t.Error("the heartbeat does not tell the other pods to bypass this pod")
		}
	})
}

// keepWorkerForSlot starts the pod "keeper" on store. It returns when that pod's only worker waits for
// a group that another pod keeps full, although the job "load" is due.
func (c *cluster) keepWorkerForSlot(store core.Store) {
	c.t.Helper()
	const loadLength = 47 * time.Second
	var g gauge
	c.start(core.Options{Name: "rival", Queues: []string{"rival"}}, g.during(20*time.Second))
	c.backfillDays(core.Job{ID: "rival", Handler: "work", Queue: "rival", Group: "contested"}, 300)
	<-time.After(2 * time.Second)
	c.startWith(store, core.Options{Name: "keeper", Concurrency: 1}, g.during(loadLength))
	c.put(core.Job{ID: "waiter", Handler: "work", Schedule: core.Manual(), Group: "contested"})
	c.runNow("waiter")
	<-time.After(2 * time.Second)
	c.backfillDays(manual("load"), 300)
	<-time.After(loadLength + 2*time.Second)
	if load, waiter := len(c.ran("load")), len(c.ran("waiter")); load != 1 || waiter != 0 {
		c.t.Fatalf("the worker is not idle: load has run %d times, and waiter %d times", load, waiter)
	}
}
