package cmdutil

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// slowStore delays reads, and loses the response to every write if lossy is true.
type slowStore struct {
	core.Store

	delay time.Duration
	lossy bool
}

func (s *slowStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	ctxtime.Sleep(ctx, s.delay)
	return s.Store.Get(ctx, q)
}

func (s *slowStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.lossy && len(ops) > 0 {
		return core.Applied{Results: []core.Result{{Err: core.ErrUncertain}}}, nil
	}
	return s.Store.Apply(ctx, ops)
}

func TestWaitBoundsEachCall(t *testing.T) {
	t.Parallel()
	const wait = 10 * time.Second
	for name, broken := range map[string]slowStore{"slow read": {delay: wait + 1}, "endless resends": {lossy: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				store := &slowStore{Store: memory.New(), delay: wait - 1}
				defer store.Close()
				s, err := new(Env).NewClient(store)
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := newWaitContext(t.Context(), wait)
				defer cancel()
				for range 3 {
					if err := s.Put(ctx, core.Job{ID: "a", Schedule: core.Manual()}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(2 * wait) // a reader of the output is slow
				}
				store.delay, store.lossy = broken.delay, broken.lossy
				began := time.Now()
				if err := s.Pause(ctx, "a", "", time.Time{}); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != wait {
					t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(began), wait)
				}
			})
		})
	}
}
