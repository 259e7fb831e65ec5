package pod_test

import (
	"cmp"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// slowSessions delays the responses to heartbeats, and the requests to end a session.
var slowSessions = []faultstore.Rule{
	{Methods: faultstore.RenewSession, ReplyDelay: sessionCallDelay, After: func(call *faultstore.Call) { call.Err = cmp.Or(call.Ctx.Err(), call.Err) }},
	{Methods: faultstore.EndSession, Delay: sessionCallDelay, Before: func(call *faultstore.Call) { call.Err = call.Ctx.Err() }},
}

const sessionCallDelay = 900 * time.Millisecond

// A shutdown that interrupts a heartbeat needs three calls to end the session.
func TestShutdownEndsTheSessionInASlowStore(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		for lifetime := 3 * time.Second; lifetime < 5*time.Second; lifetime += 300 * time.Millisecond {
			s, err := core.New(connect(c, slowSessions...), &core.Options{Logger: slog.New(slog.DiscardHandler)})
			c.Must(err)
			ctx, stop := context.WithCancel(t.Context())
			time.AfterFunc(lifetime, stop)
			c.Must(s.Run(ctx))

			sessions, err := c.Store.Sessions(t.Context())
			c.Must(err)
			for _, session := range sessions {
				if !session.Ended {
					t.Fatalf("the pod that stopped after %v has left its session open", lifetime)
				}
			}
		}
	})
}
