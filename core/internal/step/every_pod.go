package step

import (
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A job can run on every pod (see core.Job.EveryPod). The pod that claims the trigger creates one
// run per pod, and claims each run on behalf of that pod's session. It then announces the change.
// Each pod reads the record, starts its own run, and accepts the claim by renewing it. While a
// claim remains unaccepted, other pods repeat the announcement.

// AssignedClaimMark marks the ID of a claim that one pod made on behalf of another.
const AssignedClaimMark = "+"

// assignedClaimID returns the ID for a claim made on behalf of session. The ID is derived from own,
// a claim ID of the calling pod.
func assignedClaimID(session, own string) string {
	return session + "." + AssignedClaimMark + strings.Replace(own, ".", "-", 1)
}

// IsUnaccepted reports whether a claim was assigned to a pod that has not renewed it yet. The first
// renewal changes the claim ID; see carryOverClaim.
func IsUnaccepted(claim string) bool {
	_, rest, _ := strings.Cut(claim, ".")
	return strings.HasPrefix(rest, AssignedClaimMark)
}

// WaitsFor reports whether the run is assigned to session and has not been accepted yet.
func (r *Run) WaitsFor(session string) bool { return IsUnaccepted(r.Claim) && r.Owner() == session }

const (
	// acceptTimeout is how long a pod has to accept a run that was assigned to it. The record then
	// becomes due, so that the pod's sweep finds it.
	acceptTimeout = clock.Second

	// AcceptWithin is the time after which a pod accepts a run that is still in progress, by
	// renewing the claim.
	AcceptWithin = acceptTimeout / 2

	// reannounceAfter is the time after which an unaccepted run is announced again.
	reannounceAfter = acceptTimeout * 3 / 2

	// BroadcastMark is a special value for the microsecond part of a due time. When a change with
	// such a due time is announced, every pod reads the record to check whether it was assigned a
	// run or named as the holder.
	BroadcastMark = 7
)

// claimRetryOnSamePod claims the next attempt of an every_pod run for the pod that made the
// previous attempt. If that pod is dead, the run ends with the result of the previous attempt.
func (s *stepper) claimRetryOnSamePod(i int) {
	last := s.state.Runs[i].PastAttempts[len(s.state.Runs[i].PastAttempts)-1]
	if s.env.Alive(last.Session) == Dead {
		s.end(i, EndedRun{
			Kind:    last.Kind,
			Session: last.Session,
			Start:   last.Start,
			End:     last.End,
			Error:   last.Error,
			Output:  last.Output,
			Reason:  "its pod has gone, and no other tries again",
		})
		return
	}
	if s.cordoned(last.Session) {
		s.state.Runs[i].Due = s.env.Now + cordonRecheck
		s.effects.Changed = true
		return
	}
	s.claimFor(i, last.Session)
}

// cordonRecheck is how often a retry checks whether its pod is still cordoned.
const cordonRecheck = 5 * clock.Second

func (s *stepper) cordoned(session string) bool {
	return s.env.Cordoned != nil && s.env.Cordoned(session)
}

// reannounceUnaccepted requests another announcement if an assigned run has not been accepted
// within reannounceAfter.
func (s *stepper) reannounceUnaccepted() {
	for i := range s.state.Runs {
		if r := &s.state.Runs[i]; s.waitsForPod(r) && s.env.Now >= r.At+reannounceAfter {
			r.At = s.env.Now
			s.effects.Announce = true
			s.effects.Changed = true
		}
	}
}

// waitsForPod reports whether run is assigned to another pod that has not accepted it yet.
func (s *stepper) waitsForPod(run *Run) bool {
	return IsUnaccepted(run.Claim) && run.Owner() != s.env.Self
}

// broadcastDue adjusts the record's due time if another pod has not accepted its run. The adjusted
// time is brought forward to the accept timeout and carries BroadcastMark.
func (s *stepper) broadcastDue(due clock.Micros) clock.Micros {
	for i := range s.state.Runs {
		if r := &s.state.Runs[i]; s.waitsForPod(r) {
			due = min(due, r.At+acceptTimeout)
			return due - due%clock.Millisecond + BroadcastMark
		}
	}
	return due
}
