package step

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

const (
	// outcomeRetention is the minimum time for which the last outcome of a deleted job stays
	// readable.
	outcomeRetention = 5 * clock.Minute

	// tombstoneRetention is how long a deleted job's record is kept after its last edit, fire time
	// or claim. It equals the maximum session TTL. After that time, no request that could re-create
	// the job is still in flight. Nor is any pod's clock so far behind that a re-created job could
	// repeat a fire time.
	tombstoneRetention = clock.Micros(MaxSessionTTL / time.Microsecond)
)

// remove deletes the job by turning its record into a tombstone. If the job's last activity is old
// enough, the record is removed in the same step. Claimed runs continue until they end, and waiting
// runs are cancelled. In a store that has no room for the tombstone, a job without claimed runs is
// removed at once.
func (s *stepper) remove() bool {
	if !s.decidePassed("deleted") {
		return false
	}

	s.forgetSkips()
	s.state.RemoveAt = s.tombstoneExpiry()
	s.state.Mode = ModeDeleted
	s.state.Cursor = 0
	s.state.OverlapUntil = 0
	s.state.Backfills = nil
	s.state.Join = nil
	s.state.PauseReason = ""
	s.state.Since = 0
	s.state.Until = 0
	s.cancelQueued("deleted")
	s.state.Counts.Fires = s.state.Counts.Outcomes() + uint64(len(s.state.Runs)) // corrupt counts must not prevent a deletion
	if len(s.effects.Ended) > 0 {
		s.state.RemoveAt = max(s.state.RemoveAt, s.env.Now+tombstoneRetention) // keep the record, which stores the new outcomes
	}

	if len(s.state.Runs) == 0 && !s.state.HasOutbox() { // drop the definition, which can be large
		job := jobdef.Job{ID: s.spec.ID, Queue: s.spec.Queue, Keep: s.spec.Keep, Schedule: jobtype.Schedule(schedule.At(time.Unix(1, 0)))}
		rest := jobdef.NewSpec(job, s.state.SpecRev)
		s.spec = rest
		s.effects.Spec = rest
		s.state.Recent = nil
		s.state.OldSuccess = 0
		s.state.Checkpoint = nil
		if s.env.StoreFull {
			s.state.RemoveAt = s.env.Now
		}
	}
	s.effects.Changed = true
	return true
}

// lastActivity returns the time of the job's latest fire time, edit or claim. Revision numbers and
// fencing tokens are derived from the clock, so they serve as timestamps.
func (s *stepper) lastActivity() clock.Micros {
	edited := clock.Micros(min(s.state.SpecRev, uint64(clock.MaxInstant)))
	claimed := clock.Micros(min(s.state.Token, uint64(clock.MaxInstant)))
	return max(s.state.Last, s.state.Manual, edited, claimed)
}

// tombstoneExpiry returns the time until which the job's tombstone is needed.
func (s *stepper) tombstoneExpiry() clock.Micros {
	if s.state.isMarker() { // a marker does not store its last activity, which may be recent
		return min(s.state.RemoveAt, s.env.Now+tombstoneRetention)
	}
	return s.lastActivity() + tombstoneRetention
}

// RequestLifetime returns the minimum time for which a job's record shows that a request was applied.
// After that time the job may have expired, or it may have been deleted and its tombstone removed.
// The result does not apply to a deletion, whose own tombstone can be removed at once.
func RequestLifetime(spec *jobdef.Spec, request *Event) time.Duration {
	switch {
	case request.ReplacesTask(): // the next call can replace the task's retention with the shortest one
		return jobdef.MinRetention.Duration()
	case spec.OneOff() != 0:
		return min(spec.KeptFor(), tombstoneRetention).Duration()
	}
	return tombstoneRetention.Duration()
}

// removalTime returns the time at which the record can be removed from the store, or 0 if the
// record is still needed.
func (s *stepper) removalTime() clock.Micros {
	switch {
	case !s.state.Idle():
		return 0
	case s.state.Mode == ModeDeleted, s.state.isMarker():
		return s.state.RemoveAt
	case s.spec.Expires && s.spec.Resolved.Fixed() != 0:
		last := s.lastActivity()
		if n := len(s.state.Recent); n > 0 {
			last = max(last, s.state.Recent[n-1].End)
		}
		if s.state.EndedInFailure() {
			return last + max(s.spec.KeptFor(), jobdef.OneOffRetention)
		}
		return last + s.spec.KeptFor()
	}
	return 0
}
