package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// pollPeers lets m read a new heartbeat of each named pod, whose clock is off by skew.
func pollPeers(t *testing.T, m *SessionManager, skew time.Duration, names ...string) {
	t.Helper()
	skews := map[string]time.Duration{}
	for _, name := range names {
		skews[name] = skew
	}
	pollPeerClocks(t, m, skews)
}

// pollPeerClocks is like pollPeers, with a skew for each pod. It returns m's warnings.
func pollPeerClocks(t *testing.T, m *SessionManager, skews map[string]time.Duration) []error {
	t.Helper()
	return listSessions(m, newHeartbeats(t, m, skews, time.Time{}))
}

// newHeartbeats returns the session of each named pod, with a heartbeat that m has not read. The store
// has pushed the heartbeats if heard is not zero.
func newHeartbeats(t *testing.T, m *SessionManager, skews map[string]time.Duration, heard time.Time) []storetype.Session {
	t.Helper()
	var sessions []storetype.Session
	for name, skew := range skews {
		info, err := encodeInfo(&Info{Started: 1, Clock: clock.FromTime(time.Now().Add(skew)), Mono: clock.FromDuration(m.clock.Now().Mono)})
		if err != nil {
			t.Fatal(err)
		}
		session := storetype.Session{ID: name, Pod: name, Beat: 1, TTL: m.ttl, Info: info, Heard: heard}
		if known := m.peers[name]; known != nil {
			session.Beat += known.Beat
		}
		sessions = append(sessions, session)
	}
	return sessions
}

// listSessions lets m read the sessions, and returns m's warnings.
func listSessions(m *SessionManager, sessions []storetype.Session) []error {
	now := m.clock.Now()
	m.findExpired(sessions, sessionsRead{clock: m.clock, sent: now.Mono, received: now.Mono})
	return m.compareClocks(now)
}

// A pod's clock is set ahead during a freeze, in which three pods join the three that it knows.
func TestHeartbeatsOfUnknownAgeDoNotConfirmAClock(t *testing.T) {
	const interval = HeartbeatInterval / 2
	for _, jump := range []time.Duration{1200 * ms, 24 * time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			var skew time.Duration
			own := clock.New(func() time.Time { return time.Now().Add(skew) })
			m := NewSessionManager(nil, own, "self", 10*time.Second, Hooks{Self: func() Info { return Info{} }})
			pods := []string{"a", "b", "c", "d", "e", "f"}
			for range 2 {
				time.Sleep(interval)
				pollPeers(t, m, 0, pods[:3]...)
			}

			time.Sleep(14 * time.Second)
			skew = jump
			pollPeers(t, m, 0, pods...)
			if ahead := time.Until(own.Now().Store.Time()); ahead > interval+clock.Tolerance.Duration() {
				t.Errorf("after a jump of %v, the pod is %v ahead of all others", jump, ahead)
			}

			time.Sleep(14 * time.Second)
			pollPeers(t, m, jump, pods...)
			if ahead := time.Until(own.Now().Store.Time()); ahead != jump {
				t.Errorf("all clocks have moved by %v, but the pod's time has moved by %v", jump, ahead)
			}
		})
	}
}

// A new pod reads one old heartbeat of each peer, after which only some of the peers send more.
func TestNewPodAmongSilentPeers(t *testing.T) {
	const (
		ttl      = 10 * time.Second
		interval = HeartbeatInterval / 2
	)
	peers := []string{"a", "b"}
	for name, tc := range map[string]struct {
		ahead     time.Duration
		heard     []string
		pollEvery time.Duration
		wantWait  time.Duration
	}{
		"fast clock, all silent":     {8 * time.Second, nil, interval, ttl},
		"fast clock, one silent":     {1500 * ms, peers[:1], interval, ttl},
		"correct clock, one silent":  {0, peers[:1], interval, 3 * time.Second},
		"correct clock, none silent": {0, peers, interval, interval},
		"polls too slow for bounds":  {100 * ms, peers, 2 * time.Second, ttl},
	} {
		bubble.Test(t, func(t *testing.T) {
			own := clock.New(func() time.Time { return time.Now().Add(tc.ahead) })
			m := NewSessionManager(nil, own, "self", ttl, Hooks{Self: func() Info { return Info{} }})
			pollPeers(t, m, -interval, peers...)
			for own.Unreliable(own.Now()) && m.reachable < 2*ttl {
				time.Sleep(tc.pollEvery)
				m.reachable += tc.pollEvery
				pollPeers(t, m, 0, tc.heard...)
			}
			if m.reachable != tc.wantWait {
				t.Errorf("%s: the pod may claim after %v, want %v", name, m.reachable, tc.wantWait)
			}
		})
	}
}

// A pod's clock is set back between two of its own heartbeats, while the clock of a peer is ahead.
func TestPodWithWrongClockDoesNotWarnAboutPeers(t *testing.T) {
	const interval = HeartbeatInterval / 2
	bubble.Test(t, func(t *testing.T) {
		var skew time.Duration
		own := clock.New(func() time.Time { return time.Now().Add(skew) })
		m := NewSessionManager(nil, own, "self", 10*time.Second, Hooks{Self: func() Info { return Info{} }})
		peers := map[string]time.Duration{"a": 0, "b": 0, "c": 0, "ahead": 5 * time.Second}
		pollPeerClocks(t, m, peers)

		skew = -5 * time.Second
		for range 3 {
			time.Sleep(interval)
			if warnings := pollPeerClocks(t, m, peers); len(warnings) > 0 {
				t.Errorf("a pod whose own clock is wrong warned about its peers: %v", warnings)
			}
		}

		skew = 0
		time.Sleep(interval)
		warnings := pollPeerClocks(t, m, peers)
		if len(warnings) != 1 || !strings.Contains(warnings[0].Error(), "pod ahead") {
			t.Errorf("after its clock was corrected, the pod warned %v, want one warning about pod ahead", warnings)
		}
	})
}

// After a freeze, a single heartbeat that was delayed must not outweigh the samples that have expired.
func TestOneLateHeartbeatAfterAFreezeIsNoWrongClock(t *testing.T) {
	const offset = clock.Day
	var peer peerClock
	for _, s := range []struct {
		second int64
		delay  clock.Micros
	}{{1, 0}, {2, 0}, {3, 3 * clock.Second}, {20, 3 * clock.Second}} {
		peer.addSample(clock.Sample{Second: s.second, Offset: offset - s.delay, Uncertainty: clock.Tolerance})
		if wrong := findWrongClocks(map[process]*peerClock{{}: &peer}, &clock.Bounds{Low: offset, High: offset}); len(wrong) > 0 {
			t.Errorf("after the heartbeat of second %d, the clock counts as wrong", s.second)
		}
	}
}

// A new pod's first listings overtake the store's watch, so they bound its peers' clocks only roughly.
// The pushed heartbeats that follow are delayed for longer than the polled ones were.
func TestPolledHeartbeatsDoNotLetAFastClockRunAhead(t *testing.T) {
	const interval = HeartbeatInterval / 2
	for _, ahead := range []time.Duration{300 * ms, 1500 * ms, 2500 * ms} {
		bubble.Test(t, func(t *testing.T) {
			own := clock.New(func() time.Time { return time.Now().Add(ahead) })
			m := NewSessionManager(nil, own, "self", 10*time.Second, Hooks{Self: func() Info { return Info{} }})
			peers := map[string]time.Duration{"a": 0, "b": 0}
			delayed := map[string]time.Duration{"a": -5 * ms, "b": -5 * ms}
			for listing := range 10 {
				if listing < 3 {
					pollPeerClocks(t, m, peers)
				} else {
					listSessions(m, newHeartbeats(t, m, delayed, time.Now()))
				}

				now := own.Now()
				claims := !own.Unreliable(now)
				if early := time.Until(now.Store.Time()); claims && early > clock.Tolerance.Duration() {
					t.Errorf("a clock that is %v fast: after listing %d, the pod claims %v early", ahead, listing, early)
				}
				if listing >= 3 && claims != (ahead < clock.MaxSkew) {
					t.Errorf("a clock that is %v fast: after listing %d, the pod claims: %v", ahead, listing, claims)
				}
				time.Sleep(interval)
				m.reachable += interval
			}
		})
	}
}

// Every heartbeat is listed just before the store pushes it. The next listing reports its arrival,
// which must bound the peer's clock.
func TestLatePushBoundsAPolledHeartbeat(t *testing.T) {
	const interval = HeartbeatInterval / 2
	bubble.Test(t, func(t *testing.T) {
		own := clock.New(func() time.Time { return time.Now().Add(300 * ms) })
		m := NewSessionManager(nil, own, "self", 10*time.Second, Hooks{Self: func() Info { return Info{} }})
		for heartbeat := 1; heartbeat <= 5; heartbeat++ {
			sessions := newHeartbeats(t, m, map[string]time.Duration{"a": 0, "b": 0}, time.Time{})
			listSessions(m, sessions)
			for i := range sessions {
				sessions[i].Heard = time.Now().Add(ms)
			}
			time.Sleep(interval)
			listSessions(m, sessions)

			now := own.Now()
			if early := time.Until(now.Store.Time()); own.Unreliable(now) || early > clock.Tolerance.Duration() {
				t.Errorf("after heartbeat %d, the pod is %v early; its clock is unreliable: %v", heartbeat, early, own.Unreliable(now))
			}
			if counted := m.clocks.byProcess[process{"a", 1}].heartbeats; counted != heartbeat {
				t.Errorf("%d heartbeats were counted as %d", heartbeat, counted)
			}
			time.Sleep(interval)
		}
	})
}
