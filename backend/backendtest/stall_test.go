package backendtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// stallLength exceeds every period that the contract names.
const stallLength = core.RollbackReportTTL + 10*time.Second

// A stallingStore is a correct store on a server that stalls once, before it responds to a chosen
// call. Like etcd, it drops a session that has been silent for two TTLs.
type stallingStore struct {
	core.Store

	server *stallingServer
}

// A stallingServer is the state that the connections of a stallingStore share.
type stallingServer struct {
	length    time.Duration // of the stall
	countdown atomic.Int64  // calls until the stall
	expiry    sync.Map      // when each session is dropped, by ID
}

// respond stalls if this is the chosen call, and reports whether it did.
func (s *stallingServer) respond(ctx context.Context) bool {
	if s.countdown.Add(-1) != 0 {
		return false
	}
	select {
	case <-time.After(s.length):
	case <-ctx.Done():
	}
	return true
}

func (s *stallingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	defer s.server.respond(ctx)
	return s.Store.Apply(ctx, ops)
}

func (s *stallingStore) OpenSession(ctx context.Context, n core.Session) (core.Session, error) {
	expiry := time.Now().Add(2 * n.TTL)
	if s.server.respond(ctx) && time.Now().After(expiry) {
		return core.Session{}, errors.New("the lease expired before the session was stored")
	}
	opened, err := s.Store.OpenSession(ctx, n)
	if err == nil {
		s.server.expiry.Store(n.ID, expiry)
	}
	return opened, err
}

func (s *stallingStore) Sessions(ctx context.Context) ([]core.Session, error) {
	defer s.server.respond(ctx)
	all, err := s.Store.Sessions(ctx)
	var listed []core.Session
	for _, n := range all {
		if expiry, ok := s.server.expiry.Load(n.ID); n.Ended || !ok || time.Now().Before(expiry.(time.Time)) {
			listed = append(listed, n)
		}
	}
	return listed, err
}

// TestStallIsNotAViolation runs the cases that involve time on a correct store, with a stall at each
// of the first calls.
func TestStallIsNotAViolation(t *testing.T) {
	t.Parallel()
	cases := append(sessionCases(), sessionEndCases()...)
	for _, c := range append(cases, watchCases()...) {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			for call := range int64(3) {
				bubble.Test(t, func(t *testing.T) {
					server := stallingServer{length: stallLength}
					if c.Name == "watch never holds up a writer" { // a longer stall looks like a blocked writer
						server.length = batchTimeout - time.Second
					}
					server.countdown.Store(call + 1)
					place := placeOf(func(s *memory.Store, _ *shared) core.Store { return &stallingStore{Store: s, server: &server} })
					if err := c.Check(t.Context(), place); err != nil {
						t.Errorf("with a stall in call %d: %v", call+1, err)
					}
				})
			}
		})
	}
}

// TestOnlyALateAttemptIsFinal checks that a stale read is not a violation if it started in time and
// only its response was late.
func TestOnlyALateAttemptIsFinal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		e := &env{ctx: t.Context()}
		attempts := 0
		err := e.eventually(maxStaleness, func() error {
			attempts++
			time.Sleep(stallLength)
			return errBroken
		})
		if !errors.Is(err, errBroken) || attempts != 2 {
			t.Errorf("got %v after %d attempts, want the error of the second attempt", err, attempts)
		}
	})
}
