package pod_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Jobs that fire every second complete just as the pods prefetch the next bucket. Exactly one pod
// must hold each entry. Two holders would cause a conflict, and no holder would make the run late.
func TestHeavy_OnePodHasEachEntry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var stops []context.CancelFunc
		for range 4 {
			stops = append(stops, startOn(c, connect(c, slowWrites(30*time.Millisecond))))
		}
		clustertest.AdvanceTime(3 * time.Second)
		c.Put(clustertest.Jobs(400, true)...)
		clustertest.AdvanceTime(5 * time.Second)
		began := c.Count(core.EventConflict)
		warm := time.Now()
		clustertest.AdvanceTime(20 * time.Second)
		n := c.Count(core.EventConflict) - began
		for _, stop := range stops {
			stop()
		}
		c.Running.Wait()
		c.CheckOnce()
		checkInTime(c, warm, 19*time.Second, 19*400)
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
		c := clustertest.New(t)
		var stops []context.CancelFunc
		var stalled [4]atomic.Bool
		for i := range 4 {
			extra := slowWrites(890 * time.Millisecond)
			extra.While = &stalled[i]
			store := connect(c, extra, slowWrites(10*time.Millisecond))
			stops = append(stops, c.StartWith(store, core.Options{Name: fmt.Sprint("pod-", i)}, nil).Stop)
		}
		clustertest.AdvanceTime(3 * time.Second)
		c.Put(clustertest.Jobs(n, false)...)
		clustertest.AdvanceTime(7*time.Second + 100*time.Millisecond)
		stalled[0].Store(true)
		clustertest.AdvanceTime(900 * time.Millisecond)
		stalled[0].Store(false)
		clustertest.AdvanceTime(3 * time.Second)
		warm, conflicts := time.Now(), c.Count(core.EventConflict)
		clustertest.AdvanceTime(6 * time.Second)
		conflicts = c.Count(core.EventConflict) - conflicts
		for _, stop := range stops {
			stop()
		}
		c.Running.Wait()
		c.CheckOnce()
		checkInTime(c, warm, 5*time.Second, 5*n)
		share, last, moved := map[string]int{}, map[string]string{}, 0
		for _, r := range c.Ran("") {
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
		c := clustertest.New(t)
		work := func(context.Context, core.Run) error { time.Sleep(800 * time.Millisecond); return nil }
		c.Start(core.Options{Name: "first"}, work)
		clustertest.AdvanceTime(2 * time.Second)
		c.Put(clustertest.Jobs(100, false)...)
		clustertest.AdvanceTime(5 * time.Second)
		for i := range 3 {
			c.Start(core.Options{Name: fmt.Sprint("new-", i)}, work)
		}
		clustertest.AdvanceTime(5 * time.Second)
		warm := time.Now()
		clustertest.AdvanceTime(8 * time.Second)
		c.StopAll()
		c.CheckOnce()
		checkInTime(c, warm, 7*time.Second, 7*100)
		share := map[string]int{}
		for _, r := range c.Ran("") {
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
