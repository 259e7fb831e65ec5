package pod_test

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A freezingStore goes down in the middle of the first write of a job once it is armed. That
// write stays on its way to the store.
type freezingStore struct {
	*disconnectableStore

	armed   atomic.Bool
	delayed chan []core.Op
}

func (s *freezingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if len(ops) != 1 || ops[0].Old.Key != "job/job" || !s.armed.Swap(false) {
		return s.disconnectableStore.Apply(ctx, ops)
	}
	s.cut.Store(true)
	claim := ops[0]
	claim.New.State = bytes.Clone(claim.New.State) // the pod reuses the buffer
	s.delayed <- []core.Op{claim}
	return core.Applied{Results: []core.Result{{Err: core.ErrUncertain}}}, nil
}

// An outage begins while a claim is on its way, and ends the pod's session. The store applies the claim
// before the pod reads the record again, or only afterwards. The run has not started, so it is not lost.
func TestClaimInFlightDuringAnOutageIsReturned(t *testing.T) {
	for _, appliedAfter := range []time.Duration{-time.Second, 150 * time.Millisecond, 250 * time.Millisecond, time.Second} {
		t.Run(fmt.Sprint(appliedAfter), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				defer c.StopAll()
				store := &freezingStore{disconnectableStore: &disconnectableStore{c.Store.Connect(), new(atomic.Bool)}, delayed: make(chan []core.Op, 1)}
				c.StartWith(store, core.Options{}, func(context.Context, core.Run) error { return nil })
				c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))})
				store.armed.Store(true)
				claim := <-store.delayed
				if err := c.Client().Hold(t.Context(), core.Hold{Reason: "keeps the pod from claiming again at once"}); err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(30*time.Second, func() { store.cut.Store(false) })
				time.Sleep(30*time.Second + appliedAfter)
				if _, err := c.Store.Apply(t.Context(), claim); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if err := c.Client().EndHold(t.Context(), ""); err != nil {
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
