package core

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"
)

// A sessionManager maintains the pod's session and its view of the other pods. It sends heartbeats,
// monitors the peers' heartbeats and ends expired sessions (R15). A peer's TTL elapses only while
// this pod can reach the store, so a partitioned pod never declares its peers dead.
type sessionManager struct {
	sessionHooks

	store Store
	clock *clock
	name  string // the pod's name
	ttl   time.Duration

	heartbeatSignal chan struct{} // requests an immediate heartbeat
	refreshSignal   chan struct{} // requests an immediate read of the sessions

	serverKnown bool          // onServer has been called
	warned      time.Duration // monotonic time of the last clock warning

	clocks                peerClocks       // the peers' clocks; this and the following fields are guarded by mu
	pollBetweenHeartbeats bool             // the store does not push heartbeats, so also poll halfway between them
	wrongClocks           map[process]bool // processes whose clocks are wrong

	mu            sync.Mutex
	sess          Session
	sent          clockReading // when the last acknowledged renewal was sent
	lapsed        bool         // the session may have expired and must not be used again
	peers         map[string]*peer
	reachable     time.Duration // total time for which the store was reachable; does not advance during an outage
	lastHeartbeat time.Duration // monotonic time of the last acknowledged heartbeat; 0 if there was none
	former        []string      // the latest sessions that this pod has lost, whose claims it may still hold
	ownMissing    bool          // the last read did not list this pod's session as open
}

// sessionHooks connects a session manager to its pod. The functions are called on the manager's
// goroutine, and must not block.
type sessionHooks struct {
	self         func() podInfo // returns the pod's current info for a heartbeat
	onOpen       func(Session)
	onLost       func(session string, cause error)
	onView       func(*clusterView)         // called with each new cluster view
	onServer     func(server, epoch string) // called once, with the store's first response
	onStoreError func(error)
	onPeerDeath  func(session string, cause error) // this pod has ended another pod's session
	onWrongClock func(error)                       // the error names the pod or the store whose clock is wrong
}

// newSessionManager returns a manager that has not opened a session yet.
func newSessionManager(store Store, clock *clock, name string, ttl time.Duration, hooks sessionHooks) *sessionManager {
	return &sessionManager{
		sessionHooks:    hooks,
		store:           store,
		clock:           clock,
		name:            name,
		ttl:             ttl,
		heartbeatSignal: make(chan struct{}, 1),
		refreshSignal:   make(chan struct{}, 1),
		clocks:          newPeerClocks(),
		wrongClocks:     map[process]bool{},
		peers:           map[string]*peer{},
	}
}

// endAttempts is how often a stopping pod tries to end its session after a conflict.
const endAttempts = 64

// maxFormerSessions is the number of lost sessions that a pod names in its heartbeats.
const maxFormerSessions = 4

// interval returns the heartbeat interval: one second or a fifth of the TTL, whichever is shorter.
func (m *sessionManager) interval() time.Duration {
	return min(heartbeatInterval, m.ttl/sessionMargin)
}

// run maintains a session until ctx ends or the store is closed. Whenever the session is lost, it
// opens a new one.
func (m *sessionManager) run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := m.open(ctx); err != nil {
			if errors.Is(err, ErrClosed) || ctx.Err() != nil {
				return err
			}
			m.onStoreError(fmt.Errorf("open session: %w", err))
			sleep(ctx, openBackoff)
			continue
		}
		if err := m.heartbeatLoop(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *sessionManager) open(ctx context.Context) error {
	m.identifyServer(ctx)
	s := Session{ID: newID(), Pod: m.name, TTL: m.ttl}
	sent := m.clock.now()
	text, err := m.encodeInfo(sent)
	if err != nil {
		return err
	}
	s.Info = text
	call, cancel := context.WithTimeout(ctx, m.ttl/2)
	defer cancel()
	s, err = m.store.OpenSession(call, s)
	if err != nil {
		return err
	}
	m.clock.observe(s.Now, sent.mono, m.clock.now().mono)
	m.mu.Lock()
	m.sess, m.sent, m.lapsed = s, sent, false
	m.mu.Unlock()
	m.identifyServer(ctx)
	m.onOpen(s)
	m.readSessions(ctx)
	return nil
}

// encodeInfo encodes the pod's info for a heartbeat that is sent at now.
func (m *sessionManager) encodeInfo(now clockReading) ([]byte, error) {
	info := m.self()
	info.Clock, info.Mono, info.Skew = microsOf(now.wall), toMicros(now.mono), now.skew()
	info.ClockOff = m.clock.unreliable(now)
	m.mu.Lock()
	info.Former = slices.Clone(m.former)
	m.mu.Unlock()
	return encodePodInfo(&info)
}

// identifyServer fetches the store's server name, epoch and time, unless they are already known.
// The engine needs them before it can compute any change.
func (m *sessionManager) identifyServer(ctx context.Context) {
	if m.serverKnown {
		return
	}
	call, cancel := context.WithTimeout(ctx, max(m.ttl/4, 100*time.Millisecond))
	defer cancel()
	sent := m.clock.now().mono
	a, err := m.store.Apply(call, nil)
	if err != nil {
		m.onStoreError(err)
		return
	}
	m.clock.observe(a.Now, sent, m.clock.now().mono)
	m.serverKnown = true
	m.onServer(a.Server, a.Epoch)
}

// heartbeatLoop renews the session until the session is lost, ctx ends or the store is closed. It
// returns an error only if the store is closed.
func (m *sessionManager) heartbeatLoop(ctx context.Context) error {
	tick := time.NewTimer(m.interval())
	defer tick.Stop()
	between := time.NewTimer(m.interval() / 2)
	defer between.Stop()
	if !m.pollsBetweenHeartbeats() {
		between.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.refreshSignal:
			m.readSessions(ctx)
			if !m.missing() {
				continue
			}
			// This pod's session may have been ended. Renew it to find out.
		case <-between.C:
			m.readSessions(ctx)
			continue
		case <-m.heartbeatSignal:
		case <-tick.C:
		}
		wait := m.interval()
		err := m.renew(ctx)
		switch {
		case err == nil:
			m.identifyServer(ctx)
			m.readSessions(ctx)
		case errors.Is(err, ErrClosed):
			return err
		case errors.Is(err, ErrSessionLost) || !m.trusted(m.clock.now()):
			m.lose(err)
			return nil
		default:
			wait = min(wait, 250*time.Millisecond)
		}
		tick.Reset(wait)
		if m.pollsBetweenHeartbeats() {
			between.Reset(wait / 2)
		}
	}
}

// renew sends one heartbeat. The session's validity is counted from the time of sending, so a slow
// response does not extend it.
func (m *sessionManager) renew(ctx context.Context) error {
	sent := m.clock.now()
	s := m.session()
	text, err := m.encodeInfo(sent)
	if err != nil {
		return err
	}
	s.Info = text
	call, cancel := context.WithTimeout(ctx, max(m.ttl/4, 100*time.Millisecond))
	defer cancel()
	s, err = m.store.RenewSession(call, s)
	received := m.clock.now()
	if err != nil {
		if ctx.Err() == nil { // do not report errors caused by shutdown
			m.onStoreError(err)
		}
		return err
	}
	m.clock.observe(s.Now, sent.mono, received.mono)
	m.mu.Lock()
	if !m.trustedLocked(received) { // the session lapsed first, and the work under it was already given up
		m.mu.Unlock()
		return fmt.Errorf("cannot renew session %s because the store's response arrived after the renewal deadline: %w", s.ID, ErrSessionLost)
	}
	m.sess, m.sent = s, sent
	if m.lastHeartbeat != 0 && received.mono-m.lastHeartbeat <= 3*m.interval() {
		m.reachable += received.mono - m.lastHeartbeat
	}
	m.lastHeartbeat = received.mono
	m.mu.Unlock()
	m.checkClock(sent)
	return nil
}

// checkClock warns, at most once a minute, if this pod's clock is wrong or the store's clock has
// jumped forward.
func (m *sessionManager) checkClock(now clockReading) {
	skew, ahead := now.skew().duration(), m.clock.jump().duration()
	if max(skew.Abs(), ahead) <= maxClockSkew || m.warned != 0 && now.mono-m.warned < time.Minute {
		return
	}
	m.warned = now.mono
	if ahead > 0 {
		m.onWrongClock(fmt.Errorf("the store's clock jumped forward by %v, so pod %s is using its own clock; correct the store's clock",
			ahead.Round(time.Millisecond), m.name))
		return
	}
	m.onWrongClock(wrongClockError(m.name, skew))
}

func (m *sessionManager) session() Session {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sess
}

// trusted reports whether the session is certain not to have expired. A session is trusted for its
// TTL minus a margin, counted from when the last acknowledged renewal was sent. Trust ends as soon
// as either the wall clock or the monotonic clock passes that deadline.
func (m *sessionManager) trusted(now clockReading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.trustedLocked(now)
}

func (m *sessionManager) trustedLocked(now clockReading) bool {
	trust := m.ttl - m.ttl/sessionMargin
	if now.mono-m.sent.mono >= trust || now.wall.Sub(m.sent.wall) >= trust {
		m.lapsed = true // permanent, because cancelled runs and locks cannot be resumed
	}
	return m.sess.ID != "" && !m.lapsed
}

// holds reports whether id is the pod's current session and that session is still trusted.
func (m *sessionManager) holds(id string, now clockReading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sess.ID == id && m.trustedLocked(now)
}

// markLapsed stops trusting session id, so that the pod opens a new session.
func (m *sessionManager) markLapsed(id string) {
	m.mu.Lock()
	if m.sess.ID == id {
		m.lapsed = true
	}
	m.mu.Unlock()
	m.requestHeartbeat()
}

// trustRemaining returns how long the session stays trusted without another renewal.
func (m *sessionManager) trustRemaining(now clockReading) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sess.ID == "" {
		return math.MaxInt64 // there is no session that could lapse
	}
	trust := m.ttl - m.ttl/sessionMargin
	return trust - max(now.mono-m.sent.mono, now.wall.Sub(m.sent.wall))
}

// lose abandons the current session and notifies the engine.
func (m *sessionManager) lose(err error) {
	m.mu.Lock()
	old := m.sess
	m.sess, m.lastHeartbeat = Session{}, 0
	m.mu.Unlock()
	if old.ID == "" {
		return
	}
	switch {
	case err == nil:
		err = ErrSessionLost
	case !errors.Is(err, ErrSessionLost):
		err = fmt.Errorf("%w: %w", ErrSessionLost, err)
	}
	m.onLost(old.ID, err)
	m.mu.Lock()
	m.peers[old.ID] = &peer{Session: old, since: m.reachable + 3*m.interval()} // the old session expires after its TTL, like any peer's
	m.former = append(m.former, old.ID)
	if len(m.former) > maxFormerSessions {
		m.former = m.former[1:]
	}
	m.mu.Unlock()
}

// end ends the pod's own session. It is called after the pod's last write.
func (m *sessionManager) end(ctx context.Context) error {
	s := m.session()
	if s.ID == "" {
		return nil
	}
	err := m.store.EndSession(ctx, s.ID, s.Beat)
	// The store may have applied a heartbeat that the shutdown interrupted. A renewal returns the current number.
	for try := 0; try < endAttempts && errors.Is(err, ErrConflict); try++ {
		if s, err = m.store.RenewSession(ctx, s); err == nil {
			err = m.store.EndSession(ctx, s.ID, s.Beat)
		}
	}
	m.mu.Lock()
	m.sess = Session{}
	m.mu.Unlock()
	return err
}

// missing reports whether the last read of the sessions did not list this pod's session as open.
func (m *sessionManager) missing() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ownMissing
}

// requestHeartbeat requests an immediate heartbeat, for example to publish a change in the pod's
// status.
func (m *sessionManager) requestHeartbeat() { trySignal(m.heartbeatSignal) }

// pollsBetweenHeartbeats reports whether the sessions should also be read halfway between
// heartbeats.
func (m *sessionManager) pollsBetweenHeartbeats() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pollBetweenHeartbeats
}
