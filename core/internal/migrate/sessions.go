package migrate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A sessionWatch tracks the sessions of one store for a migration. Like a pod, it ends a session
// that has sent no heartbeat for its TTL while the heartbeats of another pod arrived (R15). That the
// migrator reaches the store proves nothing, because all pods may share a route that has failed.
type sessionWatch struct {
	assumeDead bool // a TTL elapses even while no pod sends heartbeats
	readOnly   bool // the store is full, so an expired session only counts as ended

	mu        sync.Mutex
	known     map[string]*watchedSession
	readAt    time.Duration // monotonic time of the latest read
	reachable time.Duration // total time during which a live pod could have sent heartbeats
	countedTo time.Duration // monotonic time up to which reachable has been counted
}

type watchedSession struct {
	storetype.Session

	former []string      // the sessions that the same process has lost
	seen   time.Duration // monotonic time at which the heartbeat was first seen
	since  time.Duration // value of sessionWatch.reachable at that time
}

const (
	sessionPoll   = 500 * time.Millisecond
	maxSessionGap = 3 * fleet.HeartbeatInterval // a longer gap may be an outage, which does not count
	unlistedTTL   = 30 * time.Second            // TTL of a session that the store does not list
	silentAfter   = 2 * maxSessionGap           // time without any heartbeat after which the migrator reports it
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
	if w.readAt == 0 {
		w.countedTo = mono
	}
	if w.assumeDead {
		w.countReachable(w.readAt, mono)
	}
	w.readAt = mono

	for _, s := range all {
		old := w.known[s.ID]
		switch {
		case s.Ended:
			w.known = lazymap.Set(w.known, s.ID, &watchedSession{Session: s})
		case old == nil || old.Beat != s.Beat:
			if old != nil {
				w.countReachable(old.seen, mono)
			}
			info, _ := fleet.DecodeInfo(s.Info) // a pod is alive even if its info cannot be decoded
			w.known = lazymap.Set(w.known, s.ID, &watchedSession{Session: s, former: info.Former, seen: mono, since: w.reachable})
		}
	}

	for _, s := range w.known {
		switch {
		case s.Ended || w.reachable-s.since <= s.TTL+maxSessionGap: // there is nothing to end
		case w.readOnly:
			s.Ended = true
		default:
			expired = append(expired, s.Session)
		}
	}
	return expired
}

// countReachable counts the time between two signs that the store was reachable, unless they are too
// far apart. Periods that overlap count once.
func (w *sessionWatch) countReachable(from, to time.Duration) {
	if from != 0 && to-from <= maxSessionGap {
		w.reachable += to - max(from, w.countedTo)
		w.countedTo = to
	}
}

// silent reports whether no pod sends heartbeats, so that no session can expire.
func (w *sessionWatch) silent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.readAt-w.countedTo > silentAfter
}

// reconnected reports whether the pod of a lost session has an open session again. Such a pod keeps
// its claims, but not its locks.
func (w *sessionWatch) reconnected(session string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.known {
		if !s.Ended && slices.Contains(s.former, session) {
			return true
		}
	}
	return false
}

// pod returns the name of a session's pod, and whether that pod may be alive.
func (w *sessionWatch) pod(session string) (name string, live bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.known[session] == nil {
		unlisted := storetype.Session{ID: session, Pod: session, TTL: unlistedTTL}
		w.known = lazymap.Set(w.known, session, &watchedSession{Session: unlisted, since: w.reachable})
	}
	return w.known[session].Pod, !w.known[session].Ended
}
