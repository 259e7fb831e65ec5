package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// maxFailedTimes limits IrregularFailure.Times, which keeps the latest failures.
const maxFailedTimes = 32

// An IrregularFailure describes the failed runs that did not do the job's regular work (R60). It is
// immutable, and its PodFailure has the details of the latest one.
type IrregularFailure struct {
	PodFailure

	// Times holds the times whose backfill has failed. It is empty if only runs with custom values have.
	Times []clock.Micros `json:"for,omitempty"`
}

// Work returns the kind of work that has failed.
func (f *IrregularFailure) Work() Work {
	if len(f.Times) > 0 {
		return PastWork
	}
	return CustomWork
}

// CurrentIrregularFailure returns the failure that has been neither repaired nor dismissed, or nil.
func (state *State) CurrentIrregularFailure() *IrregularFailure {
	recreated := state.Counts.failures() == 0 // by an older pod, which keeps the field
	if recreated || state.Mode == ModeDeleted {
		return nil
	}
	return state.IrregularFailure
}

// trackIrregularFailure updates state.IrregularFailure for a run that has ended.
func (s *stepper) trackIrregularFailure(ended *EndedRun) {
	failure := s.state.CurrentIrregularFailure()
	switch {
	case ended.Run.Retired != nil:
	case ended.Kind.IsFailure() && ended.Work != RegularWork:
		failure = s.withIrregularFailure(failure, ended)
	case ended.Kind != Succeeded, failure == nil:
	case s.spec.EveryPod == "" || s.clearsFailure(&ended.Run, &failure.PodFailure):
		failure = failure.after(ended)
	}
	s.state.IrregularFailure = failure
}

// withIrregularFailure returns old with one more failed run. old may be nil.
func (s *stepper) withIrregularFailure(old *IrregularFailure, ended *EndedRun) *IrregularFailure {
	if old == nil {
		old = &IrregularFailure{PodFailure: *s.failureAfter(nil, ended)}
		return old.withTime(ended)
	}
	next := &IrregularFailure{PodFailure: *s.failureAfter(&old.PodFailure, ended), Times: old.Times}
	if ended.Work == CustomWork && old.Work() == PastWork { // the details must describe a backfill
		failedTriggers := next.FailedTriggers
		next.PodFailure = old.PodFailure
		next.FailedTriggers = failedTriggers
	}
	return next.withTime(ended)
}

// withTime returns f with the time of a failed run, if that run was backfilled.
func (f *IrregularFailure) withTime(ended *EndedRun) *IrregularFailure {
	if ended.Work != PastWork {
		return f
	}
	times := append(f.timesExcept(ended), ended.Run.workTime())
	return &IrregularFailure{PodFailure: f.PodFailure, Times: times[max(0, len(times)-maxFailedTimes):]}
}

func (f *IrregularFailure) timesExcept(ended *EndedRun) []clock.Micros {
	return slices.DeleteFunc(slices.Clone(f.Times), func(t clock.Micros) bool { return t == ended.Run.workTime() })
}

// after returns what a success leaves of f. A backfill repairs only its own time, and a run with custom
// values repairs no backfill. Scheduled runs repair nothing, because they did not repeat the request.
func (f *IrregularFailure) after(success *EndedRun) *IrregularFailure {
	run := &success.Run
	switch {
	case run.FromBackfill() && f.Work() == PastWork:
		if rest := f.timesExcept(success); len(rest) > 0 {
			return &IrregularFailure{PodFailure: f.PodFailure, Times: rest}
		}
		return nil
	case run.requested() && run.Fire > f.Fire && (success.Work == RegularWork || f.Work() == CustomWork):
		return nil
	}
	return f
}

// withdrawIrregularFailure updates state.IrregularFailure for a run that was recorded as lost.
func (s *stepper) withdrawIrregularFailure(ended *EndedRun) {
	old := s.state.IrregularFailure
	if old == nil || ended.Kind != Succeeded {
		return
	}
	s.state.IrregularFailure = nil
	if rest := old.without(ended); rest != nil {
		s.state.IrregularFailure = &IrregularFailure{PodFailure: *rest, Times: old.Times}
	}
}

// dismissIrregularFailure forgets the failure if its latest run has the given fire time, and reports
// whether it did.
func (s *stepper) dismissIrregularFailure(fire clock.Micros) bool {
	failure := s.state.CurrentIrregularFailure()
	if failure == nil || failure.Fire != fire {
		return false
	}
	if slices.ContainsFunc(failure.FailedTriggers, s.state.triggerIsLive) { // a join must still learn that the trigger has failed
		return false
	}
	s.state.IrregularFailure = nil
	s.effects.Changed = true
	return true
}
