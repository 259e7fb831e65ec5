package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// An Inheritance is the state that a renamed job takes from its former ID. The JSON names are part of the
// stored format of a job set.
type Inheritance struct {
	Paused      *jobtype.Paused  `json:"paused,omitempty"`
	Progress    jobtype.Progress `json:"progress,omitzero"`
	Checkpoint  *Checkpoint      `json:"checkpoint,omitempty"`
	Cursor      clock.Micros     `json:"cursor,omitempty"`
	Token       uint64           `json:"token,omitempty"`
	Successes   uint64           `json:"successes,omitempty"`
	SuccessFire clock.Micros     `json:"success_fire,omitempty"`
	SuccessEnd  clock.Micros     `json:"success_end,omitempty"`
	Schedule    string           `json:"schedule,omitempty"`
}

// InheritanceOf returns what a job passes on to its next ID.
func InheritanceOf(spec *jobdef.Spec, state *State, now clock.Micros) *Inheritance {
	in := &Inheritance{
		Progress:    ProgressOf(spec, state, now),
		Checkpoint:  state.Checkpoint,
		Cursor:      state.Cursor,
		Token:       state.Token,
		Successes:   state.Counts.Succeeded,
		SuccessFire: state.LastSuccessFire(spec),
		SuccessEnd:  state.LastSuccess(),
		Schedule:    spec.Resolved.String(),
	}
	if state.Mode == ModePaused {
		in.Paused = &jobtype.Paused{Reason: state.PauseReason, Since: state.Since.Time(), Until: state.Until.Time()}
	}
	return in
}

// inherit applies an optional inheritance to a new job, apart from its pause and its progress. It returns
// the time after which the job's schedule applies, so that no fire time is lost or repeated.
func (s *stepper) inherit(next *jobdef.Spec, in *Inheritance, from clock.Micros) clock.Micros {
	if in == nil {
		return from
	}
	s.state.Checkpoint = in.Checkpoint
	s.state.Token = max(s.state.Token, in.Token)
	s.state.Counts.Fires += in.Successes
	s.state.Counts.Succeeded += in.Successes
	s.state.SuccessFire = in.SuccessFire
	s.state.OldSuccess = in.SuccessEnd
	switch {
	case in.Cursor == 0 || next.Resolved.Fixed() != 0:
		return from
	case in.Schedule == next.Resolved.String():
		return in.Cursor - 1
	}
	return min(from, in.Cursor-1)
}
