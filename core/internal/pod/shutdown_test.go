package pod_test

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// slowHeartbeats applies each heartbeat at once, and delays the response.
var slowHeartbeats = faultstore.Rule{Methods: faultstore.RenewSession, After: func(call *faultstore.Call) {
	if ctxtime.Sleep(call.Ctx, 900*time.Millisecond); call.Ctx.Err() != nil {
		call.Err = core.ErrUncertain
	}
}}

// TestShutdownDuringHeartbeatEndsTheSession stops a pod at several offsets from its heartbeats.
func TestShutdownDuringHeartbeatEndsTheSession(t *testing.T) {
	for after := 3 * time.Second; after < 5*time.Second; after += 170 * time.Millisecond {
		bubble.Test(t, func(t *testing.T) {
			store := memory.New()
			defer store.Close()
			s, err := core.New(faultstore.Wrap(store, slowHeartbeats), &core.Options{OnEvent: func(core.Event) {}})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			if err := s.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if all, err := store.Sessions(t.Context()); err != nil || len(all) != 1 || !all[0].Ended {
				t.Errorf("stopped after %v: the sessions are %+v, %v", after, all, err)
			}
		})
	}
}
