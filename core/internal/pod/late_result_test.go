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

// A pod has resent a run's result without a response, and another pod has taken the run over. The
// claim is gone in both cases, but the first pod must not conclude that its result was stored.
func TestHeavy_ResentResultAfterATakeoverIsRefused(t *testing.T) {
	for name, rerunTakes := range map[string]time.Duration{"during the rerun": 10 * time.Minute, "after the rerun": time.Second} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				var cut atomic.Bool
				blackHole := faultstore.Rule{Methods: faultstore.Apply, While: &cut, If: faultstore.HasOps, LoseRequest: true}
				c.StartWith(connect(c, blackHole, disconnect(&cut)), core.Options{Name: "first"}, func(context.Context, core.Run) error {
					cut.Store(true)
					return nil
				})
				c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
				time.Sleep(2 * time.Second)
				c.Start(core.Options{Name: "second"}, func(context.Context, core.Run) error {
					time.Sleep(rerunTakes)
					return nil
				})
				time.Sleep(time.Minute)
				cut.Store(false)
				time.Sleep(15 * time.Minute)
				if starts, ended, refused := len(c.Ran("job")), c.Count(core.EventEnded), c.Count(core.EventRefused); starts != 2 || ended != 1 || refused != 1 {
					t.Errorf("%d starts, %d reported outcomes and %d refused results; want 2, 1 and 1", starts, ended, refused)
				}
			})
		})
	}
}
