package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

// peerClocks estimates the pods' clocks from their heartbeats. It is needed when the store has no
// clock. It is not safe for concurrent use.
type peerClocks struct {
	byProcess   map[process]*peerClock
	heartbeats  map[string]sampledHeartbeat // latest heartbeat, by session
	readBefore  bool                        // the sessions have been read at least once
	lastRequest time.Duration               // monotonic time at which the previous read was sent
	ceiling     clock.Micros                // upper bound of the median at the previous comparison; 0 before the first
}

func newPeerClocks() peerClocks {
	return peerClocks{byProcess: map[process]*peerClock{}, heartbeats: map[string]sampledHeartbeat{}}
}

// A sampledHeartbeat is a heartbeat that has given a clock sample.
type sampledHeartbeat struct {
	number uint64
	polled bool
}

// hasNewSample reports whether the session has a new heartbeat, or whether the store has pushed a
// heartbeat that an earlier read found by polling.
func (c *peerClocks) hasNewSample(session *storetype.Session) bool {
	last := c.heartbeats[session.ID]
	return last.number != session.Beat || last.polled && !session.Heard.IsZero()
}

// A process identifies a running pod across all its sessions, so that its clock is counted only
// once.
type process struct {
	name    string
	started clock.Micros
}

// A peerClock is the estimate of one process's clock.
type peerClock struct {
	wallOffset clock.Micros // the peer's wall clock minus its monotonic clock; changes when the wall clock is set
	samples    clock.SampleWindow
	latest     clock.Sample
	heartbeats int  // number of heartbeats that gave both a lower and an upper bound
	polled     bool // the latest heartbeat was found by polling, not pushed by the store
	warned     bool
}

// unbounded is the uncertainty of a sample that has no upper bound.
const unbounded = clock.Micros(1) << 60

// A sessionsRead holds the monotonic times at which a read of the sessions was sent and its
// response received.
type sessionsRead struct {
	clock          *clock.Clock
	sent, received time.Duration
}

// observe adds the clock sample of the session's heartbeat, if that sample is new.
//
// The sender read its clock before this pod saw the heartbeat, so the sample is a lower bound on
// the offset. The upper bound depends on how the heartbeat arrived. A heartbeat that the store
// pushed is assumed to be at most clock.Tolerance old. A heartbeat found by polling is no older
// than the previous poll. Without a recent poll the sample has no upper bound, and earlier bounded
// samples take precedence.
func (c *peerClocks) observe(session *storetype.Session, info *Info, at sessionsRead) {
	if info.Clock == 0 || session.Ended || !c.hasNewSample(session) {
		return
	}
	repeated := c.heartbeats[session.ID].number == session.Beat
	c.heartbeats[session.ID] = sampledHeartbeat{number: session.Beat, polled: session.Heard.IsZero()}
	id := process{session.Pod, info.Started}
	peer := c.byProcess[id]
	if peer == nil {
		peer = &peerClock{}
		c.byProcess[id] = peer
	}

	heard, uncertainty := at.received, unbounded
	peer.polled = session.Heard.IsZero()
	switch {
	case !peer.polled:
		heard = min(heard, at.clock.MonoAt(session.Heard))
		uncertainty = clock.Tolerance
	case c.readBefore && at.received-c.lastRequest <= HeartbeatInterval:
		uncertainty = clock.FromDuration(at.received-c.lastRequest) + clock.Tolerance
	}

	peer.detectStep(info.Clock, info.Mono)
	sample := clock.Sample{
		Second:      max(0, int64(heard/time.Second)),
		Offset:      info.Clock - clock.FromDuration(heard),
		Uncertainty: uncertainty,
	}
	if repeated && peer.heartbeats > 0 {
		peer.samples.Add(sample) // the heartbeat narrows the bounds, but does not count twice
	} else {
		peer.addSample(sample)
	}
}

// detectStep discards the samples if the peer's wall clock was set since its previous heartbeat.
func (p *peerClock) detectStep(wall, mono clock.Micros) {
	if mono == 0 {
		return
	}
	offset := wall - mono
	if d := offset - p.wallOffset; p.wallOffset != 0 && max(d, -d) > clock.Tolerance {
		p.samples = clock.SampleWindow{}
		p.latest = clock.Sample{}
		p.heartbeats = 0
	}
	p.wallOffset = offset
}

// addSample records s. A sample without an upper bound is used only until a bounded sample arrives.
func (p *peerClock) addSample(s clock.Sample) {
	if s.Uncertainty != unbounded {
		if p.samples.Best(s.Second).Offset == 0 { // the earlier samples have expired
			p.heartbeats = 0
		}
		p.heartbeats++
		p.samples.Add(s)
		p.latest = s
	} else if p.heartbeats == 0 && s.Offset > p.latest.Offset {
		p.latest = s
	}
}

// finishRead records the time of a read for comparison with the next read. It also drops the state
// of sessions and processes that are gone.
func (c *peerClocks) finishRead(at sessionsRead, isKnown func(session string) bool, kept map[process]bool) {
	c.readBefore = true
	c.lastRequest = at.sent
	maps.DeleteFunc(c.heartbeats, func(id string, _ sampledHeartbeat) bool { return !isKnown(id) })
	maps.DeleteFunc(c.byProcess, func(id process, _ *peerClock) bool { return !kept[id] })
}

// bounds returns the lower and upper bound of the peer clock's offset from this pod's monotonic
// clock. Samples expire only when newer ones arrive, because the latest alone may have been delayed.
func (p *peerClock) bounds() (low, high clock.Micros) {
	s := p.latest
	if best := p.samples.Best(p.latest.Second); best.Offset != 0 {
		s = best
	}
	return s.Offset, s.Offset + s.Uncertainty
}

// wrongClockError describes a pod's wrong clock.
func wrongClockError(pod string, by time.Duration) error {
	return fmt.Errorf("the clock of pod %s is off by %v", pod, by.Round(time.Millisecond))
}

// processes returns the set of processes that have a known session.
func (m *SessionManager) processes() map[process]bool {
	known := make(map[process]bool, len(m.peers))
	for _, p := range m.peers {
		known[process{p.Pod, p.Status.Started}] = true
	}
	return known
}

// sampleClocks records the clocks in the new heartbeats of a listing. It decodes them itself, because
// updatePeers skips those that the pod knows from a roster, which has no clock readings.
func (m *SessionManager) sampleClocks(all []storetype.Session, at sessionsRead) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range all {
		if s := &all[i]; s.ID != m.session.ID && !s.Ended && m.clocks.hasNewSample(s) {
			info, _ := DecodeInfo(s.Info) // an empty Info has no sample
			m.clocks.observe(s, &info, at)
		}
	}
	m.clocks.finishRead(at, func(id string) bool { return m.peers[id] != nil }, m.processes())
}

// hasWrongClock reports whether the peer itself or this pod has found its clock to be wrong. The
// caller must hold the mutex.
func (m *SessionManager) hasWrongClock(peer *Peer) bool {
	return peer.Status.ClockOff || m.wrongClocks[process{peer.Pod, peer.Status.Started}] != 0
}

// checkClocks compares the pods' clocks if the store has no clock. It updates the bounds on the
// store's time and reports pods whose clocks are wrong.
func (m *SessionManager) checkClocks(now clock.Reading) {
	if m.clock.Synced() {
		return
	}
	for _, err := range m.compareClocks(now) {
		m.OnWrongClock(err)
	}
}

// compareClocks is the part of checkClocks that holds the mutex. It returns the warnings to report.
func (m *SessionManager) compareClocks(now clock.Reading) []error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all clock.Set
	own := clock.FromTime(now.Wall) - clock.FromDuration(now.Mono)
	all.Add(own, own)
	compared := true
	m.pollBetweenHeartbeats = false
	clocks := m.liveClocks()
	for _, p := range clocks {
		all.Add(p.bounds())
		compared = compared && p.heartbeats > 0
		m.pollBetweenHeartbeats = m.pollBetweenHeartbeats || p.polled
	}
	bounds := all.MedianBounds()
	allowed := cappedBounds(own, clocks, cmp.Or(m.clocks.ceiling, own))
	m.clocks.ceiling = allowed.High
	m.clock.SetBounds(allowed)
	m.medians = []medianEstimate{{*allowed, now.Mono}}
	inUse := min(own, allowed.High) // the offset of the time that the pod uses

	// Polled heartbeats give only rough bounds, so a new pod whose time could be early waits for
	// pushed heartbeats.
	compared = compared && inUse <= bounds.Low+clock.Tolerance

	// A live pod has normally sent a heartbeat after 2.5 intervals. The pod stops waiting for the
	// rest if their clocks, however slow, cannot put the median behind the time that it uses.
	proven := cappedBounds(own, clocks, 0)
	confirmed := m.reachable > m.Interval()*5/2 && inUse <= proven.High

	// Silent pods no longer count after one TTL. A store that is too slow for any heartbeat to get
	// an upper bound then blocks only a pod whose clock is far ahead.
	plausible := m.reachable >= m.ttl && own-bounds.Low <= clock.FromDuration(m.ttl+clock.MaxSkew)
	if compared || confirmed || plausible {
		m.clock.MarkCompared()
	}

	m.wrongClocks = findWrongClocks(clocks, bounds)
	if allowed.Skew(own, own).Abs() > clock.MaxSkew {
		return nil // a pod whose own clock is wrong does not warn about its peers
	}
	return newWarnings(clocks, m.wrongClocks)
}

// cappedBounds returns the bounds of the median of the peers' clocks and the pod's own clock, whose
// offset is own. A peer's clock without an upper bound would agree with any clock that is ahead. It
// therefore exceeds ceiling only as far as its lower bound proves.
func cappedBounds(own clock.Micros, peers map[process]*peerClock, ceiling clock.Micros) *clock.Bounds {
	var all clock.Set
	all.Add(own, own)
	for _, p := range peers {
		low, high := p.bounds()
		if p.heartbeats == 0 {
			high = max(low, ceiling)
		}
		all.Add(low, high)
	}
	return all.MedianBounds()
}

// liveClocks returns the clocks of the other pods that may be alive, including pods that have
// missed a few heartbeats. Otherwise the first pod to send a heartbeat after a store outage would
// appear to be alone and would trust its own clock, even a wrong one.
func (m *SessionManager) liveClocks() map[process]*peerClock {
	live := map[process]*peerClock{}
	self := process{m.name, m.Self().Started} // excludes this pod's earlier sessions
	for _, p := range m.peers {
		id := process{p.Pod, p.Status.Started}
		mayBeAlive := !p.Ended && m.reachable-p.since < m.ttl
		if c := m.clocks.byProcess[id]; c != nil && id != self && mayBeAlive {
			live[id] = c
		}
	}
	return live
}

// findWrongClocks returns the skew of each wrong clock. It requires two heartbeats from a pod,
// because a single one may have been delayed.
func findWrongClocks(clocks map[process]*peerClock, bounds *clock.Bounds) map[process]time.Duration {
	wrong := map[process]time.Duration{}
	for id, p := range clocks {
		skew := bounds.Skew(p.bounds())
		if p.heartbeats >= 2 && skew.Abs() > clock.MaxSkew {
			wrong[id] = skew
		}
	}
	return wrong
}

// newWarnings returns a warning for each wrong clock that was not reported before.
func newWarnings(clocks map[process]*peerClock, wrong map[process]time.Duration) []error {
	var warnings []error
	for id, skew := range wrong {
		if p := clocks[id]; !p.warned {
			p.warned = true
			warnings = append(warnings, wrongClockError(id.name, skew))
		}
	}
	return warnings
}
