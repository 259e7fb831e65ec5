package pod_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Store latency stretches the interval between two sweeps. The pod that is next in line for a dead
// pod's fire time must not miss its turn because of that.
func TestTakeOverWithStoreLatency(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const n, spacing = 1500, 2 * time.Millisecond
		c := clustertest.New(t)
		first := time.Now().Add(5 * time.Second)
		all := clustertest.Jobs(n, false)
		for i := range all {
			all[i].Schedule = core.Every(time.Hour).From(first.Add(time.Duration(i) * spacing))
		}
		c.Put(all...)
		victim := c.Start(core.Options{Name: "victim"}, nil)
		for i := range 3 {
			time.Sleep(70 * time.Millisecond)
			store := clustertest.HighLatency(c.Store.Connect(), 5*time.Millisecond)
			c.StartWith(store, core.Options{Name: fmt.Sprint("pod-", i)}, nil)
		}
		time.Sleep(time.Until(first) - 100*time.Millisecond)
		victim.Kill()
		time.Sleep(10 * time.Second)
		c.StopAll()
		c.CheckOnce()
		runs, worst := c.Ran(""), time.Duration(0)
		for _, r := range runs {
			worst = max(worst, r.At.Sub(r.Fire))
		}
		if len(runs) != n || worst >= 500*time.Millisecond {
			t.Errorf("%d of %d fire times ran, up to %v late; want all within 500ms", len(runs), n, worst)
		}
	})
}
