package pod_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// slowDisk adds a delay for each operation, and applies it to one batch at a time.
func slowDisk(each time.Duration) faultstore.Rule {
	disk := make(chan struct{}, 1)
	return faultstore.Rule{Methods: faultstore.Apply, Before: func(call *faultstore.Call) {
		disk <- struct{}{}
		clustertest.AdvanceTime(time.Duration(len(call.Ops)) * each)
		<-disk
	}}
}

// One slow commit makes pods claim earlier, but must not shrink their batches. Otherwise a store
// that was slow once would receive many times more batches until the measurement expires.
func TestHeavy_SlowCommitsKeepClaimsBatched(t *testing.T) {
	for _, stall := range []time.Duration{5 * time.Millisecond, 60 * time.Millisecond, 95 * time.Millisecond, 300 * time.Millisecond, 1200 * time.Millisecond} {
		t.Run(stall.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { slowOnce(t, stall) })
		})
	}
}

// slowOnce runs one pod on a store that stalls once. The fire times are spread over each second.
func slowOnce(t *testing.T, stall time.Duration) {
	const usual, seconds = 5 * time.Millisecond, 4
	c := clustertest.New(t)
	var batches atomic.Int64
	extra := slowWrites(stall - usual)
	extra.While = new(atomic.Bool)
	stop := startOn(c, connect(c, faultstore.Rule{Methods: faultstore.Apply, Count: &batches}, extra, slowWrites(usual)))
	c.Put(clustertest.Jobs(200, true)...)
	clustertest.AdvanceTime(3 * time.Second)
	extra.While.Store(true)
	clustertest.AdvanceTime(stall)
	extra.While.Store(false)
	clustertest.AdvanceTime(2 * time.Second)
	batches.Store(0)
	healed := time.Now()
	clustertest.AdvanceTime(seconds * time.Second)
	if n := batches.Load(); n > seconds*22 {
		t.Errorf("%d batches in %d s for 200 triggers a second; 20 a second would do", n, seconds)
	}
	stop()
	c.Running.Wait()
	c.CheckOnce()
	checkInTime(c, healed, seconds*time.Second, seconds*200)
}

// startOn starts one pod on store and returns a function that stops it.
func startOn(c *clustertest.Cluster, store core.Store) context.CancelFunc {
	c.T.Helper()
	return c.StartWith(store, core.Options{}, nil).Stop
}

// checkInTime fails the test unless n runs have fire times in the span and all of them started on
// time.
func checkInTime(c *clustertest.Cluster, from time.Time, span time.Duration, n int) {
	c.T.Helper()
	for _, r := range c.Ran("") {
		if r.Fire.Before(from) || !r.Fire.Before(from.Add(span)) {
			continue
		}
		if n--; r.At.Sub(r.Fire) > 2*time.Millisecond {
			c.T.Errorf("%s started %v late", r, r.At.Sub(r.Fire))
		}
	}
	if n != 0 {
		c.T.Errorf("%d runs too few in %v", n, span)
	}
}

// A large burst needs several commits, so its lead time must be longer than a single commit.
func TestHeavy_BurstOfSeveralBatchesIsClaimedInTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		store := connect(c, slowWrites(5*time.Millisecond), slowDisk(40*time.Microsecond))
		stop := startOn(c, store)
		c.Put(clustertest.Jobs(2500, false)...)
		clustertest.AdvanceTime(6*time.Second + 500*time.Millisecond) // let the pod measure its throughput first
		warm := time.Now()
		clustertest.AdvanceTime(4 * time.Second)
		stop()
		c.Running.Wait()
		c.CheckOnce()
		checkInTime(c, warm, 4*time.Second, 4*2500)
	})
}

// The claims of a burst are sent without pauses, so the safety margin is still intact when the last
// one commits.
func TestHeavy_BurstClaimsAreNotDelayed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n, each = 3000, 20 * time.Microsecond
		c := clustertest.New(t)
		c.StartWith(connect(c, slowDisk(each)), core.Options{Name: "pod", Concurrency: n}, nil)
		c.Put(clustertest.Jobs(n, false)...)
		time.Sleep(4500 * time.Millisecond)
		runs := c.Ran("")
		c.StopAll()
		first, last := runs[len(runs)-1].Fire, time.Time{}
		for _, r := range runs[len(runs)-n:] {
			if r.Claimed.Before(first) {
				first = r.Claimed
			}
			if r.Claimed.After(last) {
				last = r.Claimed
			}
		}
		if took := last.Sub(first); took > n*each {
			t.Errorf("the claims were spread over %v, the store needs %v", took, n*each)
		}
	})
}
