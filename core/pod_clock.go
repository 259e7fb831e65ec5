package core

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	heartbeatInterval = time.Second               // interval between session renewals
	maxLoopSleep      = 3 * heartbeatInterval / 2 // longer than a heartbeat, which wakes most loops anyway
	maxClockSkew      = 2 * time.Second           // a clock that is off by more is considered wrong
)

// A clock is the engine's only source of time. It reads the pod's wall and monotonic clocks and
// estimates the store's time from them (R16). Callers must not hold a lock while they call now.
//
// If the store has no clock, the store's time is the pod's wall clock, clamped to bounds derived
// from the other pods' clocks. See [clockBounds].
type clock struct {
	wall  func() time.Time // nil means time.Now
	start time.Time        // origin of the monotonic clock

	storeJump atomic.Int64                // forward jump of the store's clock that the pod ignores, in microseconds
	offset    atomic.Int64                // store time minus monotonic time, in microseconds; 0 until the store reports its time
	bounds    atomic.Pointer[clockBounds] // bounds on the store's time if the store has no clock; nil if unknown
	compared  atomic.Bool                 // the pod has compared its clock with the other pods' clocks
	wrong     atomic.Bool                 // the pod's clock was wrong at the last comparison

	mu      sync.Mutex
	samples sampleWindow
}

// A clockReading is a simultaneous reading of all clocks.
type clockReading struct {
	wall  time.Time
	mono  time.Duration // time since the clock was created
	store micros        // this pod's estimate of the store's time
}

func newClock(wall func() time.Time) *clock { return &clock{wall: wall, start: time.Now()} }

// now returns the current time. By default the wall and monotonic times come from a single time.Now
// call, because the process could be paused between two calls.
func (c *clock) now() clockReading {
	var m clockReading
	if c.wall != nil {
		m.wall = c.wall().Round(0)
	}
	t := time.Now()
	if c.wall == nil {
		m.wall = t.Round(0)
	}
	m.mono = t.Sub(c.start)
	m.store = c.at(m.mono)
	if m.store == 0 {
		m.store = c.bounds.Load().clamp(microsOf(m.wall), m.mono)
	}
	return m
}

// storeTime returns now().store. If the store has a clock, it skips reading the wall clock, which
// halves the cost.
func (c *clock) storeTime() micros {
	if c.synced() {
		return c.at(time.Since(c.start))
	}
	return c.now().store
}

// synced reports whether the store has ever reported its time.
func (c *clock) synced() bool { return c.offset.Load() != 0 }

// at converts a monotonic time to the store's time. It returns 0 if the store has not reported its
// time yet.
func (c *clock) at(mono time.Duration) micros {
	offset := micros(c.offset.Load())
	if offset == 0 {
		return 0
	}
	return toMicros(mono) + offset
}

// observe updates the estimate of the store's time. t is the store's time in a response, and sent
// and received are the monotonic times of the request and the response.
//
// The store read its clock between sent and received, so t - received never overestimates the
// offset. The estimate is the largest such offset in the last ten seconds. It lags the store's
// clock only by the shortest one-way delay.
func (c *clock) observe(t time.Time, sent, received time.Duration) {
	if t.IsZero() {
		return
	}
	store := microsOf(t)
	low, high := store-toMicros(received), store-toMicros(sent)
	ahead := c.detectJump(low)
	c.storeJump.Store(int64(ahead))
	if ahead != 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if high+millisecond < micros(c.offset.Load()) { // the store's clock stepped back, or the server changed
		c.samples = sampleWindow{}
	}
	now := int64(received / time.Second)
	c.samples.add(clockSample{second: now, offset: low})
	c.offset.Store(int64(c.samples.best(now).offset))
}

// detectJump returns how far the store's clock has jumped ahead of this pod's clock. It returns 0
// if there was no jump or if the two clocks already disagreed. The pod ignores such a jump, because
// fire times that were decided too early could not run after the store's clock is corrected.
func (c *clock) detectJump(offset micros) micros {
	known, bound := micros(c.offset.Load()), toMicros(maxClockSkew)
	if known == 0 || offset-known <= bound {
		return 0
	}
	m := c.now()
	if skew := m.skew(); max(skew, -skew) > bound {
		return 0
	}
	return offset - known
}

// jump returns how far the store's clock is ahead of the time that this pod uses.
func (c *clock) jump() micros { return micros(c.storeJump.Load()) }

// resetSamples discards the clock samples after a failover. The current estimate stays in use until
// the new server first responds.
func (c *clock) resetSamples() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.samples = sampleWindow{}
}

// clockWindow is the number of seconds for which a clock sample stays valid.
const clockWindow = 10

// A sampleWindow keeps the best clock sample for each of the last clockWindow seconds.
type sampleWindow [clockWindow]clockSample

// A clockSample is a measurement of the offset between a remote clock and this pod's monotonic
// clock.
type clockSample struct {
	second      int64  // monotonic second of the measurement; never negative
	offset      micros // lower bound of the offset; 0 means no sample
	uncertainty micros // the true offset is at most offset + uncertainty
}

// add keeps s if it is the best sample of its second. The largest offset is the best, because
// network delay can only make an offset too small.
func (w *sampleWindow) add(s clockSample) {
	if old := &w[s.second%clockWindow]; old.second != s.second || s.offset > old.offset || old.offset == 0 {
		*old = s
	}
}

// best returns the best sample in the window that ends at now.
func (w *sampleWindow) best(now int64) clockSample {
	var best clockSample
	for _, s := range w {
		if s.offset != 0 && s.second > now-clockWindow && (best.offset == 0 || s.offset > best.offset) {
			best = s
		}
	}
	return best
}

// skew returns the wall clock minus the store's time.
func (r *clockReading) skew() micros { return microsOf(r.wall) - r.store }

// unreliable reports whether this pod must not claim because of its clock. That is the case if the
// store has no clock and the pod's clock is wrong or has not been compared with the other pods'
// clocks yet. To avoid flapping, a wrong clock must come within half of maxClockSkew before it
// counts as correct again.
func (c *clock) unreliable(m clockReading) bool {
	switch {
	case c.synced() || breakOwnClock:
		return false
	case !c.compared.Load():
		return true
	}
	bound := toMicros(maxClockSkew)
	if c.wrong.Load() {
		bound /= 2
	}
	wrong := max(m.skew(), -m.skew()) > bound
	c.wrong.Store(wrong)
	return wrong
}
