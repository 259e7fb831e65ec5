package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// A LatestFailure describes the latest failed run in a [PodFailure] or an [IrregularFailure].
type LatestFailure struct {
	Fire    clock.Micros        `json:"f"`
	Kind    jobtype.OutcomeKind `json:"k"`
	Attempt int                 `json:"a"`
	Session string              `json:"s,omitempty"`
	End     clock.Micros        `json:"e"`
	Error   string              `json:"x,omitempty"`

	// FailedTriggers lists the latest failed trigger of an every_pod job, and the failed triggers that were
	// still live then. It is nil if they are unknown.
	FailedTriggers []clock.Micros `json:"t,omitempty"`
}

// A PodFailure records that an every_pod job failed on at least one pod. The history cannot show
// this reliably, because later successes on other pods push the failure out. A PodFailure is also
// kept for ordinary jobs whose history is so short that a skip can push out a failure.
type PodFailure struct {
	LatestFailure

	Since    clock.Micros `json:"since"` // fire time of the first failed trigger
	Triggers int          `json:"n"`     // number of failed triggers since then
	Runs     int          `json:"r"`     // number of failed runs since then

	// The Succeeded field holds the job's success count at the time of the failure. If the count
	// has changed since then, this PodFailure is stale. The comparison is needed because older
	// belfry versions do not clear the PodFailure after a success.
	Succeeded uint64 `json:"ok,omitempty"`
}

// shortHistory is the history size below which ordinary jobs also keep a PodFailure.
const shortHistory = 5

// trackFailure updates state.Failure after an outcome, which leaves the job with the given streak. The
// failure of an every_pod job is cleared when a later trigger has ended on all of its pods without failing.
func (s *stepper) trackFailure(ended *EndedRun, streak Streak) {
	old := s.state.Failure
	ordinary := s.spec.EveryPod == ""
	switch {
	case ordinary && (streak.Count == 0 || s.spec.HistorySize() >= shortHistory):
		s.state.Failure = nil
	case ordinary && ended.Kind == jobtype.Succeeded && old != nil: // the streak continues, so the failure must not look stale
		kept := *old
		kept.Succeeded = s.state.Counts.Succeeded + 1
		s.state.Failure = &kept
	case ended.Run.Retired != nil: // the run belongs to a replaced definition
	case ended.Work != jobtype.RegularWork:
	case ended.Kind.IsFailure():
		s.state.Failure = s.failureAfter(old, ended)
	case ended.Kind == jobtype.Succeeded && old != nil && s.clearsFailure(&ended.Run, &old.LatestFailure):
		s.state.Failure = nil
	}
}

// failureAfter returns old with one more failed run. old may be nil.
func (s *stepper) failureAfter(old *PodFailure, ended *EndedRun) *PodFailure {
	trigger := triggerOf(ended.Run.Fire)
	failure := &PodFailure{Since: trigger, Triggers: 1, Runs: 1, Succeeded: s.state.Counts.Succeeded}
	if old == nil {
		failure.LatestFailure = s.latestFailureAfter(nil, ended)
		return failure
	}
	failure.LatestFailure = s.latestFailureAfter(&old.LatestFailure, ended)
	failure.Since = old.Since
	failure.Triggers = old.Triggers
	failure.Runs = old.Runs + 1
	if trigger > triggerOf(old.Fire) {
		failure.Triggers++
	}
	return failure
}

// latestFailureAfter describes a failed run that follows old, which may be nil.
func (s *stepper) latestFailureAfter(old *LatestFailure, ended *EndedRun) LatestFailure {
	return LatestFailure{
		Fire:           ended.Run.Fire,
		Kind:           ended.Kind,
		Attempt:        ended.Run.Attempt,
		Session:        ended.Session,
		End:            ended.End,
		Error:          textutil.Head(ended.Error, maxBriefText),
		FailedTriggers: s.failedTriggersWith(old, triggerOf(ended.Run.Fire)),
	}
}

// failedTriggersWith returns the value of LatestFailure.FailedTriggers after a failed run of trigger.
func (s *stepper) failedTriggersWith(old *LatestFailure, trigger clock.Micros) []clock.Micros {
	switch {
	case s.spec.EveryPod == "":
		return nil
	case old == nil:
		return []clock.Micros{trigger}
	case old.FailedTriggers == nil:
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(old.FailedTriggers), func(t clock.Micros) bool { return t == trigger || !s.state.triggerIsLive(t) })
	return append(others, trigger)
}

// completesTrigger reports whether an outcome ends an every_pod trigger that has failed on no pod,
// even if overlapping triggers have failed. corrects is the same as for addToOutbox.
func (s *stepper) completesTrigger(ended *EndedRun, corrects jobtype.OutcomeKind) bool {
	trigger := triggerOf(ended.Run.Fire)
	if irregular := s.state.IrregularFailure; irregular != nil && slices.Contains(irregular.FailedTriggers, trigger) {
		return false
	}
	failure := s.state.Failure
	if failure == nil || failure.FailedTriggers == nil || corrects != 0 {
		return s.succeededOnAllPods(ended.Run.Fire)
	}
	return !s.state.triggerIsLive(trigger) && !slices.Contains(failure.FailedTriggers, trigger)
}

// clearsFailure reports whether the success of run shows that every pod has recovered from failure.
func (s *stepper) clearsFailure(run *Run, failure *LatestFailure) bool {
	trigger := triggerOf(run.Fire)
	failedSince := slices.ContainsFunc(failure.FailedTriggers, func(t clock.Micros) bool { return t >= trigger })
	if trigger <= failure.Fire || failedSince {
		return false
	}
	if !run.Manual() && !s.spec.MustRun() && trigger <= failure.End {
		return false // the failing pod may have skipped this trigger
	}
	unfinished := slices.ContainsFunc(s.state.Runs, func(r Run) bool { return triggerOf(r.Fire) <= trigger }) ||
		slices.ContainsFunc(s.state.Rollouts, func(r rollout) bool { return r.Fire <= trigger })
	return !unfinished
}

// without returns the failure that is left once a run that was recorded as lost has turned out to have
// ended otherwise. f may be nil.
func (f *PodFailure) without(ended *EndedRun) *PodFailure {
	if f == nil || ended.Kind != jobtype.Succeeded || ended.Run.Fire < f.Since {
		return f
	}
	if f.Runs == 1 {
		return nil
	}
	rest := *f
	rest.Runs--
	return &rest
}

// CurrentFailure returns the failure that the recent outcomes do not show, or nil if there is none.
func (state *State) CurrentFailure(spec *jobdef.Spec) *PodFailure {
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
