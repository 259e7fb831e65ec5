package clock

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// Tolerance is the heartbeat delivery delay that is tolerated before it counts as clock skew.
// If the store has no clock, it is also how far a pod may run ahead of the median of the pods'
// clocks.
const Tolerance = 20 * Millisecond

// Bounds limits the store's time when the store has no clock. The store's time is then defined
// as the lower median of the live pods' clocks. A pod knows its own clock exactly, and a lower and
// an upper bound for every other clock. The true median lies between the median of the lower bounds
// and the median of the upper bounds.
//
// A pod uses its own wall clock while that clock is within the bounds. Pods with synchronised
// clocks therefore start runs in the same millisecond, regardless of network delay.
type Bounds struct {
	Low, High Micros // offsets from the monotonic clock
}

// clamp returns wall, limited to the bounds.
func (b *Bounds) clamp(wall Micros, mono time.Duration) Micros {
	if b == nil || simswitch.BreakOwnClock {
		return wall
	}
	return min(max(wall, b.Low+FromDuration(mono)), b.High+FromDuration(mono))
}

// Skew returns how far a clock is certain to be ahead of the bounds, or behind them if the result
// is negative. The clock's offset is known to lie between low and high.
func (b *Bounds) Skew(low, high Micros) time.Duration {
	return (max(low-b.High, 0) + min(high-b.Low, 0)).Duration()
}

// A Set collects the lower and upper bounds of several clocks.
type Set struct {
	lows, highs []Micros
}

// Add adds the bounds of one clock.
func (s *Set) Add(low, high Micros) {
	s.lows = append(s.lows, low)
	s.highs = append(s.highs, high)
}

// MedianBounds returns the bounds of the median clock, or nil if the set is empty.
func (s *Set) MedianBounds() *Bounds {
	if len(s.lows) == 0 {
		return nil
	}
	return &Bounds{Low: lowerMedian(s.lows), High: lowerMedian(s.highs)}
}

// lowerMedian returns the median of the values. For an even count it returns the lower of the two
// middle values, so that runs do not start early.
func lowerMedian(values []Micros) Micros {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[(len(sorted)-1)/2]
}

// SetBounds limits the clock's estimate of the store's time. Nil removes the limits.
func (c *Clock) SetBounds(bounds *Bounds) { c.bounds.Store(bounds) }

// MarkCompared records that the bounds take the other pods' clocks into account.
func (c *Clock) MarkCompared() { c.compared.Store(true) }

// Checked reports whether the clock has been compared with the store's clock or with the other pods' clocks.
func (c *Clock) Checked() bool { return c.Synced() || c.compared.Load() }
