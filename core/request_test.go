package core_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// failingStore applies the first write and loses its response. After that, every read fails. If
// refusal is set, the store also rejects the later writes with that error.
func failingStore(store core.Store, refusal error) core.Store {
	var lost atomic.Bool
	return faultstore.Wrap(store,
		faultstore.Rule{Methods: faultstore.Get, While: &lost, Refuse: io.EOF},
		faultstore.Rule{Methods: faultstore.Apply, After: func(call *faultstore.Call) {
			for i := range call.Results {
				if !lost.Swap(true) {
					call.Results[i] = core.Result{Err: core.ErrUncertain}
				} else if refusal != nil {
					call.Results[i] = core.Result{Err: refusal}
				}
			}
		}})
}

// TestAppliedRequestIsNotReportedAsFailed checks that a caller is told when a retry could repeat a run.
func TestAppliedRequestIsNotReportedAsFailed(t *testing.T) {
	requests := map[string]func(context.Context, *core.Scheduler) error{
		"RunNow": func(ctx context.Context, s *core.Scheduler) error {
			_, err := s.RunNow(ctx, "a")
			return err
		},
		"Enqueue": func(ctx context.Context, s *core.Scheduler) error {
			_, err := clustertest.Work.Enqueue(ctx, s, 1, core.Task{})
			return err
		},
	}
	for name, request := range requests {
		for _, refusal := range []error{nil, core.ErrFull} {
			clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
				c.Must(newSyncer(c, c.Store.Connect()).Put(t.Context(), clustertest.Manual("a")))
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				err := request(ctx, newSyncer(c, failingStore(c.Store.Connect(), refusal)))
				time.Sleep(10 * time.Second)
				if ran := len(c.Ran("")); ran != 1 || !errors.Is(err, core.ErrUncertain) {
					t.Errorf("%s with the refusal %v ran %d times and returned: %v", name, refusal, ran, err)
				}
			})
		}
	}
}
