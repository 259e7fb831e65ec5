package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A podFailure records that an every_pod job failed on at least one pod. The history cannot show
// this reliably, because later successes on other pods push the failure out. A podFailure is also
// kept for ordinary jobs whose history is so short that a skip can push out a failure.
type podFailure struct {
	Fire    clock.Micros `json:"f"` // fire time of the latest failed run
	Kind    OutcomeKind  `json:"k"`
	Attempt int          `json:"a"`
	Session string       `json:"s,omitempty"`
	End     clock.Micros `json:"e"`
	Error   string       `json:"x,omitempty"`

	Since    clock.Micros `json:"since"` // fire time of the first failed trigger
	Triggers int          `json:"n"`     // number of failed triggers since then
	Runs     int          `json:"r"`     // number of failed runs since then

	// The Succeeded field holds the job's success count at the time of the failure. If the count
	// has changed since then, this podFailure is stale. The comparison is needed because older
	// belfry versions do not clear the podFailure after a success.
	Succeeded uint64 `json:"ok,omitempty"`
}

// shortHistory is the history size below which ordinary jobs also keep a podFailure.
const shortHistory = 5

// trackFailure updates state.Failure after an outcome. The failure is cleared when a later trigger
// has ended on all of its pods without failing.
func (s *stepper) trackFailure(o *EndedRun) {
	old, trigger := s.state.Failure, triggerOf(o.Run.Fire)
	switch {
	case s.spec.EveryPod == "" && (o.Kind == Succeeded || s.spec.HistorySize() >= shortHistory):
		s.state.Failure = nil
	case o.Run.Retired != nil:
	case o.Kind.IsFailure():
		f := &podFailure{
			Fire:      o.Run.Fire,
			Kind:      o.Kind,
			Attempt:   o.Run.Attempt,
			Session:   o.Session,
			End:       o.End,
			Error:     format.FirstBytes(o.Error, maxBriefText),
			Since:     trigger,
			Triggers:  1,
			Runs:      1,
			Succeeded: s.state.Counts.Succeeded,
		}
		if old != nil {
			f.Since = old.Since
			f.Triggers = old.Triggers
			f.Runs = old.Runs + 1
			if trigger > triggerOf(old.Fire) {
				f.Triggers++
			}
		}
		s.state.Failure = f
	case o.Kind != Succeeded || old == nil || trigger <= old.Fire:
	case !o.Run.Manual() && !s.spec.MustRun() && trigger <= old.End: // the failing pod may have skipped this trigger
	case slices.ContainsFunc(s.state.Runs, func(r Run) bool { return triggerOf(r.Fire) <= trigger }):
	case slices.ContainsFunc(s.state.Rollouts, func(r rollout) bool { return r.Fire <= trigger }):
	default:
		s.state.Failure = nil
	}
}

// withdrawFailure removes a run from state.Failure if the run was recorded as lost but actually
// succeeded.
func (s *stepper) withdrawFailure(o *EndedRun) {
	if old := s.state.Failure; old != nil && o.Kind == Succeeded && o.Run.Fire >= old.Since {
		f := *old
		f.Runs--
		if f.Runs == 0 {
			s.state.Failure = nil
			return
		}
		s.state.Failure = &f
	}
}

// CurrentFailure returns the failure that the recent outcomes do not show, or nil if there is none.
func (state *State) CurrentFailure(spec *jobdef.Spec) *podFailure {
	failure := state.Failure
	if failure == nil || spec.EveryPod != "" {
		return failure
	}
	stale := failure.Succeeded != state.Counts.Succeeded
	if stale || slices.ContainsFunc(state.Recent, func(o RecentOutcome) bool { return o.Fire == failure.Fire }) {
		return nil
	}
	return failure
}
