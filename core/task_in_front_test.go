package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// An entryCountingStore counts the entries that are read from the due index.
type entryCountingStore struct {
	core.Store

	entries int
}

func (s *entryCountingStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	recs, err := s.Store.Due(ctx, q)
	s.entries += len(recs)
	return recs, err
}

func TestTaskInFrontReadsOnlyTheStartOfABacklog(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		client := c.Client()
		for i := 3000; i > 0; i-- { // the keys have the opposite order
			enqueueFrom(c, client, orderedTask(fmt.Sprintf("%04d", i)))
			time.Sleep(10 * time.Microsecond)
		}
		store := &entryCountingStore{Store: c.Store.Connect()}
		front, err := clientOf(c, store).TaskInFront(t.Context(), "work~0001")
		if front != "work~3000" || err != nil || store.entries > 2000 {
			t.Errorf("got %q, %v after reading %d entries", front, err, store.entries)
		}
	})
}

func TestTaskInFrontNeedsAccessToBothTasks(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		client := c.Client()
		handlers := []string{"first", "second"}
		for _, handler := range handlers {
			enqueueFrom(c, client, core.Task{Handler: handler, ID: "a", Group: "g", Ordered: true})
		}
		for _, handler := range handlers {
			ctx := core.WithAccess(t.Context(), core.Access{{Role: core.RoleViewer, Handlers: []string{handler}}})
			front, err := client.TaskInFront(ctx, "second~a")
			if front != "" || !errors.Is(err, core.ErrForbidden) || strings.Contains(err.Error(), "first~a") {
				t.Errorf("with access to %s: %q, %v", handler, front, err)
			}
		}
	})
}
