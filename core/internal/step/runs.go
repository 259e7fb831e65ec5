package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// end removes the run at index i and records ended as its outcome. It sets ended.Run, ended.Work and
// ended.Count, and fills in the session and the reason if they are empty.
func (s *stepper) end(i int, ended EndedRun) {
	ended.Run = s.state.Runs[i]
	ended.Count = 1
	ended.Work = s.state.WorkOf(s.spec, &ended.Run)
	if ended.Session == "" {
		ended.Session = ended.Run.Owner()
	}
	if ended.Reason == "" && ended.Run.Origin != nil {
		ended.Reason = "after " + ended.Run.Origin.Trigger().String()
	}
	s.state.Runs = slices.Delete(s.state.Runs, i, i+1)
	if s.state.Mode == ModeDeleted {
		s.state.RemoveAt = max(s.state.RemoveAt, s.env.Now+outcomeRetention)
	}

	before := s.state.FailureStreak(s.spec)
	after := s.streakAfter(before, &ended)
	s.trackFailure(&ended, after) // must precede record, because the failure determines which successes count
	s.trackIrregularFailure(&ended)
	s.trackSuccess(&ended)
	s.record(ended)
	s.markStreak(after)
	s.trackWorkTime(&ended, before.Count > 0)
	if !ended.Run.queuedManual() {
		s.restartInterval(ended.End)
	}
	s.addToOutbox(&ended, 0)
}

// record adds an outcome to the counters, the effects and the recent outcomes.
func (s *stepper) record(ended EndedRun) {
	*s.state.Counts.of(ended.Kind) += uint64(ended.Count)
	ended.Seq = s.state.Seq
	s.state.Seq++
	s.effects.Ended = append(s.effects.Ended, ended)
	s.effects.Changed = true
	s.addRecent(&ended)
}

// addRecent appends a summary of ended to the recent outcomes, and drops the oldest if the list is
// full.
func (s *stepper) addRecent(ended *EndedRun) {
	old := s.state.Recent
	keep := s.spec.HistorySize()
	switch {
	case keep > 0:
		n := max(0, len(old)-keep+1)
		kept := append(make([]RecentOutcome, 0, len(old)-n+1), old[n:]...) // copy, because the input state shares the slice
		s.state.setHistory(old[:n], append(kept, s.recentOf(ended)))
	case s.spec.Fast(): // storing the last success would cost more than disabling the history saves
		s.state.Recent = nil
		s.state.OldSuccess = 0
	default:
		s.state.setHistory([]RecentOutcome{s.recentOf(ended)}, nil)
	}
}

// recentOf returns the summary of ended that is stored in the state.
func (s *stepper) recentOf(ended *EndedRun) RecentOutcome {
	r := RecentOutcome{
		Fire:       ended.Run.Fire,
		Kind:       ended.Kind,
		Work:       ended.Work,
		Count:      ended.Count,
		Attempt:    ended.Run.Attempt,
		Start:      ended.Start,
		End:        ended.End,
		HasDetails: ended.hasDetails(),
	}
	if ended.Count > 1 {
		r.Through = ended.Through
	}
	if !s.spec.Fast() || s.spec.EveryPod != "" {
		r.Session = ended.Session
	}
	return r
}

// activeRuns returns the number of runs that a new fire time can overlap with. These are all live
// runs except manual triggers that have never been claimed.
func (s *stepper) activeRuns() int {
	n := 0
	for i := range s.state.Runs {
		if !s.state.Runs[i].queuedManual() {
			n++
		}
	}
	return n
}

// claimedRuns returns the number of runs that are claimed by a pod.
func (s *stepper) claimedRuns() int {
	n := 0
	for i := range s.state.Runs {
		if s.state.Runs[i].Claim != "" {
			n++
		}
	}
	return n
}

// hasRoom reports whether the job's capacity and overlap policy allow another run to start.
func (s *stepper) hasRoom() bool {
	if s.atCapacity() {
		return false
	}
	return s.spec.Overlap == jobtype.OverlapAllow || s.activeRuns() == 0
}

// atCapacity reports whether a new trigger must wait, whatever the overlap policy.
func (s *stepper) atCapacity() bool {
	if len(s.state.Runs) >= simswitch.MaxLiveRuns {
		return true
	}
	if s.spec.EveryPod == "" {
		return false
	}
	return s.rolloutsFirst() || slices.ContainsFunc(s.state.Runs, func(r Run) bool { return r.queuedScheduled() })
}

// waitsForOthers reports whether the waiting run cannot be claimed until another run ends. In
// general only claimed runs block it, because two waiting runs that blocked each other would
// deadlock. A new trigger also waits for retries, and a manual one for queued fire times that are older.
func (s *stepper) waitsForOthers(run *Run) bool {
	switch {
	case s.spec.EveryPod != "":
		return s.waitsForPods(run)
	case s.spec.Overlap == jobtype.OverlapAllow:
		return false
	case s.claimedRuns() > 0:
		return true
	}
	return run.Fresh() && slices.ContainsFunc(s.state.Runs, func(other Run) bool {
		return !other.Fresh() || run.Manual() && other.queuedScheduled() && other.DueAt(s.spec) <= run.Fire
	})
}
