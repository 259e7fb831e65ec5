package pod_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A drain delays no run. The draining pod keeps claiming until the handoff time, at which the other
// pods take over its share.
func TestHeavy_DrainDelaysNothing(t *testing.T) {
	for i := range 5 {
		after := time.Duration(i) * 200 * time.Millisecond // offset within the one-second bucket
		t.Run(after.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				var pods []*clustertest.Pod
				for i := range 4 {
					pods = append(pods, c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil))
				}
				c.Put(clustertest.Jobs(400, true)...)
				time.Sleep(5*time.Second + after)
				began := time.Now()
				conflicts := c.Count(core.EventConflict)
				pods[2].Stop()
				if err := pods[2].WaitForExit(); err != nil {
					t.Error(err)
				}
				if took := time.Since(began); took > 4*time.Second {
					t.Errorf("the pod took %v to stop", took)
				}
				time.Sleep(5 * time.Second)
				late, most := 0, time.Duration(0)
				for _, r := range c.Ran("") {
					if d := r.At.Sub(r.Fire); r.Fire.After(began) && d > 20*time.Millisecond {
						late, most = late+1, max(most, d)
					}
				}
				if late > 0 {
					t.Errorf("%d runs were late, up to %v", late, most)
				}
				if n := c.Count(core.EventConflict) - conflicts; n > 0 {
					t.Errorf("%d triggers were claimed in vain", n)
				}
				for _, p := range pods {
					p.Stop()
				}
				c.Running.Wait()
				c.CheckOnce()
			})
		})
	}
}

// A draining pod resolves an uncertain claim before it stops. Otherwise the run would be lost.
func TestDrainResolvesAnUncertainClaim(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var lose atomic.Bool
		store := clustertest.Distant(c.Store.Connect(), clustertest.LoseReplies(&lose))
		p := c.StartWith(store, core.Options{Name: "draining"}, nil)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second).From(time.UnixMilli(500))})
		time.Sleep(5*time.Second + 200*time.Millisecond)
		lose.Store(true)
		defer time.AfterFunc(2*time.Second, func() { lose.Store(false) }).Stop()
		p.Stop()
		c.Must(p.WaitForExit())
		c.Start(core.Options{Name: "next"}, nil)
		time.Sleep(time.Minute)
		if n := c.Job("job").Counts.Lost; n != 0 {
			t.Errorf("the drain reported success, but %d runs were lost", n)
		}
	})
}
