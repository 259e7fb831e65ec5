package request

import (
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// Clients leave a contended task alone during one quiet time in every quietPeriod (R42).
const (
	minQuietTime    = 100 * clock.Millisecond
	quietRoundTrips = 12 // twice what a pod needs, because other clients' writes may still be in flight
	quietPeriod     = 4  // in quiet times
)

// quietTime returns how long a pod needs a record for itself. The result doubles in steps, so that
// the quiet times of clients that measure different round trips still begin together.
func quietTime(roundTrip time.Duration) clock.Micros {
	quiet := minQuietTime
	for quiet < quietRoundTrips*clock.FromDuration(roundTrip) {
		quiet *= 2
	}
	return quiet
}

// yieldTime returns how long a debounced request must wait before it reads the record again. A
// steady stream of such requests would otherwise win every compare-and-set against the pod that
// must claim the task or store its result (R42). roundTrip is how long the last read took.
func (req *Request) yieldTime(now clock.Micros, roundTrip time.Duration) time.Duration {
	if !req.Events[0].Debounces() || req.Spec == nil || req.State.Cursor == 0 && len(req.State.Runs) == 0 {
		return 0
	}
	quiet := quietTime(roundTrip)
	start := max(req.Spec.OneOff(), req.Spec.DebouncedSince+quiet/2) // clients get a turn between two runs
	if runs := req.State.Runs; len(runs) > 0 && runs[0].Claim != "" {
		start = runs[0].At
	}
	justReplaced := req.State.SpecRev > uint64(now-quiet)
	if now < start || !justReplaced {
		return 0
	}
	left := max(0, quiet-(now-start)%(quietPeriod*quiet))
	return min(left, quiet/4, clock.Second).Duration() // the pod may finish early, or the read was unusually slow
}

// An enqueueClock gives a client's tasks increasing times, which keep them in order in their group
// even if the estimate of the store's time stands still or is corrected.
type enqueueClock struct {
	mu   sync.Mutex
	last clock.Micros
}

func (c *enqueueClock) Next(now clock.Micros) clock.Micros {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last-now > clock.Second { // the clock was set back, and tasks must not wait for it
		c.last = 0
	}
	c.last = max(c.last+1, now)
	return c.last
}
