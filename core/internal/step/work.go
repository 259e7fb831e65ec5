package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// WorkOf classifies a run that has no outcome yet.
func (state *State) WorkOf(spec *jobdef.Spec, run *Run) jobtype.Work {
	switch {
	case run.customized(spec) && !state.runsOnlyManually(spec):
		return jobtype.CustomWork
	case run.FromBackfill() && !spec.IsTask() && state.isSuperseded(spec, run):
		return jobtype.PastWork
	}
	return jobtype.RegularWork
}

// runsOnlyManually reports whether neither a schedule nor an upstream job starts the job with its
// default values. Such a job has no other work than what its users request.
func (state *State) runsOnlyManually(spec *jobdef.Spec) bool {
	if _, err := spec.Bind(""); err != nil || spec.IsTask() {
		return true
	}
	hasUpstream := len(spec.Requires) > 0 || state.Chain != nil && len(state.Chain.Receipts) > 0
	return spec.Manual() && !hasUpstream
}

// workTime returns the time for which the run does its work.
func (r *Run) workTime() clock.Micros {
	trigger := triggerOf(r.Fire)
	if r.Nominal != 0 && !r.requested() {
		return min(r.Nominal, trigger)
	}
	return trigger
}

// requested reports whether a user has started the run for the present time.
func (r *Run) requested() bool { return r.Cause == jobtype.CauseManual && r.Origin == nil }

// isSuperseded reports whether the job had work for a later time when a backfilled run was created.
func (state *State) isSuperseded(spec *jobdef.Spec, run *Run) bool {
	at := run.workTime()
	if streak := state.FailureStreak(spec); streak.Count > 0 {
		return at < state.failedFor(streak)
	}
	next := spec.Next(at)
	return at < max(state.WorkTime, state.SuccessFire) || next != 0 && next <= run.Fire
}

// failedFor returns the latest time for which a run of the streak has failed.
func (state *State) failedFor(streak Streak) clock.Micros {
	if scheduled := streak.Since%clock.Millisecond == 0; scheduled { // a stored state can lack WorkTime
		return max(state.WorkTime, streak.Since)
	}
	return state.WorkTime
}

// trackWorkTime updates WorkTime after a run. wasFailing is true if the job had a streak before.
func (s *stepper) trackWorkTime(ended *EndedRun, wasFailing bool) {
	run := &ended.Run
	switch failed := ended.Kind.IsFailure(); {
	case ended.Work != jobtype.RegularWork, !failed && ended.Kind != jobtype.Succeeded:
	case failed && s.spec.IsTask():
	case failed && !wasFailing:
		s.state.WorkTime = run.workTime()
	case failed && run.requested(): // a failed repair must not keep a backfill from repairing the job
	case failed, run.FromBackfill():
		s.state.WorkTime = max(s.state.WorkTime, run.workTime())
	case s.state.WorkTime != 0 && s.state.FailureStreak(s.spec).Count == 0:
		s.state.WorkTime = 0
	}
}
