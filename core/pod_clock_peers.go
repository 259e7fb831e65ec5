package core

import (
	"fmt"
	"maps"
	"time"
)

// peerClocks estimates the pods' clocks from their heartbeats. It is needed when the store has no
// clock. It is not safe for concurrent use.
type peerClocks struct {
	byProcess   map[process]*peerClock
	heartbeats  map[string]uint64 // latest heartbeat number, by session
	readBefore  bool              // the sessions have been read at least once
	lastRequest time.Duration     // monotonic time at which the previous read was sent
}

func newPeerClocks() peerClocks {
	return peerClocks{byProcess: map[process]*peerClock{}, heartbeats: map[string]uint64{}}
}

// A process identifies a running pod across all its sessions, so that its clock is counted only
// once.
type process struct {
	name    string
	started micros
}

// A peerClock is the estimate of one process's clock.
type peerClock struct {
	wallOffset micros // the peer's wall clock minus its monotonic clock; changes when the wall clock is set
	samples    sampleWindow
	latest     clockSample
	heartbeats int  // number of heartbeats that gave both a lower and an upper bound
	polled     bool // the latest heartbeat was found by polling, not pushed by the store
	warned     bool
}

// unbounded is the uncertainty of a sample that has no upper bound.
const unbounded = micros(1) << 60

// A sessionsRead holds the monotonic times at which a read of the sessions was sent and its
// response received.
type sessionsRead struct {
	clock          *clock
	sent, received time.Duration
}

// observe adds a clock sample if the session has a new heartbeat.
//
// The sender read its clock before this pod saw the heartbeat, so the sample is a lower bound on
// the offset. The upper bound depends on how the heartbeat arrived. A heartbeat that the store
// pushed is assumed to be at most clockTolerance old. A heartbeat found by polling is no older than
// the previous poll. Without a recent poll the sample has no upper bound, and earlier bounded
// samples take precedence.
func (c *peerClocks) observe(s *Session, info *podInfo, at sessionsRead) {
	if info.Clock == 0 || s.Ended {
		return
	}
	if c.heartbeats[s.ID] == s.Beat {
		return
	}
	c.heartbeats[s.ID] = s.Beat
	id := process{s.Pod, info.Started}
	p := c.byProcess[id]
	if p == nil {
		p = &peerClock{}
		c.byProcess[id] = p
	}
	heard, uncertainty := at.received, unbounded
	switch p.polled = s.Heard.IsZero(); {
	case !p.polled:
		heard, uncertainty = min(heard, s.Heard.Sub(at.clock.start)), clockTolerance
	case c.readBefore && at.received-c.lastRequest <= heartbeatInterval:
		uncertainty = toMicros(at.received-c.lastRequest) + clockTolerance
	}
	p.detectStep(info.Clock, info.Mono)
	p.addSample(clockSample{second: max(0, int64(heard/time.Second)), offset: info.Clock - toMicros(heard), uncertainty: uncertainty})
}

// detectStep discards the samples if the peer's wall clock was set since its previous heartbeat.
func (p *peerClock) detectStep(wall, mono micros) {
	if mono == 0 {
		return
	}
	offset := wall - mono
	if d := offset - p.wallOffset; p.wallOffset != 0 && max(d, -d) > clockTolerance {
		p.samples, p.latest, p.heartbeats = sampleWindow{}, clockSample{}, 0
	}
	p.wallOffset = offset
}

// addSample records s. A sample without an upper bound is used only until a bounded sample arrives.
func (p *peerClock) addSample(s clockSample) {
	if s.uncertainty != unbounded {
		p.heartbeats++
		p.samples.add(s)
		p.latest = s
	} else if p.heartbeats == 0 && s.offset > p.latest.offset {
		p.latest = s
	}
}

// finishRead records the time of a read for comparison with the next read. It also drops the state
// of sessions and processes that are gone.
func (c *peerClocks) finishRead(at sessionsRead, session func(string) bool, kept map[process]bool) {
	c.readBefore, c.lastRequest = true, at.sent
	maps.DeleteFunc(c.heartbeats, func(id string, _ uint64) bool { return !session(id) })
	maps.DeleteFunc(c.byProcess, func(id process, _ *peerClock) bool { return !kept[id] })
}

// bounds returns the lower and upper bound of the peer clock's offset from this pod's monotonic
// clock.
func (p *peerClock) bounds(mono time.Duration) (low, high micros) {
	s := p.latest
	if best := p.samples.best(int64(mono / time.Second)); best.offset != 0 {
		s = best
	}
	return s.offset, s.offset + s.uncertainty
}

// wrongClockError describes a pod's wrong clock.
func wrongClockError(pod string, by time.Duration) error {
	return fmt.Errorf("the clock of pod %s is off by %v", pod, by.Round(time.Millisecond))
}

// processes returns the set of processes that have a known session.
func (m *sessionManager) processes() map[process]bool {
	known := make(map[process]bool, len(m.peers))
	for _, p := range m.peers {
		known[process{p.Pod, p.info.Started}] = true
	}
	return known
}

// checkClocks compares the pods' clocks if the store has no clock. It updates the bounds on the
// store's time and reports pods whose clocks are wrong.
func (m *sessionManager) checkClocks(now clockReading) {
	if m.clock.synced() {
		return
	}
	for _, err := range m.compareClocks(now) {
		m.onWrongClock(err)
	}
}

// compareClocks is the part of checkClocks that holds the mutex. It returns the warnings to report.
func (m *sessionManager) compareClocks(now clockReading) []error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all clockSet
	own := microsOf(now.wall) - toMicros(now.mono)
	all.add(own, own)
	compared := true
	m.pollBetweenHeartbeats = false
	clocks := m.liveClocks()
	for _, p := range clocks {
		all.add(p.bounds(now.mono))
		compared = compared && p.heartbeats > 0
		m.pollBetweenHeartbeats = m.pollBetweenHeartbeats || p.polled
	}
	bounds := all.medianBounds()
	m.clock.bounds.Store(bounds)
	// A live pod has normally sent a heartbeat after 2.5 intervals. If heartbeats are late, the
	// median has no upper bound, and would confirm a clock that is far ahead. The pod then waits for
	// the heartbeats, or for one TTL, after which the silent pods no longer count.
	unconfirmed := bounds != nil && own <= bounds.high && own-bounds.low > toMicros(m.ttl+maxClockSkew)
	if compared || m.reachable > m.interval()*5/2 && !unconfirmed {
		m.clock.compared.Store(true)
	}
	return m.flagWrongClocks(clocks, bounds, now.mono)
}

// liveClocks returns the clocks of the other pods that may be alive, including pods that have
// missed a few heartbeats. Otherwise the first pod to send a heartbeat after a store outage would
// appear to be alone and would trust its own clock, even a wrong one.
func (m *sessionManager) liveClocks() map[process]*peerClock {
	live := map[process]*peerClock{}
	self := process{m.name, m.self().Started} // excludes this pod's earlier sessions
	for _, p := range m.peers {
		id := process{p.Pod, p.info.Started}
		if c := m.clocks.byProcess[id]; c != nil && id != self && !p.Ended && m.reachable-p.since < m.ttl {
			live[id] = c
		}
	}
	return live
}

// flagWrongClocks records which pods have a wrong clock and returns a warning for each pod not
// reported before. It requires two heartbeats from a pod, because a single one may have been
// delayed.
func (m *sessionManager) flagWrongClocks(clocks map[process]*peerClock, bounds *clockBounds, mono time.Duration) []error {
	clear(m.wrongClocks)
	var warnings []error
	for id, p := range clocks {
		low, high := p.bounds(mono)
		skew := max(low-bounds.high, 0) + min(high-bounds.low, 0)
		if p.heartbeats < 2 || max(skew, -skew) <= toMicros(maxClockSkew) {
			continue
		}
		m.wrongClocks[id] = true
		if !p.warned && !m.clock.wrong.Load() { // a pod whose own clock is wrong does not warn about its peers
			p.warned = true
			warnings = append(warnings, wrongClockError(id.name, skew.duration()))
		}
	}
	return warnings
}
