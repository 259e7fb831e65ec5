package jobdef

import (
	"cmp"
	"math"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// noRetryJitter is the value of a retry policy's jitter that switches it off, because 0 selects the
// default.
const noRetryJitter = -1

// RetryAt returns when the n-th retry of a trigger is due, after an attempt that ended at the given
// time and whose handler requested a minimum delay. The jitter is derived from a hash, so it differs
// between triggers but is the same on every pod.
func (s *Spec) RetryAt(fire clock.Micros, n int, ended, requested clock.Micros) clock.Micros {
	delay := cmp.Or(s.Retry.Delay, 10*time.Second)
	limit := cmp.Or(s.Retry.Cap, max(time.Hour, delay))
	jitter := cmp.Or(s.Retry.Jitter, 0.1)
	if jitter == noRetryJitter {
		jitter = 0
	}
	u := float64(keyspace.Mix(keyspace.Hash(s.ID)^uint64(fire)+uint64(n))>>11) / (1 << 53)

	d := min(float64(delay)*math.Pow(2, float64(n-1)), float64(limit))
	backoff := clock.FromDuration(time.Duration(d * (1 + jitter*(2*u-1))))

	// Jitter only lengthens a requested delay, and leaves half of a task's remaining time to the attempt.
	earliest := ended + requested
	spread := float64(requested) * jitter
	if deadline := s.DeadlineAt(); deadline != 0 {
		spread = min(spread, float64(deadline-earliest)/2)
	}
	return max(ended+backoff, earliest+clock.Micros(max(0, spread)*u))
}
