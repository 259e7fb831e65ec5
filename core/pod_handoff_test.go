package core_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Jobs that fire every second complete just as the pods prefetch the next bucket. Exactly one pod
// must hold each entry. Two holders would cause a conflict, and no holder would make the run late.
func TestOnePodHasEachEntry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var stops []context.CancelFunc
		for range 4 {
			stops = append(stops, c.startOn(&slowStore{Store: c.store.Connect(), takes: 30 * time.Millisecond}))
		}
		advanceTime(3 * time.Second)
		c.put(jobs(400, true)...)
		advanceTime(5 * time.Second)
		began := c.count(core.EventConflict)
		warm := time.Now()
		advanceTime(20 * time.Second)
		n := c.count(core.EventConflict) - began
		for _, stop := range stops {
			stop()
		}
		c.wg.Wait()
		c.checkOnce()
		c.checkInTime(warm, 19*time.Second, 19*400)
		if n > 0 {
			t.Errorf("%d conflicts in 20 s", n)
		}
	})
}

// When many jobs fire every second, they stay evenly assigned to the same pods. A pod that was late
// once hands back the extra jobs that it kept.
func TestRelease_ManyJobsStayWithTheirPods(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n = 2400
		c := newCluster(t)
		var stops []context.CancelFunc
		var stores []*slowStore
		for i := range 4 {
			stores = append(stores, &slowStore{Store: c.store.Connect(), takes: 10 * time.Millisecond})
			stops = append(stops, c.startWith(stores[i], core.Options{Name: fmt.Sprint("pod-", i)}, nil).stop)
		}
		advanceTime(3 * time.Second)
		c.put(jobs(n, false)...)
		advanceTime(7*time.Second + 100*time.Millisecond)
		stores[0].set(900 * time.Millisecond)
		advanceTime(900 * time.Millisecond)
		stores[0].set(10 * time.Millisecond)
		advanceTime(3 * time.Second)
		warm, conflicts := time.Now(), c.count(core.EventConflict)
		advanceTime(6 * time.Second)
		conflicts = c.count(core.EventConflict) - conflicts
		for _, stop := range stops {
			stop()
		}
		c.wg.Wait()
		c.checkOnce()
		c.checkInTime(warm, 5*time.Second, 5*n)
		share, last, moved := map[string]int{}, map[string]string{}, 0
		for _, r := range c.ran("") {
			if r.Fire.Before(warm) || !r.Fire.Before(warm.Add(5*time.Second)) {
				continue
			}
			if share[r.Pod]++; last[r.Job] != "" && last[r.Job] != r.Pod {
				moved++
			}
			last[r.Job] = r.Pod
		}
		for pod, k := range share {
			if k < 5*n/5 || len(share) != 4 {
				t.Errorf("uneven: %s has %d of %v", pod, k, share)
			}
		}
		if moved > 4*n/10 || conflicts > 0 {
			t.Errorf("%d of %d jobs moved on in 4 s, with %d conflicts", moved, n, conflicts)
		}
	})
}

// A job whose runs take most of its period always completes after the next bucket was prefetched.
// It must still be able to move to another pod.
func TestLongRunsSpreadToNewPods(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		work := func(context.Context, core.Run) error { time.Sleep(800 * time.Millisecond); return nil }
		c.start(core.Options{Name: "first"}, work)
		advanceTime(2 * time.Second)
		c.put(jobs(100, false)...)
		advanceTime(5 * time.Second)
		for i := range 3 {
			c.start(core.Options{Name: fmt.Sprint("new-", i)}, work)
		}
		advanceTime(5 * time.Second)
		warm := time.Now()
		advanceTime(8 * time.Second)
		c.stopAll()
		c.checkOnce()
		c.checkInTime(warm, 7*time.Second, 7*100)
		share := map[string]int{}
		for _, r := range c.ran("") {
			if r.Fire.After(warm) {
				share[r.Pod]++
			}
		}
		for pod, n := range share {
			if n < 100 || len(share) != 4 {
				t.Errorf("uneven: %s has %d of %v", pod, n, share)
			}
		}
	})
}
