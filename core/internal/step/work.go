package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Work tells whether a run does the job's regular work. Only such runs affect the job's streak and
// its last success (R60).
type Work uint8

// These are the kinds of work. They are stored as numbers.
const (
	RegularWork Work = iota
	CustomWork       // the run has other parameter values than the defaults
	PastWork         // the run backfills a time before that of the latest regular work
)

// WorkOf classifies a run that has no outcome yet.
func (state *State) WorkOf(spec *jobdef.Spec, run *Run) Work {
	switch {
	case run.customized(spec) && !state.runsOnlyManually(spec):
		return CustomWork
	case run.FromBackfill() && !spec.IsTask() && run.workTime() < state.latestWork(spec):
		return PastWork
	}
	return RegularWork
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
func (r *Run) requested() bool { return r.Cause == CauseManual && r.Origin == nil }

// latestWork returns the time that a backfill must reach to count as regular work.
func (state *State) latestWork(spec *jobdef.Spec) clock.Micros {
	if streak := state.FailureStreak(spec); streak.Count > 0 {
		return state.failedFor(streak)
	}
	return max(state.WorkTime, state.SuccessFire, state.Last)
}

// failedFor returns the latest time for which a run of the streak has failed.
func (state *State) failedFor(streak Streak) clock.Micros {
	if scheduled := streak.Since%clock.Millisecond == 0; scheduled { // older pods do not set WorkTime
		return max(state.WorkTime, streak.Since)
	}
	return state.WorkTime
}

// trackWorkTime updates WorkTime after a run. wasFailing tells whether the job had a streak before.
func (s *stepper) trackWorkTime(ended *EndedRun, wasFailing bool) { //nolint:revive // a fact about the state, not a mode
	run := &ended.Run
	switch failed := ended.Kind.IsFailure(); {
	case ended.Work != RegularWork, !failed && ended.Kind != Succeeded:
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

// irregularFailureRetention equals the least time for which a failed task is kept, and so a failed run
// with a custom payload.
const irregularFailureRetention = 7 * 24 * 60 * clock.Minute

// An IrregularFailure is the latest failure of a run that did not do the job's regular work.
type IrregularFailure struct {
	PodFailure

	Work Work         `json:"w"`
	For  clock.Micros `json:"for"` // see Run.workTime
}

// CurrentIrregularFailure returns the failure that no later request has made up for, or nil.
func (state *State) CurrentIrregularFailure(now clock.Micros) *IrregularFailure {
	failure := state.IrregularFailure
	recreated := state.Counts.failures() == 0 // by an older pod, which keeps the field
	if failure == nil || recreated || state.Mode == ModeDeleted || now-failure.End > irregularFailureRetention {
		return nil
	}
	return failure
}

// trackIrregularFailure updates state.IrregularFailure for a run that has ended.
func (s *stepper) trackIrregularFailure(ended *EndedRun) {
	old := s.state.CurrentIrregularFailure(s.env.Now)
	s.state.IrregularFailure = old
	switch {
	case ended.Run.Retired != nil:
	case ended.Kind.IsFailure() && ended.Work != RegularWork:
		failure := s.failureAfter(old.onPods(), ended)
		s.state.IrregularFailure = &IrregularFailure{PodFailure: *failure, Work: ended.Work, For: ended.Run.workTime()}
	case ended.Kind == Succeeded && old != nil && s.makesUpFor(ended, old):
		s.state.IrregularFailure = nil
	}
}

// makesUpFor reports whether a success repeats or supersedes the request that has failed.
func (s *stepper) makesUpFor(success *EndedRun, failure *IrregularFailure) bool {
	run := &success.Run
	switch {
	case !run.requested() && !run.FromBackfill(), run.workTime() < failure.For:
		return false
	case success.Work == CustomWork && failure.Work != CustomWork:
		return false
	}
	return s.spec.EveryPod == "" || s.clearsFailure(run, &failure.PodFailure)
}

// withdrawIrregularFailure updates state.IrregularFailure for a run that was recorded as lost.
func (s *stepper) withdrawIrregularFailure(ended *EndedRun) {
	old := s.state.IrregularFailure
	s.state.IrregularFailure = nil
	if rest := old.onPods().without(ended); rest != nil {
		s.state.IrregularFailure = &IrregularFailure{PodFailure: *rest, Work: old.Work, For: old.For}
	}
}

// onPods returns the failed runs. f may be nil.
func (f *IrregularFailure) onPods() *PodFailure {
	if f == nil {
		return nil
	}
	return &f.PodFailure
}

//nolint:gochecknoglobals // constant table
var workNames = []string{"regular", "custom", "past"}

// String returns the name of the kind of work.
func (w Work) String() string { return format.EnumString("work", workNames, uint8(w)) }

// ParseWork is the inverse of String.
func ParseWork(name []byte) (Work, error) {
	v, err := format.EnumValue("work", workNames, name)
	return Work(v), err
}
