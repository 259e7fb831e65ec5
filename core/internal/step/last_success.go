package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// LastSuccess returns when the job last succeeded, or 0 if that is unknown.
func (st *State) LastSuccess() clock.Micros {
	if st.Counts.Succeeded == 0 {
		return 0 // an older pod may have re-created the job and kept its extension
	}
	return max(st.OldSuccess, st.newestSuccess(st.Recent))
}

// newestSuccess returns the end time of the last successful trigger in outcomes, or 0 if there is
// none. A trigger of an every_pod job is successful once it has ended on all pods without a
// failure.
func (st *State) newestSuccess(outcomes []RecentOutcome) clock.Micros {
	for i := len(outcomes) - 1; i >= 0; i-- {
		o := &outcomes[i]
		if o.Kind == Succeeded && (st.Failure == nil || o.Fire < st.Failure.Since) && !st.triggerIsLive(triggerOf(o.Fire)) {
			return o.End
		}
	}
	return 0
}

func (st *State) triggerIsLive(trigger clock.Micros) bool {
	return slices.ContainsFunc(st.Runs, func(r Run) bool { return triggerOf(r.Fire) == trigger }) ||
		slices.ContainsFunc(st.Rollouts, func(r rollout) bool { return r.Fire == trigger })
}

// setHistory replaces the recent outcomes with kept. It stores the time of the last success in
// OldSuccess only if kept contains no success, so a healthy job needs no extension.
func (st *State) setHistory(dropped, kept []RecentOutcome) {
	st.Recent, st.OldSuccess = kept, max(st.OldSuccess, st.newestSuccess(dropped))
	if st.OldSuccess != 0 && st.newestSuccess(kept) != 0 {
		st.OldSuccess = 0
	}
}

// dropOldest removes the n oldest outcomes from the history.
func (st *State) dropOldest(n int) { st.setHistory(st.Recent[:n], slices.Clone(st.Recent[n:])) }

// trackSuccess updates SuccessFire for a run that has ended. A backfill does not count, because its
// run covers an earlier time than its fire time.
func (s *stepper) trackSuccess(o *EndedRun) {
	fire := o.Run.Fire
	switch {
	case o.Kind != Succeeded || o.Run.Cause == CauseBackfill || o.Run.Retired != nil || s.spec.Enqueued():
		return
	case s.spec.EveryPod == "":
	case s.st.triggerIsLive(triggerOf(fire)) || s.st.Failure != nil && fire >= s.st.Failure.Since:
		return
	default:
		fire = triggerOf(fire)
	}
	s.st.SuccessFire = max(s.st.SuccessFire, fire)
}

// LastSuccessFire returns the value of [Run.LastSuccess].
func (st *State) LastSuccessFire(sp *jobdef.Spec) clock.Micros {
	if st.Counts.Succeeded == 0 {
		return 0 // an older pod may have re-created the job and kept the field
	}
	for i := len(st.Recent) - 1; i >= 0 && sp.EveryPod == ""; i-- { // older pods do not update SuccessFire; an earlier run may be that of a deleted job
		if o := &st.Recent[i]; o.Kind == Succeeded && o.Fire%clock.Millisecond == 0 && uint64(o.Fire) > sp.Rev { //nolint:gosec // a positive time
			return max(st.SuccessFire, o.Fire)
		}
	}
	return st.SuccessFire
}
