package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// admitOneOff checks a put that changes the schedule or bounds of a one-off job. It reports whether
// to store the definition, and whether the fire time should still run. The new schedule applies
// after from.
func (s *stepper) admitOneOff(next *jobdef.Spec, event *Event, from clock.Micros) (store, runs bool) {
	at := next.OneOff()
	exists := s.exists()
	sameTime := exists && s.spec.OneOff() == at
	stillDue := !exists && event.Source.Progress != nil && clock.FromTime(event.Source.Progress.Due) == at
	newAndTimely := !sameTime && s.env.Now-at <= jobdef.LateOneOff
	recent := newAndTimely || stillDue || at > from
	finished := !recent || at == s.state.Last

	switch {
	case sameTime && at > s.env.Now, recent && at > s.state.Last:
		return true, true
	case event.Source.Past && finished:
		return true, false
	case recent:
		s.effects.Err = &storetype.FieldError{
			Field:   "schedule",
			Problem: "the time " + at.Time().Format(clock.TimeLayout) + " is not later than the job's previous fire time (" + s.state.Last.Time().Format(clock.TimeLayout) + ")",
			Remedy:  "specify a later time, or use a different job ID",
		}
	case !exists && !event.Create && s.env.Now-at >= next.KeptFor():
		s.effects.Past = at // not an error: programs put their jobs on every start, and this job may have run and expired
	default:
		s.effects.Err = &storetype.FieldError{
			Field:   "schedule",
			Problem: at.Time().Format(clock.TimeLayout) + " is in the past",
			Remedy:  "specify a later time, or run the job now",
		}
	}
	return false, false
}

// A retirement marks a claimed run whose job was re-created, or rescheduled as or from a one-off
// job. The current attempt finishes. No further attempt starts, because it would receive the
// payload of the new definition.
type retirement struct {
	reason string
	links  downstreamLinks // the downstream jobs of the replaced definition
}

// retire detaches the selected runs from the current definition, which is about to be replaced.
// Waiting runs are cancelled, and claimed runs are marked with a retirement.
func (s *stepper) retire(reason string, selected func(*Run) bool) {
	if simswitch.BreakRetire {
		return
	}
	s.cancelWaiting(reason, selected)
	for i := range slices.Backward(s.state.Runs) {
		switch r := &s.state.Runs[i]; {
		case r.Retired != nil || !selected(r): // left unchanged
		case r.Claim == "":
			s.end(i, EndedRun{Kind: jobtype.Cancelled, End: s.env.Now, Reason: reason})
		default:
			r.Retired = &retirement{reason: reason, links: linksOf(s.spec)}
		}
	}
}

// lastAttempt returns the reason why run must not be attempted again. It returns "" if the job's
// retry and recovery policies apply as usual.
func (state *State) lastAttempt(run *Run) string {
	switch {
	case run.Retired != nil:
		return run.Retired.reason
	case state.Mode == ModeDeleted:
		return "deleted"
	}
	return ""
}
