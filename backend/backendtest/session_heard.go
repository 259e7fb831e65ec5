package backendtest

import (
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// sessionHeard checks the Heard field on two connections. Heard may be zero. Otherwise it must lie
// between the call that sent the heartbeat and the response that reports it.
func sessionHeard(e *env) error {
	peer := e.connect()
	connections := []core.Store{e.store, peer}
	for _, c := range connections { // a Locker may start listening on the first call of Sessions
		e.sessions(c)
	}
	before := time.Now()
	s := e.open(e.store, "one")
	if err := wantZeroHeard(s); err != nil {
		return err
	}
	for i := range 3 {
		for _, c := range connections {
			if err := e.checkHeard(c, s, before); err != nil {
				return fmt.Errorf("renewal %d: %w", i, err)
			}
		}
		before = time.Now()
		s = e.renew(e.store, s)
		if err := wantZeroHeard(s); err != nil {
			return err
		}
	}
	return nil
}

// wantZeroHeard checks that Heard is zero, as it must be for a session that was not returned by
// Sessions.
func wantZeroHeard(s core.Session) error {
	if !s.Heard.IsZero() {
		return fmt.Errorf("session %s was returned with Heard %v, want zero", s.ID, s.Heard)
	}
	return nil
}

// checkHeard waits until Sessions returns the heartbeat of s, and checks that Heard is either zero
// or between before and the current time.
func (e *env) checkHeard(c core.Store, s core.Session, before time.Time) error {
	return e.eventually(maxStaleness, func() error {
		got, ok := e.findSession(c, s.ID)
		now := time.Now()
		switch {
		case !ok || got.Beat != s.Beat:
			return errors.New("sessions: the latest heartbeat is missing")
		case got.Heard.IsZero():
			return nil
		case got.Heard.Before(before) || got.Heard.After(now):
			return fmt.Errorf("sessions: heartbeat %d has Heard %v, want a time between %v and %v", s.Beat, got.Heard, before, now)
		}
		return nil
	})
}
