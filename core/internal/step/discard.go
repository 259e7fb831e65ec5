package step

import (
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// markerRev is the revision of a marker's definition. Any later revision is a timestamp.
const markerRev = 1

// isMarker reports whether the record is what remains of a discarded task.
func (state *State) isMarker() bool { return state.SpecRev == markerRev && state.RemoveAt != 0 }

// discardSucceeded replaces a task that has succeeded with a marker, if the task asks for that. The
// marker keeps what a repeated Enqueue needs until the task's retention ends: the start time, the
// queue for the access check, and the IDs of the requests that created or replaced the task.
func (s *stepper) discardSucceeded() {
	if s.spec == nil || !s.spec.Discard || s.state.Mode != ModeEnabled || !s.state.Idle() {
		return
	}
	if n := len(s.effects.Ended); n == 0 || s.effects.Ended[n-1].Kind != jobtype.Succeeded {
		return
	}

	s.state = State{
		Format:     s.state.Format,
		Compact:    s.state.Compact,
		SpecRev:    markerRev,
		RemoveAt:   s.removalTime(),
		RequestIDs: s.state.RequestIDs,
		Counts:     Counts{Fires: 1, Succeeded: 1},
		Transit:    s.state.Transit,
	}
	s.spec = jobdef.NewSpec(jobdef.Job{ID: s.spec.ID, Queue: s.spec.Queue, Schedule: s.spec.Schedule}, markerRev)
	s.effects.Spec = s.spec
	s.effects.Discarded = true
}
