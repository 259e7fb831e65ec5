package pod_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A slowSessionStore delays the responses to heartbeats, and the requests to end a session.
type slowSessionStore struct{ core.Store }

const sessionCallDelay = 900 * time.Millisecond

func (s slowSessionStore) RenewSession(ctx context.Context, session core.Session) (core.Session, error) {
	session, err := s.Store.RenewSession(ctx, session)
	bubble.Sleep(sessionCallDelay)
	if ctx.Err() != nil {
		return core.Session{}, ctx.Err()
	}
	return session, err
}

func (s slowSessionStore) EndSession(ctx context.Context, id string, heartbeat uint64) error {
	bubble.Sleep(sessionCallDelay)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.Store.EndSession(ctx, id, heartbeat)
}

// A shutdown that interrupts a heartbeat needs three calls to end the session.
func TestShutdownEndsTheSessionInASlowStore(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		for lifetime := 3 * time.Second; lifetime < 5*time.Second; lifetime += 300 * time.Millisecond {
			s, err := core.New(slowSessionStore{c.Store.Connect()}, &core.Options{Logger: slog.New(slog.DiscardHandler)})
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
