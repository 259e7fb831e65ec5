package web

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A slowListStore takes a millisecond for each List call.
type slowListStore struct{ core.Store }

func (s slowListStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	<-time.After(time.Millisecond)
	return s.Store.List(ctx, q)
}

func TestInvalidatedSnapshotIsNotServedDuringItsRefresh(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		defer store.Close()
		s, err := core.New(slowListStore{store}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cache := newSnapshotCache(clusterwatch.NewReader(admin.New(s), nil))
		wantJobs := func(want int) {
			x, err := cache.get(t.Context())
			if err != nil {
				t.Error(err)
			} else if len(x.Jobs) != want {
				t.Errorf("the snapshot has %d jobs, want %d", len(x.Jobs), want)
			}
		}
		wantJobs(0)
		time.Sleep(100 * time.Millisecond)
		if err := s.Put(t.Context(), hourly("a", "work")); err != nil {
			t.Fatal(err)
		}
		cache.invalidate("a")

		var refresh sync.WaitGroup
		refresh.Go(func() { wantJobs(1) })
		synctest.Wait()
		wantJobs(1)
		refresh.Wait()
	})
}
