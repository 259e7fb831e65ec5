package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// An Inheritance is the state that a renamed job takes from its former ID. The JSON names are part of the
// stored format of a job set.
type Inheritance struct {
	Version uint64 `json:"version"` // of the former job's record
	Running bool   `json:"-"`       // the former job has a claimed run, so its state is about to change

	Paused      *jobtype.Paused  `json:"paused,omitempty"`
	Progress    jobtype.Progress `json:"progress,omitzero"`
	Checkpoint  *Checkpoint      `json:"checkpoint,omitempty"`
	Cursor      clock.Micros     `json:"cursor,omitempty"`
	Manual      clock.Micros     `json:"manual,omitempty"`
	Token       uint64           `json:"token,omitempty"`
	Successes   uint64           `json:"successes,omitempty"`
	SuccessFire clock.Micros     `json:"success_fire,omitempty"`
	SuccessEnd  clock.Micros     `json:"success_end,omitempty"`
	Schedule    string           `json:"schedule,omitempty"`
	Runs        []inheritedRun   `json:"runs,omitempty"`
	Backfills   []BackfillRange  `json:"backfills,omitempty"`
}

// An inheritedRun is a waiting [Run] without its history.
type inheritedRun struct {
	Fire      clock.Micros  `json:"fire"`
	Nominal   clock.Micros  `json:"nominal,omitempty"`
	Due       clock.Micros  `json:"due"`
	Attempt   int           `json:"attempt"`
	Takeovers int           `json:"takeovers,omitempty"`
	Uncounted int           `json:"uncounted,omitempty"`
	Cause     jobtype.Cause `json:"cause"`
	Params    string        `json:"params,omitempty"`
}

// InheritanceOf returns what a job passes on to its next ID.
func InheritanceOf(version uint64, spec *jobdef.Spec, state *State, now clock.Micros) *Inheritance {
	in := &Inheritance{
		Version:     version,
		Manual:      state.Manual,
		Backfills:   state.Backfills,
		Progress:    ProgressOf(spec, state, now),
		Checkpoint:  state.Checkpoint,
		Cursor:      state.Cursor,
		Token:       state.Token,
		Successes:   state.Counts.Succeeded,
		SuccessFire: state.LastSuccessFire(spec),
		SuccessEnd:  state.LastSuccess(),
		Schedule:    spec.Resolved.WithoutExclusions().String(),
	}
	if state.Mode == ModePaused {
		in.Paused = &jobtype.Paused{Reason: state.PauseReason, Since: state.Since.Time(), Until: state.Until.Time()}
	}
	for i := range state.Runs {
		r := &state.Runs[i]
		in.Running = in.Running || r.Claim != ""
		if spec.EveryPod == "" { // the runs of such a job belong to their pods
			in.Runs = append(in.Runs, inheritedRun{r.Fire, r.Nominal, r.Due, r.Attempt, r.Takeovers, r.Uncounted, r.Cause, string(r.Params)})
		}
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
	s.state.Manual = max(s.state.Manual, in.Manual)
	s.state.Backfills = slices.Clone(in.Backfills)
	for i := range s.state.Backfills {
		if f := &s.state.Backfills[i]; f.Schedule == "" && in.Schedule != next.Resolved.WithoutExclusions().String() {
			f.Schedule = in.Schedule
		}
	}
	for _, r := range in.Runs {
		run := Run{
			Fire: r.Fire, Nominal: r.Nominal, Due: r.Due, Attempt: r.Attempt,
			Takeovers: r.Takeovers, Uncounted: r.Uncounted, Cause: r.Cause, Params: jobtype.ParamValues(r.Params),
		}
		if !run.Manual() {
			s.state.Last = max(s.state.Last, r.Fire)
		}
		s.state.Runs = append(slices.Clip(s.state.Runs), run)
		s.state.Counts.Fires++
	}

	switch {
	case in.Cursor == 0 || next.Resolved.Fixed() != 0:
		return from
	case in.Schedule == next.Resolved.WithoutExclusions().String():
		return in.Cursor - 1
	}
	return min(from, in.Cursor-1)
}
