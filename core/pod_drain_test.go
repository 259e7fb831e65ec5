package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A drain delays no run. The draining pod keeps claiming until the handoff time, at which the other
// pods take over its share.
func TestDrainDelaysNothing(t *testing.T) {
	for i := range 5 {
		after := time.Duration(i) * 200 * time.Millisecond // offset within the one-second bucket
		t.Run(after.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				var pods []*pod
				for i := range 4 {
					pods = append(pods, c.start(core.Options{Name: fmt.Sprint("pod-", i)}, nil))
				}
				c.put(jobs(400, true)...)
				time.Sleep(5*time.Second + after)
				began := time.Now()
				conflicts := c.count(core.EventConflict)
				pods[2].stop()
				if err := pods[2].wait(); err != nil {
					t.Error(err)
				}
				if took := time.Since(began); took > 4*time.Second {
					t.Errorf("the pod took %v to stop", took)
				}
				time.Sleep(5 * time.Second)
				late, most := 0, time.Duration(0)
				for _, r := range c.ran("") {
					if d := r.at.Sub(r.Fire); r.Fire.After(began) && d > 20*time.Millisecond {
						late, most = late+1, max(most, d)
					}
				}
				if late > 0 {
					t.Errorf("%d runs were late, up to %v", late, most)
				}
				if n := c.count(core.EventConflict) - conflicts; n > 0 {
					t.Errorf("%d triggers were claimed in vain", n)
				}
				for _, p := range pods {
					p.stop()
				}
				c.wg.Wait()
				c.checkOnce()
			})
		})
	}
}

// A draining pod resolves an uncertain claim before it stops. Otherwise the run would be lost.
func TestDrainResolvesAnUncertainClaim(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		store := &distantStore{Store: c.store.Connect()}
		p := c.startWith(store, core.Options{Name: "draining"}, nil)
		c.put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second).From(time.UnixMilli(500))})
		time.Sleep(5*time.Second + 200*time.Millisecond)
		store.lose.Store(true)
		defer time.AfterFunc(2*time.Second, func() { store.lose.Store(false) }).Stop()
		p.stop()
		c.must(p.wait())
		c.start(core.Options{Name: "next"}, nil)
		time.Sleep(time.Minute)
		if n := c.job("job").Counts.Lost; n != 0 {
			t.Errorf("the drain reported success, but %d runs were lost", n)
		}
	})
}
