package backendtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

func sessionCases() []Case {
	return []Case{
		{"session open", []string{
			"OpenSession opens the session s",
			"The caller must use a new s.ID for every call",
			"OpenSession returns a copy of s, with the Beat field set to the first heartbeat number and the Now field set to the store's time",
			"A Session is a lease that shows that a pod is alive",
			"the pod's name, for display",
			"the store's time when it responded; zero if the store has no clock",
		}, sessionOpen},
		{"session id used twice", []string{
			"OpenSession returns [ErrExists] if the ID has ever been used",
			"An ended session can never be reopened, so its pod must open a new session to rejoin the cluster",
		}, sessionDuplicateID},
		{"session limits", []string{
			"1 to 64 letters and digits",
			"the pod's description of itself; opaque to a Locker; at most 16 KiB",
		}, sessionLimits},
		{"session renew", []string{
			"RenewSession records a heartbeat for s and stores its Info",
			"RenewSession returns a copy of s, with the Beat field set to the new heartbeat number and the Now field set to the store's time",
			"heartbeat number; increases with every renewal",
		}, sessionRenew},
		{"session renewed again", []string{
			"It is safe to call RenewSession again after [ErrUncertain]",
		}, sessionRenewAgain},
		{"session silent", []string{
			"A session stays open until its owner or a peer ends it",
			"A peer may end a session after seeing no new heartbeat for a whole TTL",
			"The peer measures that time on its own monotonic clock",
			"A backend can lose a session through a fault, such as a failover or an early lease revocation",
			"A lost session does not count as ended",
			"Peers treat a lost session like a session that has stopped sending heartbeats, and wait for its TTL to elapse",
		}, sessionSilent},
		{"session heard", []string{
			"The Heard field holds the local time at which this client learned of the session's latest heartbeat",
			"The value includes a monotonic clock reading",
			"Heard is zero if the Locker does not subscribe to heartbeat notifications, or if it subscribed after the latest heartbeat",
			"Only [Locker.Sessions] sets Heard",
		}, sessionHeard},
	}
}

// sessionTTL is longer than any case, because a store may drop a session whose TTL has elapsed.
const sessionTTL = 2 * caseTimeout

// session returns a new session that has not been opened.
func session(id string) core.Session {
	return core.Session{ID: id, Pod: "pod of " + id, TTL: sessionTTL, Info: []byte("info of " + id)}
}

// open opens a session.
func (e *env) open(s core.Store, id string) core.Session {
	got, err := s.OpenSession(e.ctx, session(id))
	if err != nil {
		failf("open session %s: %w", id, err)
	}
	return got
}

// renew renews a session.
func (e *env) renew(s core.Store, old core.Session) core.Session {
	got, err := s.RenewSession(e.ctx, old)
	if err != nil {
		failf("renew session %s at heartbeat %d: %w", old.ID, old.Beat, err)
	}
	return got
}

// end ends a session at its latest heartbeat.
func (e *env) end(s core.Store, latest core.Session) {
	if err := s.EndSession(e.ctx, latest.ID, latest.Beat); err != nil {
		failf("end session %s at heartbeat %d: %w", latest.ID, latest.Beat, err)
	}
}

// sessions lists the sessions.
func (e *env) sessions(s core.Store) []core.Session {
	all, err := s.Sessions(e.ctx)
	if err != nil {
		failf("sessions: %w", err)
	}
	return all
}

// findSession looks up a session in the result of Sessions. ok reports whether it was found.
func (e *env) findSession(s core.Store, id string) (found core.Session, ok bool) {
	all := e.sessions(s)
	i := slices.IndexFunc(all, func(o core.Session) bool { return o.ID == id })
	if i < 0 {
		return found, false
	}
	return all[i], true
}

// wantListed checks that Sessions returns a session equal to want.
func (e *env) wantListed(s core.Store, want core.Session) error {
	got, ok := e.findSession(s, want.ID)
	switch {
	case !ok:
		return fmt.Errorf("sessions: %s is missing", want.ID)
	case got.Ended != want.Ended:
		return fmt.Errorf("sessions: %s has Ended %t, want %t", want.ID, got.Ended, want.Ended)
	case want.Ended:
		return nil
	}
	return compareSession(got, want)
}

// compareSession returns an error if two open sessions differ. It ignores Now and Heard.
func compareSession(got, want core.Session) error {
	if got.ID != want.ID || got.Pod != want.Pod || got.TTL != want.TTL || got.Beat != want.Beat ||
		got.Ended != want.Ended || !bytes.Equal(got.Info, want.Info) {
		return fmt.Errorf("session %+v, want %+v", got, want)
	}
	return nil
}

// checkSessionClock checks that s.Now is not earlier than before, and that it is zero only if the
// store has no clock.
func (e *env) checkSessionClock(s core.Session, before time.Time) error {
	if s.Now.IsZero() != e.place.NoClock || s.Now.Before(before) {
		return fmt.Errorf("session %s was returned with the time %v; the store's previous time was %v", s.ID, s.Now, before)
	}
	return nil
}

// sessionOpen opens sessions on two connections.
func sessionOpen(e *env) error {
	a := e.apply(e.store)
	got := e.open(e.store, "one")
	want := session("one")
	want.Beat = got.Beat
	if got.Beat == 0 {
		return errors.New("session one: the first heartbeat is 0, want non-zero")
	}
	if err := cmp.Or(compareSession(got, want), e.checkSessionClock(got, a.Now), e.wantListed(e.store, want)); err != nil {
		return err
	}
	peer := e.connect()
	two := e.open(peer, "two")
	return cmp.Or(e.wantListed(peer, two), e.wantListed(e.store, want))
}

// sessionDuplicateID tries to reuse a session ID on two connections, both before and after the
// session ends.
func sessionDuplicateID(e *env) error {
	peer := e.connect()
	s := e.open(e.store, "one")
	again := func(when string) error {
		for _, c := range []core.Store{e.store, peer} {
			if _, err := c.OpenSession(e.ctx, session("one")); !errors.Is(err, core.ErrExists) {
				return fmt.Errorf("reopen a session %s: got %v, want %w", when, err, core.ErrExists)
			}
		}
		return nil
	}
	if err := cmp.Or(again("while it is open"), e.wantListed(e.store, s)); err != nil {
		return err
	}
	e.end(e.store, s)
	s.Ended = true
	return cmp.Or(again("after it has ended"), e.wantListed(e.store, s))
}

// sessionLimits opens sessions with valid and invalid IDs and Info sizes.
func sessionLimits(e *env) error {
	for _, id := range []string{"a", "Z", "0", strings.Repeat("x", core.MaxSessionID), "a0"} {
		s := e.open(e.store, id)
		if err := e.wantListed(e.store, s); err != nil {
			return err
		}
	}
	for _, id := range []string{"", strings.Repeat("x", core.MaxSessionID+1), "a-b", "a/b", "a b", "é", "a\n", "*"} {
		if _, err := e.store.OpenSession(e.ctx, session(id)); !errors.Is(err, core.ErrInvalid) {
			return fmt.Errorf("open session %q: got %v, want %w", id, err, core.ErrInvalid)
		}
	}
	s := session("info")
	s.Info = bytes.Repeat([]byte{0, '\n', 0xff, '{'}, core.MaxInfo/4)
	s, err := e.store.OpenSession(e.ctx, s)
	if err := cmp.Or(err, e.wantListed(e.store, s)); err != nil {
		return fmt.Errorf("a session with 16 KiB of Info: %w", err)
	}
	s.Info = append(s.Info, 'x')
	if _, err := e.store.RenewSession(e.ctx, s); !errors.Is(err, core.ErrInvalid) {
		return fmt.Errorf("renew with more than 16 KiB of Info: got %v, want %w", err, core.ErrInvalid)
	}
	s.ID = "more"
	if _, err := e.store.OpenSession(e.ctx, s); !errors.Is(err, core.ErrInvalid) {
		return fmt.Errorf("open with more than 16 KiB of Info: got %v, want %w", err, core.ErrInvalid)
	}
	return nil
}

// sessionRenew checks that each renewal increases the heartbeat and stores the new Info.
func sessionRenew(e *env) error {
	s := e.open(e.store, "one")
	for i := range 5 {
		next := s
		next.Info = fmt.Appendf(nil, "info %d", i)
		got := e.renew(e.store, next)
		if got.Beat <= s.Beat {
			return fmt.Errorf("renewal %d: heartbeat %d is not greater than %d", i, got.Beat, s.Beat)
		}
		next.Beat = got.Beat
		if err := cmp.Or(compareSession(got, next), e.checkSessionClock(got, s.Now), e.wantListed(e.store, next)); err != nil {
			return fmt.Errorf("renewal %d: %w", i, err)
		}
		s = got
	}
	return nil
}

// sessionRenewAgain repeats a renewal with the previous heartbeat, as a pod does after a lost
// response. The result must be a heartbeat that peers have not seen yet, because the caller
// measures the session's validity from this call.
func sessionRenewAgain(e *env) error {
	s := e.open(e.store, "one")
	lost := e.renew(e.store, s)
	again := e.renew(e.store, s)
	if again.Beat < lost.Beat {
		return fmt.Errorf("the repeated renewal returned heartbeat %d, which is lower than the previous heartbeat %d", again.Beat, lost.Beat)
	}
	if err := e.wantListed(e.store, again); err != nil {
		return err
	}
	next := e.renew(e.store, again)
	if next.Beat <= again.Beat {
		return fmt.Errorf("after a repeated renewal: heartbeat %d is not greater than %d", next.Beat, again.Beat)
	}
	return e.wantListed(e.store, next)
}

// sessionSilent sends no heartbeat for longer than the session's TTL. The store may drop the
// session, but must not mark it as ended.
func sessionSilent(e *env) error {
	s := e.openShortSession()
	e.wait(2 * s.TTL)
	got, ok := e.findSession(e.store, s.ID)
	if ok && got.Ended {
		return errors.New("the store ended a session on its own after two TTLs without a heartbeat")
	}
	e.end(e.store, s)
	s.Ended = true
	return e.wantListed(e.store, s)
}

// openShortSession opens a session with a TTL of one second. A call that takes longer than the TTL
// may fail because the session's lease has already expired. Only in that case, openShortSession
// tries again with a new ID and twice the TTL.
func (e *env) openShortSession() core.Session {
	for seconds := 1; ; seconds *= 2 {
		s := session(fmt.Sprint("short", seconds))
		s.TTL = time.Duration(seconds) * time.Second
		begin := time.Now()
		opened, err := e.store.OpenSession(e.ctx, s)
		if err == nil {
			return opened
		}
		if time.Since(begin) < s.TTL {
			failf("open session: %w", err)
		}
	}
}
