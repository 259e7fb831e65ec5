package fleet

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	// HeartbeatInterval is the interval between session renewals, unless the TTL is short. See
	// [SessionManager.Interval].
	HeartbeatInterval = time.Second

	// SessionMargin is a divisor: a pod stops trusting its session TTL/SessionMargin before it
	// expires.
	SessionMargin = 5

	// openBackoff is the delay after a failed attempt to open a session.
	openBackoff = 200 * time.Millisecond

	// endAttempts is how often a stopping pod tries to end its session after a conflict.
	endAttempts = 64

	// maxFormerSessions is the number of lost sessions that a pod names in its heartbeats.
	maxFormerSessions = 4
)

// A SessionManager maintains the pod's session and its view of the other pods. It sends heartbeats,
// monitors the peers' heartbeats and ends expired sessions (R15). A peer's TTL elapses only while
// this pod can reach the store, so a partitioned pod never declares its peers dead.
type SessionManager struct {
	Hooks

	store storeio.Store
	clock *clock.Clock
	name  string // the pod's name
	ttl   time.Duration

	heartbeatSignal chan struct{} // requests an immediate heartbeat
	refreshSignal   chan struct{} // requests an immediate read of the sessions
	listingSignal   chan struct{} // like refreshSignal, but the roster's author obeys it too
	requested       atomic.Uint64 // the latest ListingRequest

	listed      ListingRequest // the latest request that a listing has served
	serverKnown bool           // OnServer has been called
	warned      time.Duration  // monotonic time of the last clock warning
	roster      rosterState

	clocks                peerClocks                // the peers' clocks; this and the following fields are guarded by mu
	pollBetweenHeartbeats bool                      // the store does not push heartbeats, so also poll halfway between them
	wrongClocks           map[process]time.Duration // the skew of each process whose clock is wrong
	medians               []medianEstimate          // from the latest comparison, and from the rosters since

	mu            sync.Mutex
	session       storetype.Session
	sent          clock.Reading // when the last acknowledged renewal was sent
	joined        bool          // see Joined
	lapsed        bool          // the session may have expired and must not be used again
	peers         map[string]*Peer
	reachable     time.Duration // total time for which the store was reachable; does not advance during an outage
	lastHeartbeat time.Duration // monotonic time of the last acknowledged heartbeat; 0 if there was none
	former        []string      // the latest sessions that this pod has lost, whose claims it may still hold
	ownMissing    bool          // the last read did not list this pod's session as open
}

// Hooks connects a session manager to its pod. The functions are called on the manager's
// goroutine, and must not block.
type Hooks struct {
	Self         func() Info // returns the pod's current info for a heartbeat
	OnOpen       func(storetype.Session)
	OnLost       func(session string, cause error)
	OnView       func(*View)                // called with each new cluster view
	OnServer     func(server, epoch string) // called once, with the store's first response
	OnStoreError func(error)
	OnPeerDeath  func(session string, cause error) // this pod has ended another pod's session
	OnWrongClock func(error)                       // the error names the pod or the store whose clock is wrong
}

// NewSessionManager returns a manager that has not opened a session yet.
func NewSessionManager(store storeio.Store, clock *clock.Clock, name string, ttl time.Duration, hooks Hooks) *SessionManager {
	return &SessionManager{
		Hooks:           hooks,
		store:           store,
		clock:           clock,
		name:            name,
		ttl:             ttl,
		heartbeatSignal: make(chan struct{}, 1),
		refreshSignal:   make(chan struct{}, 1),
		listingSignal:   make(chan struct{}, 1),
		clocks:          newPeerClocks(),
		peers:           map[string]*Peer{},
	}
}

// Interval returns the heartbeat interval: one second or a fifth of the TTL, whichever is shorter.
func (m *SessionManager) Interval() time.Duration {
	return min(HeartbeatInterval, m.ttl/SessionMargin)
}

// callTimeout returns the time limit of a heartbeat, and of a read of the sessions.
func (m *SessionManager) callTimeout() time.Duration { return max(m.ttl/4, 100*time.Millisecond) }

// Run maintains a session until ctx ends or the store is closed. Whenever the session is lost, it
// opens a new one.
func (m *SessionManager) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := m.open(ctx); err != nil {
			if errors.Is(err, errs.ErrClosed) || ctx.Err() != nil {
				return err
			}
			m.OnStoreError(fmt.Errorf("open session: %w", err))
			ctxtime.Sleep(ctx, openBackoff)
			continue
		}
		if err := m.heartbeatLoop(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *SessionManager) open(ctx context.Context) error {
	m.identifyServer(ctx)
	s := storetype.Session{ID: keyspace.NewID(), Pod: m.name, TTL: m.ttl}
	checked := m.clock.Checked()
	sent := m.clock.Now()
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

	m.clock.Observe(s.Now, sent.Mono, m.clock.Now().Mono)
	m.mu.Lock()
	m.acknowledgeLocked(s, sent, checked)
	m.lapsed = false
	m.mu.Unlock()
	m.identifyServer(ctx)
	m.OnOpen(s)
	m.roster = rosterState{}
	m.noteHeartbeat(s.Beat, sent)
	m.readSessions(ctx)
	return nil
}

// acknowledgeLocked records a heartbeat that the store has accepted. checked is true if the heartbeat had
// the result of the clock check.
func (m *SessionManager) acknowledgeLocked(s storetype.Session, sent clock.Reading, checked bool) {
	m.session = s
	m.sent = sent
	m.joined = m.joined || checked
}

// encodeInfo encodes the pod's info for a heartbeat that is sent at now.
func (m *SessionManager) encodeInfo(now clock.Reading) ([]byte, error) {
	info := m.Self()
	info.setVersion()
	info.Clock = clock.FromTime(now.Wall)
	info.Mono = clock.FromDuration(now.Mono)
	info.Skew = now.Skew()
	info.ClockOff = m.clock.Unreliable(now)
	m.mu.Lock()
	info.Former = slices.Clone(m.former)
	m.mu.Unlock()
	return encodeInfo(&info)
}

// identifyServer fetches the store's server name, epoch and time, unless they are already known.
// The pod needs them before it can compute any change.
func (m *SessionManager) identifyServer(ctx context.Context) {
	if m.serverKnown {
		return
	}
	call, cancel := context.WithTimeout(ctx, m.callTimeout())
	defer cancel()
	sent := m.clock.Now().Mono
	a, err := m.store.Apply(call, nil)
	if err != nil {
		m.OnStoreError(err)
		return
	}
	m.clock.Observe(a.Now, sent, m.clock.Now().Mono)
	m.serverKnown = true
	m.OnServer(a.Server, a.Epoch)
}

// heartbeatLoop renews the session until the session is lost, ctx ends or the store is closed. It
// returns an error only if the store is closed.
func (m *SessionManager) heartbeatLoop(ctx context.Context) error {
	tick := time.NewTimer(m.Interval())
	defer tick.Stop()
	between := time.NewTimer(m.Interval() / 2)
	defer between.Stop()
	if !m.pollsBetweenHeartbeats() {
		between.Stop()
	}
	for {
		if wait, ok := m.nextRosterRead(); ok {
			between.Reset(wait)
		}
		refresh := m.refreshSignal
		if m.roster.author {
			refresh = nil // while pods keep joining, each roster's announcement would cause the next roster
		}
		select {
		case <-ctx.Done():
			return nil
		case <-refresh:
			m.readSessions(ctx)
			if !m.missing() {
				continue
			}
			// This pod's session may have been ended. Renew it to find out.
		case <-m.listingSignal:
			if ListingRequest(m.requested.Load()) != m.listed {
				m.readSessions(ctx)
			}
			continue
		case <-between.C:
			m.readSessions(ctx)
			continue
		case <-m.heartbeatSignal:
		case <-tick.C:
		}

		wait := m.Interval()
		err := m.renew(ctx)
		switch {
		case err == nil:
			m.identifyServer(ctx)
			m.readSessions(ctx)
		case errors.Is(err, errs.ErrClosed):
			return err
		case errors.Is(err, errs.ErrSessionLost) || !m.trusted(m.clock.Now()):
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
func (m *SessionManager) renew(ctx context.Context) error {
	checked := m.clock.Checked()
	sent := m.clock.Now()
	s := m.Session()
	text, err := m.encodeInfo(sent)
	if err != nil {
		return err
	}
	s.Info = text
	call, cancel := context.WithTimeout(ctx, m.callTimeout())
	defer cancel()
	s, err = m.store.RenewSession(call, s)
	received := m.clock.Now()
	if err != nil {
		if ctx.Err() == nil { // do not report errors caused by shutdown
			m.OnStoreError(err)
		}
		return err
	}

	m.clock.Observe(s.Now, sent.Mono, received.Mono)
	m.mu.Lock()
	if !m.trustedLocked(received) { // the session lapsed first, and the work under it was already given up
		m.mu.Unlock()
		return fmt.Errorf("cannot renew session %s because the store's response arrived after the renewal deadline: %w", s.ID, errs.ErrSessionLost)
	}
	m.acknowledgeLocked(s, sent, checked)
	if m.lastHeartbeat != 0 && received.Mono-m.lastHeartbeat <= 3*m.Interval() {
		m.reachable += received.Mono - m.lastHeartbeat
	}
	m.lastHeartbeat = received.Mono
	m.mu.Unlock()
	m.noteHeartbeat(s.Beat, sent)
	m.checkClock(sent)
	return nil
}

// checkClock warns, at most once a minute, if this pod's clock is wrong or the store's clock has
// jumped forward.
func (m *SessionManager) checkClock(now clock.Reading) {
	skew, ahead := now.Skew().Duration(), m.clock.Jump().Duration()
	warnedRecently := m.warned != 0 && now.Mono-m.warned < time.Minute
	if max(skew.Abs(), ahead) <= clock.MaxSkew || warnedRecently {
		return
	}
	m.warned = now.Mono
	if ahead > 0 {
		m.OnWrongClock(fmt.Errorf("the store's clock jumped forward by %v, so pod %s is using its own clock; correct the store's clock",
			ahead.Round(time.Millisecond), m.name))
		return
	}
	m.OnWrongClock(wrongClockError(m.name, skew))
}

// Session returns the pod's current session, whose ID is empty if there is none. The session may
// have lapsed; see [SessionManager.Holds].
func (m *SessionManager) Session() storetype.Session {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.session
}

// Joined reports whether the store has acknowledged a heartbeat with the result of the pod's clock
// check. Until then, the other pods assign no runs to this pod.
func (m *SessionManager) Joined() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.joined
}

// trusted reports whether the session is certain not to have expired. A session is trusted for its
// TTL minus a margin, counted from when the last acknowledged renewal was sent. Trust ends as soon
// as either the wall clock or the monotonic clock passes that deadline.
func (m *SessionManager) trusted(now clock.Reading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.trustedLocked(now)
}

func (m *SessionManager) trustedLocked(now clock.Reading) bool {
	trust := m.ttl - m.ttl/SessionMargin
	if now.Since(m.sent) >= trust {
		m.lapsed = true // permanent, because cancelled runs and locks cannot be resumed
	}
	return m.session.ID != "" && !m.lapsed
}

// Holds reports whether id is the pod's current session and that session is still trusted.
func (m *SessionManager) Holds(id string, now clock.Reading) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.session.ID == id && m.trustedLocked(now)
}

// MarkLapsed stops trusting session id, so that the pod opens a new session.
func (m *SessionManager) MarkLapsed(id string) {
	m.mu.Lock()
	if m.session.ID == id {
		m.lapsed = true
	}
	m.mu.Unlock()
	m.RequestHeartbeat()
}

// TrustRemaining returns how long the session stays trusted without another renewal.
func (m *SessionManager) TrustRemaining(now clock.Reading) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.session.ID == "" {
		return math.MaxInt64 // there is no session that could lapse
	}
	trust := m.ttl - m.ttl/SessionMargin
	return trust - now.Since(m.sent)
}

// lose abandons the current session and notifies the pod.
func (m *SessionManager) lose(err error) {
	m.mu.Lock()
	old := m.session
	m.session = storetype.Session{}
	m.lastHeartbeat = 0
	m.mu.Unlock()
	if old.ID == "" {
		return
	}
	switch {
	case err == nil:
		err = errs.ErrSessionLost
	case !errors.Is(err, errs.ErrSessionLost):
		err = fmt.Errorf("%w: %w", errs.ErrSessionLost, err)
	}
	m.OnLost(old.ID, err)
	m.mu.Lock()
	// The old session expires after its TTL, like any peer's.
	m.peers[old.ID] = &Peer{Session: old, since: m.reachable + 3*m.Interval()}
	m.former = append(m.former, old.ID)
	if len(m.former) > maxFormerSessions {
		m.former = m.former[1:]
	}
	m.mu.Unlock()
}

// endTimeout limits each store call of End, which needs three after an interrupted heartbeat.
const endTimeout = 2 * time.Second

// End ends the pod's own session. It is called after the pod's last write.
func (m *SessionManager) End(ctx context.Context) error {
	s := m.Session()
	if s.ID == "" {
		return nil
	}

	ctx, stop := context.WithTimeout(ctx, 3*endTimeout)
	defer stop()
	end := func() error {
		call, cancel := context.WithTimeout(ctx, endTimeout)
		defer cancel()
		return m.store.EndSession(call, s.ID, s.Beat)
	}
	err := end()
	// The store may have applied a heartbeat that the shutdown interrupted. A renewal returns the
	// current number.
	for try := 0; try < endAttempts && errors.Is(err, errs.ErrConflict); try++ {
		call, cancel := context.WithTimeout(ctx, endTimeout)
		s, err = m.store.RenewSession(call, s)
		cancel()
		if err == nil {
			err = end()
		}
	}
	m.mu.Lock()
	m.session = storetype.Session{}
	m.mu.Unlock()
	return err
}

// missing reports whether the last read of the sessions did not list this pod's session as open.
func (m *SessionManager) missing() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ownMissing
}

// RequestHeartbeat requests an immediate heartbeat, for example to publish a change in the pod's
// status.
func (m *SessionManager) RequestHeartbeat() { clock.Signal(m.heartbeatSignal) }

// pollsBetweenHeartbeats reports whether the sessions should also be read halfway between
// heartbeats.
func (m *SessionManager) pollsBetweenHeartbeats() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pollBetweenHeartbeats
}

// MaxSleep limits a pod's sleep until a store time, because that time can jump. It is longer than a
// heartbeat interval, because a heartbeat wakes most event loops anyway.
const MaxSleep = 3 * HeartbeatInterval / 2
