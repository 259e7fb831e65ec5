package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/belfry-io/belfry/core"
)

func sessionEndCases() []Case {
	return []Case{
		{"session end", []string{
			"EndSession ends the session with the given ID, provided that the heartbeat argument matches the session's latest heartbeat number ([storetype.Session.Beat])",
			"EndSession returns nil if the session has already ended",
			"RenewSession returns [ErrSessionLost] if the session has ended or does not exist",
			"once true, never reset",
		}, sessionEnd},
		{"session end after a beat", []string{
			"EndSession returns [ErrConflict] if the session has sent a newer heartbeat",
		}, sessionEndStale},
		{"session end by a peer", []string{
			"A session stays open until its owner or a peer ends it",
			"A peer may end a session after seeing no new heartbeat for a whole TTL",
			"The peer measures that time on its own monotonic clock",
		}, sessionEndPeer},
		{"session gone", []string{
			"If the ID is unknown to the store, EndSession creates a session with that ID and marks it as ended",
			"RenewSession returns [ErrSessionLost] if the session has ended or does not exist",
		}, sessionGone},
		{"session end against renewal", []string{
			"An ended session can never be reopened, so its pod must open a new session to rejoin the cluster",
		}, sessionRace},
		{"sessions", []string{
			"A Locker stores the sessions of the pods",
			"Sessions returns the open sessions and the sessions that ended within the last day",
		}, sessionsListed},
		{"sessions outlive connections", []string{
			"Closing a store does not end any session",
		}, sessionOutlives},
	}
}

// wantLost checks that renewing the session fails with ErrSessionLost.
func (e *env) wantLost(s core.Store, old core.Session) error {
	if got, err := s.RenewSession(e.ctx, old); !errors.Is(err, core.ErrSessionLost) {
		return fmt.Errorf("renew the ended session %s: got heartbeat %d and error %v, want %w", old.ID, got.Beat, err, core.ErrSessionLost)
	}
	return nil
}

// sessionEnd ends a session repeatedly and checks that no renewal can revive it.
func sessionEnd(e *env) error {
	opened := e.open(e.store, "one")
	s := e.renew(e.store, opened)
	ended := s
	ended.Ended = true
	for _, heartbeat := range []uint64{s.Beat, s.Beat, opened.Beat, s.Beat + 1, 0} {
		if err := e.store.EndSession(e.ctx, "one", heartbeat); err != nil {
			return fmt.Errorf("end the session at heartbeat %d, passing heartbeat %d: %w", s.Beat, heartbeat, err)
		}
		again := s
		again.Beat += 2
		if err := cmp.Or(e.wantLost(e.store, s), e.wantLost(e.store, opened), e.wantLost(e.store, again), e.wantListed(e.store, ended)); err != nil {
			return err
		}
	}
	got, _ := e.findSession(e.store, "one")
	awake := got
	awake.TTL, awake.Ended = s.TTL, false
	return cmp.Or(e.wantLost(e.store, got), e.wantLost(e.store, awake))
}

// sessionEndStale checks that EndSession fails unless it is given the current heartbeat.
func sessionEndStale(e *env) error {
	opened := e.open(e.store, "one")
	s := e.renew(e.store, opened)
	for _, heartbeat := range []uint64{opened.Beat, s.Beat + 1, 0} {
		if err := e.store.EndSession(e.ctx, "one", heartbeat); !errors.Is(err, core.ErrConflict) {
			return fmt.Errorf("end the session at heartbeat %d, passing heartbeat %d: got %v, want %w", s.Beat, heartbeat, err, core.ErrConflict)
		}
		if err := e.wantListed(e.store, s); err != nil {
			return fmt.Errorf("after a rejected EndSession: %w", err)
		}
	}
	s = e.renew(e.store, s)
	return e.wantListed(e.store, s)
}

// sessionEndPeer checks that a peer can end a session using the heartbeat that it has read.
func sessionEndPeer(e *env) error {
	s := e.open(e.store, "one")
	peer := e.connect()
	if err := e.eventually(maxStaleness, func() error { return e.wantListed(peer, s) }); err != nil {
		return err
	}
	seen, _ := e.findSession(peer, "one")
	e.end(peer, seen)
	s.Ended = true
	return cmp.Or(e.wantLost(e.store, s), e.wantListed(peer, s), e.eventually(maxStaleness, func() error { return e.wantListed(e.store, s) }))
}

// sessionGone renews and ends a session that does not exist in the store.
func sessionGone(e *env) error {
	s := session("one")
	s.Beat = 7
	if err := e.wantLost(e.store, s); err != nil {
		return err
	}
	if _, ok := e.findSession(e.store, "one"); ok {
		return errors.New("a rejected renewal created the session")
	}
	for range 2 {
		if err := e.store.EndSession(e.ctx, "one", 7); err != nil {
			return fmt.Errorf("end a session that does not exist: %w", err)
		}
	}
	s.Ended = true
	if err := cmp.Or(e.wantListed(e.store, s), e.wantLost(e.store, s)); err != nil {
		return err
	}
	if _, err := e.store.OpenSession(e.ctx, session("one")); !errors.Is(err, core.ErrExists) {
		return fmt.Errorf("open a session that was recorded as ended: got %v, want %w", err, core.ErrExists)
	}
	return nil
}

// sessionRace ends sessions while their owner renews them. Exactly one call must succeed, and an
// ended session must reject later renewals.
func sessionRace(e *env) error {
	peer := e.connect()
	for i := range 20 {
		s := e.open(e.store, fmt.Sprintf("s%d", i))
		var (
			wg            sync.WaitGroup
			renewed       core.Session
			endErr, rnErr error
		)
		wg.Go(func() { endErr = peer.EndSession(e.ctx, s.ID, s.Beat) })
		wg.Go(func() { renewed, rnErr = e.store.RenewSession(e.ctx, s) })
		wg.Wait()
		switch {
		case endErr == nil && errors.Is(rnErr, core.ErrSessionLost):
			if err := e.wantLost(e.store, s); err != nil {
				return fmt.Errorf("round %d: %w", i, err)
			}
		case errors.Is(endErr, core.ErrConflict) && rnErr == nil:
			e.renew(e.store, renewed)
		default:
			return fmt.Errorf("round %d: concurrent EndSession and RenewSession returned %v and %v, want exactly one to succeed", i, endErr, rnErr)
		}
	}
	return nil
}

// sessionsListed opens many sessions, ends some of them, and checks that Sessions returns them all.
func sessionsListed(e *env) error {
	var all []core.Session
	for i := range 30 {
		s := e.open(e.store, fmt.Sprintf("s%d", i))
		if i%3 == 0 {
			e.end(e.store, s)
			s.Ended = true
		}
		all = append(all, s)
	}
	got := e.sessions(e.store)
	if len(got) != len(all) {
		return fmt.Errorf("sessions: got %d, want %d", len(got), len(all))
	}
	for _, s := range all {
		if err := e.wantListed(e.store, s); err != nil {
			return err
		}
	}
	return nil
}

// sessionOutlives checks that a session stays open after the connection that opened it is closed.
func sessionOutlives(e *env) error {
	s := e.open(e.store, "one")
	e.disconnect(e.store)
	next := e.connect()
	if err := e.eventually(maxStaleness, func() error { return e.wantListed(next, s) }); err != nil {
		return err
	}
	e.renew(next, s)
	return nil
}
