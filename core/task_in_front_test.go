package core_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func TestTaskInFrontReadsOnlyTheStartOfABacklog(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		client := c.Client()
		for i := 3000; i > 0; i-- { // the keys have the opposite order
			enqueueFrom(c, client, orderedTask(fmt.Sprintf("%04d", i)))
			time.Sleep(10 * time.Microsecond)
		}
		entries := 0
		count := faultstore.Rule{Methods: faultstore.Due, After: func(call *faultstore.Call) { entries += len(call.Records) }}
		store := faultstore.Wrap(faultstore.Bare(c.Store.Connect()), count) // without a fast count
		front, err := admin.New(clientOf(c, store)).TaskInFront(t.Context(), "work~0001")
		if front != "work~3000" || err != nil || entries > 2000 {
			t.Errorf("got %q, %v after reading %d entries", front, err, entries)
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
			ctx := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Handlers: []string{handler}}})
			front, err := admin.New(client).TaskInFront(ctx, "second~a")
			if front != "" || !errors.Is(err, core.ErrForbidden) || strings.Contains(err.Error(), "first~a") {
				t.Errorf("with access to %s: %q, %v", handler, front, err)
			}
		}
	})
}
