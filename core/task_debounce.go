package core

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// maxDebounce keeps the default of Task.MaxDelay within the limit of a duration.
const maxDebounce = validate.MaxDuration / maxDelayFactor

func (t *Task) checkDebounce(c *validate.Errors) {
	if t.Debounce == 0 {
		if t.MaxDelay != 0 {
			c.Field("max_delay", "a maximum delay is set, but the task is not debounced", "set debounce as well")
		}
		return
	}
	c.Between("debounce", t.Debounce, time.Millisecond, maxDebounce)
	c.Between("max_delay", t.MaxDelay, 0, validate.MaxDuration)
	if t.MaxDelay > 0 && t.MaxDelay < t.Debounce {
		c.Field("max_delay", fmt.Sprintf("%v is shorter than debounce", t.MaxDelay), fmt.Sprintf("use at least %v", t.Debounce))
	}
	if t.ID == "" {
		c.Field("debounce", "the task has no ID by which to find the task that it replaces", "set id as well")
	}
	if t.Ordered {
		c.Field("debounce", "a debounced task changes its start time, so it cannot keep an order", "remove debounce or ordered")
	}
}

func (t *Task) debounce() step.Debounce {
	return step.Debounce{
		Delay:    clock.FromDuration(t.Debounce),
		MaxDelay: clock.FromDuration(cmp.Or(t.MaxDelay, maxDelayFactor*t.Debounce)),
	}
}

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
func (req *request) yieldTime(now clock.Micros, roundTrip time.Duration) time.Duration {
	if !req.events[0].Debounces() || req.spec == nil || req.state.Cursor == 0 && len(req.state.Runs) == 0 {
		return 0
	}
	quiet := quietTime(roundTrip)
	start := max(req.spec.OneOff(), req.spec.DebouncedSince+quiet/2) // clients get a turn between two runs
	if runs := req.state.Runs; len(runs) > 0 && runs[0].Claim != "" {
		start = runs[0].At
	}
	justReplaced := req.state.SpecRev > uint64(now-quiet)
	if now < start || !justReplaced {
		return 0
	}
	left := max(0, quiet-(now-start)%(quietPeriod*quiet))
	return min(left, quiet/4, clock.Second).Duration() // the pod may finish early, or the read was unusually slow
}
