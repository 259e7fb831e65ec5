package step

import (
	"hash/fnv"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// maxFailedRequests limits IrregularFailure.Requests.
const maxFailedRequests = 32

// An IrregularFailure describes the failed runs that did not do the job's regular work (R60). It is
// immutable, and its latest failed run may have been repeated since.
type IrregularFailure struct {
	LatestFailure

	Requests []FailedRequest `json:"q"` // oldest first
}

// A FailedRequest is the latest failure of a backfilled time, or of a set of custom values. Only a success
// for the same time or with the same values removes it.
type FailedRequest struct {
	Fire clock.Micros        `json:"f"`
	Kind jobtype.OutcomeKind `json:"k"`
	End  clock.Micros        `json:"e"`

	For    clock.Micros `json:"for,omitempty"` // the backfilled time
	Values uint64       `json:"v,omitempty"`   // a hash, because the state has no room for the values

	OtherPods int `json:"p,omitempty"` // other failed runs of the same every_pod trigger

	// Merged counts the older requests for which the list had no room. They are no longer known, so only
	// a dismissal removes this entry.
	Merged int `json:"n,omitempty"`
}

// Work returns the kind of work that has failed.
func (r *FailedRequest) Work() jobtype.Work {
	if r.For != 0 {
		return jobtype.PastWork
	}
	return jobtype.CustomWork
}

// isRepeatedBy reports whether run does the same work as the request.
func (r *FailedRequest) isRepeatedBy(run *Run) bool {
	switch {
	case r.Merged > 0:
		return false
	case r.Work() == jobtype.PastWork:
		return r.For == run.workTime()
	}
	return r.Values == run.hashOfValues()
}

func (r *Run) hashOfValues() uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(r.Params)) // a hash never fails
	return hash.Sum64()
}

// CurrentIrregularFailure returns the failure that has been neither repaired nor dismissed, or nil.
func (state *State) CurrentIrregularFailure() *IrregularFailure {
	recreated := state.Counts.failures() == 0 // a stored failure can belong to a deleted job with the same ID
	failure := state.IrregularFailure
	if recreated || state.Mode == ModeDeleted || failure == nil || len(failure.Requests) == 0 {
		return nil
	}
	return failure
}

// trackIrregularFailure updates state.IrregularFailure for a run that has ended.
func (s *stepper) trackIrregularFailure(ended *EndedRun) {
	failure := s.state.CurrentIrregularFailure()
	switch {
	case ended.Run.Retired != nil:
	case ended.Kind.IsFailure() && ended.Work != jobtype.RegularWork:
		failure = s.withIrregularFailure(failure, ended)
	case ended.Kind != jobtype.Succeeded, failure == nil:
	case s.spec.EveryPod == "" || s.clearsFailure(&ended.Run, &failure.LatestFailure):
		failure = failure.withRequests(withoutRepeated(failure.Requests, &ended.Run))
	}
	s.state.IrregularFailure = failure
}

// withIrregularFailure returns old with one more failed run. old may be nil.
func (s *stepper) withIrregularFailure(old *IrregularFailure, ended *EndedRun) *IrregularFailure {
	run := &ended.Run
	request := FailedRequest{Fire: run.Fire, Kind: ended.Kind, End: ended.End}
	if ended.Work == jobtype.PastWork {
		request.For = run.workTime()
	} else {
		request.Values = run.hashOfValues()
	}
	if old == nil {
		return &IrregularFailure{LatestFailure: s.latestFailureAfter(nil, ended), Requests: []FailedRequest{request}}
	}

	if i := s.requestOf(old, run); i >= 0 {
		request.OtherPods = old.Requests[i].OtherPods + 1
	}
	requests := append(withoutRepeated(old.Requests, run), request)
	if len(requests) > maxFailedRequests {
		requests[1].Merged = requests[0].Merged + 1
		requests = requests[1:]
	}
	return &IrregularFailure{LatestFailure: s.latestFailureAfter(&old.LatestFailure, ended), Requests: requests}
}

// requestOf returns the index of the request that has failed in the same trigger as run, or -1.
func (s *stepper) requestOf(f *IrregularFailure, run *Run) int {
	return slices.IndexFunc(f.Requests, func(r FailedRequest) bool {
		sameTrigger := r.Fire == run.Fire || s.spec.EveryPod != "" && triggerOf(r.Fire) == triggerOf(run.Fire)
		return sameTrigger && r.Merged == 0
	})
}

func withoutRepeated(requests []FailedRequest, run *Run) []FailedRequest {
	return slices.DeleteFunc(slices.Clone(requests), func(r FailedRequest) bool { return r.isRepeatedBy(run) })
}

// withRequests returns a copy of f with other requests, or nil if there are none.
func (f *IrregularFailure) withRequests(requests []FailedRequest) *IrregularFailure {
	if len(requests) == 0 {
		return nil
	}
	return &IrregularFailure{LatestFailure: f.LatestFailure, Requests: requests}
}

// withdrawIrregularFailure updates state.IrregularFailure for a run that was recorded as lost.
func (s *stepper) withdrawIrregularFailure(ended *EndedRun) {
	old := s.state.IrregularFailure
	if old == nil || ended.Kind != jobtype.Succeeded {
		return
	}
	requests := slices.Clone(old.Requests)
	switch i := s.requestOf(old, &ended.Run); {
	case i < 0:
	case requests[i].OtherPods > 0:
		requests[i].OtherPods--
	default:
		requests = slices.Delete(requests, i, i+1)
	}
	s.state.IrregularFailure = old.withRequests(requests)
}

// dismissIrregularFailure forgets all failed requests if the latest has the given fire time, and reports
// whether it did. The condition keeps a user from dismissing a failure that they have not seen.
func (s *stepper) dismissIrregularFailure(fire clock.Micros) bool {
	failure := s.state.CurrentIrregularFailure()
	if failure == nil || failure.Requests[len(failure.Requests)-1].Fire != fire {
		return false
	}
	if slices.ContainsFunc(failure.FailedTriggers, s.state.triggerIsLive) { // a join must still learn that the trigger has failed
		return false
	}
	s.state.IrregularFailure = nil
	s.effects.Changed = true
	return true
}
