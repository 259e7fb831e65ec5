package pod_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestInterruptedIsNotFailed checks that an interrupted run is handled by the Recover policy, not
// the Retry policy.
func TestInterruptedIsNotFailed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(_ context.Context, run core.Run) error {
			if run.Attempt == 1 {
				return fmt.Errorf("a program: %w", core.ErrInterrupted)
			}
			return nil
		})
		at := core.At(time.Now().Add(2 * time.Second))
		c.Put(
			core.Job{ID: "abandon", Handler: "work", Schedule: at, Retry: core.Retry{Max: 1}, Recover: core.RecoverAbandon},
			core.Job{ID: "rerun", Handler: "work", Schedule: at, Recover: core.RecoverRerun},
		)
		time.Sleep(10 * time.Second)
		if n := c.Job("abandon").Counts; n.Lost != 1 || n.Failed != 0 {
			t.Errorf("abandon: %+v", n)
		}
		if n := c.Job("rerun").Counts; n.Succeeded != 1 {
			t.Errorf("rerun: %+v", n)
		}
		p.Stop()
		c.Running.Wait()
	})
}

// TestFireTimesBehindARun checks that fire times that pass during a run are counted in Behind, and
// move to Counts when the run ends.
func TestFireTimesBehindARun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		end := make(chan struct{})
		p := c.Start(core.Options{}, func(context.Context, core.Run) error {
			<-end
			return nil
		})
		from := time.Now().Add(2 * time.Second).Truncate(time.Second)
		c.Put(core.Job{ID: "long", Handler: "work", Schedule: core.Every(time.Second), NotBefore: from, NotAfter: from.Add(5 * time.Second)})
		time.Sleep(time.Until(from.Add(3*time.Second + 100*time.Millisecond)))
		if js := c.Job("long"); js.Behind != 3 || js.Counts.SkippedOverlap != 0 {
			t.Errorf("during the run: Behind is %d, %+v", js.Behind, js.Counts)
		}
		close(end)
		time.Sleep(500 * time.Millisecond)
		if js := c.Job("long"); js.Behind != 0 || js.Counts.SkippedOverlap != 3 {
			t.Errorf("after the run: Behind is %d, %+v", js.Behind, js.Counts)
		}
		p.Stop()
		c.Running.Wait()
	})
}
