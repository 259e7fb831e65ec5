package core_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// A failingStore applies the first write and loses its response. After that, every read fails. If
// refusal is set, the store also rejects the later writes with that error.
type failingStore struct {
	core.Store

	refusal error
	lost    bool
}

func (s *failingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.Store.Apply(ctx, ops)
	for i := range a.Results {
		if !s.lost {
			a.Results[i], s.lost = core.Result{Err: core.ErrUncertain}, true
		} else if s.refusal != nil {
			a.Results[i] = core.Result{Err: s.refusal}
		}
	}
	return a, err
}

func (s *failingStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if s.lost {
		return nil, io.EOF
	}
	return s.Store.Get(ctx, q)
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
				err := request(ctx, newSyncer(c, &failingStore{Store: c.Store.Connect(), refusal: refusal}))
				time.Sleep(10 * time.Second)
				if ran := len(c.Ran("")); ran != 1 || !errors.Is(err, core.ErrUncertain) {
					t.Errorf("%s with the refusal %v ran %d times and returned: %v", name, refusal, ran, err)
				}
			})
		}
	}
}
