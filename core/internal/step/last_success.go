package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// LastSuccess returns when the job's regular work last succeeded, or 0 if that is unknown.
func (state *State) LastSuccess() clock.Micros {
	return max(state.OldSuccess, state.newestSuccess(state.Recent))
}

// newestSuccess returns the end time of the last successful trigger in outcomes, or 0 if there is
// none. A trigger of an every_pod job is successful once it has ended on all pods without a
// failure.
func (state *State) newestSuccess(outcomes []RecentOutcome) clock.Micros {
	for i := len(outcomes) - 1; i >= 0; i-- {
		o := &outcomes[i]
		if o.Kind == jobtype.Succeeded && o.Work == jobtype.RegularWork && !state.failingAt(o.Fire) && !state.triggerIsLive(triggerOf(o.Fire)) {
			return o.End
		}
	}
	return 0
}

// failingAt reports whether the job has a failure that began at or before the given fire time.
func (state *State) failingAt(fire clock.Micros) bool {
	return state.Failure != nil && fire >= state.Failure.Since
}

func (state *State) triggerIsLive(trigger clock.Micros) bool {
	return slices.ContainsFunc(state.Runs, func(r Run) bool { return triggerOf(r.Fire) == trigger }) ||
		slices.ContainsFunc(state.Rollouts, func(r rollout) bool { return r.Fire == trigger })
}

// setHistory replaces the recent outcomes with kept. It stores the time of the last success in
// OldSuccess only if kept contains no success, so a healthy job needs no extension.
func (state *State) setHistory(dropped, kept []RecentOutcome) {
	state.OldSuccess = max(state.OldSuccess, state.newestSuccess(dropped))
	state.Recent = kept
	if state.OldSuccess != 0 && state.newestSuccess(kept) != 0 {
		state.OldSuccess = 0
	}
}

// dropOldest removes the n oldest outcomes from the history.
func (state *State) dropOldest(n int) {
	state.setHistory(state.Recent[:n], slices.Clone(state.Recent[n:]))
}

// trackSuccess updates SuccessFire for a run that has ended. Handlers continue their work from that
// time, so the run must have done all work up to its fire time. That excludes every backfilled or
// customized run, even if it is the job's regular work.
func (s *stepper) trackSuccess(ended *EndedRun) {
	counts := ended.Kind == jobtype.Succeeded && !ended.Run.FromBackfill() && ended.Run.Retired == nil
	if !counts || s.spec.Enqueued() || ended.Run.customized(s.spec) {
		return
	}
	fire := ended.Run.Fire
	if s.spec.EveryPod != "" {
		if !s.succeededOnAllPods(fire) {
			return
		}
		fire = triggerOf(fire)
	}
	s.state.SuccessFire = max(s.state.SuccessFire, fire)
}

// succeededOnAllPods reports whether the every_pod trigger that includes the run with the given fire
// time has ended on all pods without a failure.
func (s *stepper) succeededOnAllPods(fire clock.Micros) bool {
	return !s.state.triggerIsLive(triggerOf(fire)) && !s.state.failingAt(fire)
}

// LastSuccessFire returns the value of core.Run.LastSuccess.
func (state *State) LastSuccessFire(spec *jobdef.Spec) clock.Micros {
	if state.Counts.Succeeded == 0 {
		return 0 // a stored SuccessFire can belong to a deleted job with the same ID
	}
	if spec.EveryPod != "" {
		return state.SuccessFire
	}

	// A stored state can lack SuccessFire, so the recent outcomes may contain a later success. A
	// run from before the last edit is ignored, because it may belong to a deleted job.
	for i := len(state.Recent) - 1; i >= 0; i-- {
		o := &state.Recent[i]
		scheduled := o.Fire%clock.Millisecond == 0
		afterEdit := uint64(o.Fire) > spec.Rev
		if o.Kind == jobtype.Succeeded && scheduled && afterEdit {
			return max(state.SuccessFire, o.Fire)
		}
	}
	return state.SuccessFire
}

// startSuccessTimer fixes the start of the timer of a job that has never succeeded, so that further
// edits do not move it.
func (s *stepper) startSuccessTimer() {
	if s.state.Since == 0 && s.state.Counts.Succeeded == 0 {
		s.restartSuccessTimer(s.env.Now)
	}
}

// restartSuccessTimer records that a job with a success-within label could not have run before t.
func (s *stepper) restartSuccessTimer(t clock.Micros) {
	if s.spec.WatchesSuccess() {
		s.state.Since = t
	}
}

// SuccessTimer returns the value of core.JobStatus.SuccessTimer.
func (state *State) SuccessTimer(spec *jobdef.Spec) clock.Micros {
	if state.Mode != ModeEnabled || !spec.WatchesSuccess() {
		return 0
	}
	start := max(state.LastSuccess(), state.LastSuccessFire(spec), state.Since)
	start = cmp.Or(start, clock.Micros(spec.Rev))
	return max(start, clock.FromTime(spec.NotBefore))
}
