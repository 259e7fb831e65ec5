package clock

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// MaxSkew is how far a clock may be off before it is considered wrong.
const MaxSkew = 2 * time.Second

// A Clock is the engine's only source of time. It reads the pod's wall and monotonic clocks and
// estimates the store's time from them (R16). Callers must not hold a lock while they call
// [Clock.Now].
//
// If the store has no clock, the store's time is the pod's wall clock, clamped to bounds derived
// from the other pods' clocks. See [Bounds].
type Clock struct {
	wall  func() time.Time // nil means time.Now
	start time.Time        // origin of the monotonic clock

	storeJump atomic.Int64           // forward jump of the store's clock that the pod ignores, in microseconds
	offset    atomic.Int64           // store time minus monotonic time, in microseconds; 0 until the store reports its time
	bounds    atomic.Pointer[Bounds] // bounds on the store's time if the store has no clock; nil if unknown
	compared  atomic.Bool            // the pod has compared its clock with the other pods' clocks
	wrong     atomic.Bool            // the pod's clock was wrong at the last comparison

	mu      sync.Mutex
	samples SampleWindow
}

// A Reading is a simultaneous reading of all clocks.
type Reading struct {
	Wall  time.Time
	Mono  time.Duration // time since the clock was created
	Store Micros        // this pod's estimate of the store's time
}

// Skew returns the wall clock minus the store's time.
func (r *Reading) Skew() Micros { return FromTime(r.Wall) - r.Store }

// Since returns the time that has passed since an earlier reading, by the clock that has advanced further.
// The monotonic clock alone is not enough, because it stops while the machine is suspended.
func (r Reading) Since(earlier Reading) time.Duration {
	return max(r.Mono-earlier.Mono, r.Wall.Sub(earlier.Wall))
}

// New returns a clock that reads the wall time from wall, or from time.Now if wall is nil.
func New(wall func() time.Time) *Clock { return &Clock{wall: wall, start: time.Now()} }

// Now returns the current time. By default the wall and monotonic times come from a single time.Now
// call, because the process could be paused between two calls.
func (c *Clock) Now() Reading {
	var now Reading
	if c.wall != nil {
		now.Wall = c.wall().Round(0)
	}
	t := time.Now()
	if c.wall == nil {
		now.Wall = t.Round(0)
	}
	now.Mono = t.Sub(c.start)
	now.Store = c.at(now.Mono)
	if now.Store == 0 {
		now.Store = c.bounds.Load().clamp(FromTime(now.Wall), now.Mono)
	}
	return now
}

// StoreTime returns Now().Store. If the store has a clock, it skips reading the wall clock, which
// halves the cost.
func (c *Clock) StoreTime() Micros {
	if c.Synced() {
		return c.at(time.Since(c.start))
	}
	return c.Now().Store
}

// Synced reports whether the store has ever reported its time.
func (c *Clock) Synced() bool { return c.offset.Load() != 0 }

// at converts a monotonic time to the store's time. It returns 0 if the store has not reported its
// time yet.
func (c *Clock) at(mono time.Duration) Micros {
	offset := Micros(c.offset.Load())
	if offset == 0 {
		return 0
	}
	return FromDuration(mono) + offset
}

// Observe updates the estimate of the store's time. t is the store's time in a response, and sent
// and received are the monotonic times of the request and the response.
//
// The store read its clock between sent and received, so t - received never overestimates the
// offset. The estimate is the largest such offset in the last ten seconds. It lags the store's
// clock only by the shortest one-way delay.
func (c *Clock) Observe(t time.Time, sent, received time.Duration) {
	if t.IsZero() {
		return
	}

	store := FromTime(t)
	low, high := store-FromDuration(received), store-FromDuration(sent)
	ahead := c.detectJump(low)
	c.storeJump.Store(int64(ahead))
	if ahead != 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if high+Millisecond < Micros(c.offset.Load()) { // the store's clock stepped back, or the server changed
		c.samples = SampleWindow{}
	}

	now := int64(received / time.Second)
	c.samples.Add(Sample{Second: now, Offset: low})
	c.offset.Store(int64(c.samples.Best(now).Offset))
}

// detectJump returns how far the store's clock has jumped ahead of this pod's clock. It returns 0
// if there was no jump or if the two clocks already disagreed. The pod ignores such a jump, because
// fire times that were decided too early could not run after the store's clock is corrected.
func (c *Clock) detectJump(offset Micros) Micros {
	known, bound := Micros(c.offset.Load()), FromDuration(MaxSkew)
	if known == 0 || offset-known <= bound {
		return 0
	}
	now := c.Now()
	if skew := now.Skew(); max(skew, -skew) > bound {
		return 0
	}
	return offset - known
}

// Jump returns how far the store's clock is ahead of the time that this pod uses.
func (c *Clock) Jump() Micros { return Micros(c.storeJump.Load()) }

// ResetSamples discards the clock samples after a failover. The current estimate stays in use until
// the new server first responds.
func (c *Clock) ResetSamples() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.samples = SampleWindow{}
}

// Unreliable reports whether this pod must not claim because of its clock. That is the case if the
// store has no clock and the pod's clock is wrong or has not been compared with the other pods'
// clocks yet. To avoid flapping, a wrong clock must come within half of MaxSkew before it
// counts as correct again.
func (c *Clock) Unreliable(now Reading) bool {
	switch {
	case c.Synced() || simswitch.BreakOwnClock:
		return false
	case !c.compared.Load():
		return true
	}

	bound := FromDuration(MaxSkew)
	if c.wrong.Load() {
		bound /= 2
	}
	wrong := max(now.Skew(), -now.Skew()) > bound
	c.wrong.Store(wrong)
	return wrong
}

// MonoAt converts a result of time.Now in this process to a monotonic time.
func (c *Clock) MonoAt(t time.Time) time.Duration { return t.Sub(c.start) }
