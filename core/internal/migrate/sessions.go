package migrate

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A sessionWatch tracks the sessions of one store for a migration. Like a pod, it ends a session
// that has sent no heartbeat for its TTL (R15), because the store may have no pod left to do that.
type sessionWatch struct {
	readOnly bool // the store is full, so an expired session only counts as ended

	mu     sync.Mutex
	known  map[string]*watchedSession
	readAt time.Duration // monotonic time of the latest read
	now    time.Duration // total time during which the reads followed each other without a gap
}

type watchedSession struct {
	storetype.Session

	since time.Duration // value of sessionWatch.now when the heartbeat was first seen
}

const (
	sessionPoll   = 500 * time.Millisecond
	maxSessionGap = 2 * time.Second  // a longer gap between reads may be an outage, which does not count
	unlistedTTL   = 30 * time.Second // TTL of a session that the store does not list
)

// refresh reads the sessions, unless it has just done so.
func (w *sessionWatch) refresh(ctx context.Context, e *endpoint) error {
	if w.readAt != 0 && e.clock.Now().Mono-w.readAt < sessionPoll {
		return nil
	}
	all, err := storeio.Read(ctx, e.Conn, func(ctx context.Context, s storeio.Store) ([]storetype.Session, error) {
		return s.Sessions(ctx)
	}, e.store)
	if err != nil {
		return err
	}

	expired := w.observe(all, max(1, e.clock.Now().Mono)) // a readAt of 0 would mean "never"
	for _, s := range expired {
		err := e.Retry(ctx, func(ctx context.Context) error {
			err := e.store.EndSession(ctx, s.ID, s.Beat)
			if errors.Is(err, errs.ErrConflict) {
				return nil // the pod is alive after all
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// observe records a read of the sessions, and returns the expired sessions that must be ended in
// the store.
func (w *sessionWatch) observe(all []storetype.Session, mono time.Duration) (expired []storetype.Session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if gap := mono - w.readAt; w.readAt != 0 && gap <= maxSessionGap {
		w.now += gap
	}
	w.readAt = mono

	for _, s := range all {
		if old := w.known[s.ID]; old == nil || old.Beat != s.Beat || s.Ended {
			w.known = lazymap.Set(w.known, s.ID, &watchedSession{s, w.now})
		}
	}

	for _, s := range w.known {
		switch {
		case s.Ended || w.now-s.since <= s.TTL+maxSessionGap: // there is nothing to end
		case w.readOnly:
			s.Ended = true
		default:
			expired = append(expired, s.Session)
		}
	}
	return expired
}

// pod returns the name of a session's pod, and whether that pod may be alive.
func (w *sessionWatch) pod(session string) (name string, live bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.known[session] == nil {
		w.known = lazymap.Set(w.known, session, &watchedSession{storetype.Session{ID: session, Pod: session, TTL: unlistedTTL}, w.now})
	}
	return w.known[session].Pod, !w.known[session].Ended
}
