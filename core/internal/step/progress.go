package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// importedPlace returns the place of an imported ordered task.
func importedPlace(p *jobtype.Progress, fire clock.Micros) Place {
	place := Place{Fire: fire, Rank: clock.FromTime(p.Ticket), Kind: placeImmediate}
	if p.Timed {
		place.Kind = placeTimed
	}
	return place
}

// ProgressOf returns the progress that is exported with a job.
func ProgressOf(spec *jobdef.Spec, state *State, now clock.Micros) jobtype.Progress {
	var p jobtype.Progress
	queued := 0 // scheduled runs that have not started; these are not exported
	for i := range state.Runs {
		if state.Runs[i].queuedScheduled() {
			queued++
		}
	}
	if spec.MaxRuns > 0 {
		p.Runs = max(0, int(state.Claimed)-queued)
	}
	for _, r := range state.activeSkips(now).Ranges {
		p.Skips = append(p.Skips, jobtype.Skip{From: r.From.Time(), Through: r.Through.Time(), Reason: r.Reason})
	}

	if spec.AfterCompletion() {
		p.IntervalStart = state.intervalStart().Time()
		if len(state.Runs) > 0 && state.Cursor == 0 {
			p.IntervalStart = now.Time()
		}
	}

	at := spec.OneOff()
	if at == 0 || len(p.Skips) > 0 {
		return p
	}
	placed := state.EndedInFailure() || !state.Idle() && state.hasPlace(at)
	if spec.Ordered && placed && state.Place.Kind != placeEdited {
		p.Ticket, p.Timed = state.Place.Rank.Time(), state.Place.Kind == placeTimed
	}
	overdue := state.Cursor == at && at <= now
	passed := state.Mode == ModeEnabled && state.Cursor == 0 && at <= now
	switch {
	case queued > 0, overdue, spec.IsTask() && state.taskStillDue(spec):
		p.Due = at.Time()
	case at <= state.Last, passed:
		p.Fired = at.Time()
	}
	return p
}

// taskStillDue reports whether a copy of the task in another store must run, however late that copy
// is created. A started attempt is repeated only if the task's recovery policy allows that.
func (state *State) taskStillDue(spec *jobdef.Spec) bool {
	if state.Cursor != 0 {
		return true
	}
	return spec.EveryPod == "" && slices.ContainsFunc(state.Runs, func(r Run) bool {
		mayStart := r.Claim == "" || spec.Reruns()
		return r.Cancel == "" && r.Retired == nil && mayStart
	})
}

// restoreProgress gives a newly created job the progress that it had in another store.
func (s *stepper) restoreProgress(next *jobdef.Spec, progress *jobtype.Progress) {
	if progress == nil {
		return
	}
	s.state.Claimed = uint64(progress.Runs)
	s.state.IntervalStart = clock.FromTime(progress.IntervalStart)
	if at := next.OneOff(); at == clock.FromTime(progress.Fired) {
		s.state.Last = max(s.state.Last, at)
	}
	var active skips
	for _, r := range progress.Skips {
		active.Ranges = append(active.Ranges, skipRange{
			From:    clock.FromTime(r.From),
			Through: clock.FromTime(r.Through),
			Reason:  textutil.Head(r.Reason, validate.MaxName),
		})
	}
	s.state.Skips = &active
}
