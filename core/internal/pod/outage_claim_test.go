package pod_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// An outage begins while a claim is on its way, and ends the pod's session. The store applies the claim
// before the pod reads the record again, or only afterwards. The run has not started, so it is not lost.
func TestClaimInFlightDuringAnOutageIsReturned(t *testing.T) {
	for _, appliedAfter := range []time.Duration{-time.Second, 150 * time.Millisecond, 250 * time.Millisecond, time.Second} {
		t.Run(fmt.Sprint(appliedAfter), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				var armed, cut atomic.Bool
				delayed := make(chan []core.Op, 1)
				store := connect(c, faultstore.Rule{
					Methods: faultstore.Apply,
					If: func(call *faultstore.Call) bool {
						return slices.Equal(call.Keys, []string{"job/job"}) && armed.Swap(false)
					},
					Before: func(call *faultstore.Call) { // the store goes down, and the claim stays on its way
						cut.Store(true)
						claim := call.Ops[0]
						claim.New.State = bytes.Clone(claim.New.State) // the pod reuses the buffer
						delayed <- []core.Op{claim}
					},
					LoseRequest: true,
				}, disconnect(&cut))
				c.StartWith(store, core.Options{}, func(context.Context, core.Run) error { return nil })
				c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))})
				armed.Store(true)
				claim := <-delayed
				if err := admin.New(c.Client()).Hold(t.Context(), admintype.Hold{Reason: "keeps the pod from claiming again at once"}); err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(30*time.Second, func() { cut.Store(false) })
				time.Sleep(30*time.Second + appliedAfter)
				if _, err := c.Store.Apply(t.Context(), claim); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if err := admin.New(c.Client()).EndHold(t.Context(), ""); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if starts, counts := len(c.Ran("job")), c.Job("job").Counts; starts != 1 || counts.Succeeded != 1 {
					t.Errorf("the job started %d times: %+v", starts, counts)
				}
			})
		})
	}
}
