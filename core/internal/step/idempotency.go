package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// KeyFire returns the fire time in the run's idempotency key.
func (r *Run) KeyFire(spec *jobdef.Spec) clock.Micros {
	if !spec.Enqueued() || spec.OneOff() == 0 || r.Retired != nil {
		return r.Fire
	}
	return cmp.Or(spec.KeyFire, spec.OneOff())
}

// inheritedKeyFire returns the KeyFire for an edited definition, so that a task keeps its key.
func (s *stepper) inheritedKeyFire(next *jobdef.Spec) clock.Micros {
	if !s.exists() || !s.spec.Enqueued() {
		return 0
	}
	start := s.spec.OneOff()
	switch {
	case s.state.Idle() && !s.state.EndedInFailure():
		return 0 // another run would be new work
	case start == next.OneOff():
		return s.spec.KeyFire
	case start > s.state.Last:
		return s.spec.KeyFire // no handler has seen this start time, and a later task can still get it
	}
	return cmp.Or(s.spec.KeyFire, start)
}

// debouncedKeyFire returns the KeyFire for a debounced definition, which needs a key that no earlier
// payload has used. Its start time serves, unless a waiting manual retry receives the new payload.
func (s *stepper) debouncedKeyFire(next *jobdef.Spec) clock.Micros {
	if !s.hasSchedule(next.FireSchedule()) {
		return 0
	}
	return s.state.pendingFire(0)
}
