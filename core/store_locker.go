package core

import "context"

// A Locker stores the sessions of the pods. A backend that has native leases can use them to
// implement Locker. Other backends embed a [RecordLocker], which needs only the other methods of
// [Store]. Named locks need no backend code, because the engine stores them as ordinary records
// (see [Scheduler.Lock]).
//
// A session stays open until its owner or a peer ends it. A peer may end a session after seeing no
// new heartbeat for a whole TTL. The peer measures that time on its own monotonic clock. Session
// expiry never compares the clocks of different machines.
//
// An ended session can never be reopened, so its pod must open a new session to rejoin the cluster.
//
// A backend can lose a session through a fault, such as a failover or an early lease revocation. A
// lost session does not count as ended. Peers treat a lost session like a session that has stopped
// sending heartbeats, and wait for its TTL to elapse.
type Locker interface {
	// OpenSession opens the session s. The caller must use a new s.ID for every call. OpenSession
	// returns a copy of s, with the Beat field set to the first heartbeat number and the Now field
	// set to the store's time. OpenSession returns [ErrExists] if the ID has ever been used. Even a
	// retry after [ErrUncertain] must use a new ID.
	OpenSession(ctx context.Context, s Session) (Session, error)

	// RenewSession records a heartbeat for s and stores its Info. RenewSession returns a copy of s,
	// with the Beat field set to the new heartbeat number and the Now field set to the store's
	// time. RenewSession returns [ErrSessionLost] if the session has ended or does not exist. It is
	// safe to call RenewSession again after [ErrUncertain].
	RenewSession(ctx context.Context, s Session) (Session, error)

	// EndSession ends the session with the given ID, provided that the heartbeat argument matches
	// the session's latest heartbeat number ([storetype.Session.Beat]). EndSession returns nil if the session
	// has already ended. EndSession returns [ErrConflict] if the session has sent a newer
	// heartbeat. If the ID is unknown to the store, EndSession creates a session with that ID and
	// marks it as ended.
	EndSession(ctx context.Context, id string, heartbeat uint64) error

	// Sessions returns the open sessions and the sessions that ended within the last day. If there
	// are many ended sessions, the result may omit the oldest ones, but not those that have only
	// just ended.
	Sessions(ctx context.Context) ([]Session, error)
}
