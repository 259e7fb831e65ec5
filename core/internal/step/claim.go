package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// claimAll claims every run that can start. Runs that already wait go first, followed by scheduled
// fire times, new manual triggers and backfills.
func (s *stepper) claimAll() {
	if s.state.OutboxFull(s.spec) || s.state.Transit.Waits() {
		return
	}
	if s.held() && s.spec.EveryPod == "" { // the retries of an every_pod job cannot move to other pods
		s.env.CanRun = false
	}
	s.continueRollouts()
	s.claimWaiting(s.precedesCursor)
	s.claimDue()
	s.claimWaiting((*Run).queuedManual)
	s.claimBackfill()
}

// claimDue decides the scheduled fire times that are due. Each fire time is claimed, handled by the
// misfire or overlap policy, or left for a later step.
func (s *stepper) claimDue() {
	for s.state.Mode == ModeEnabled && s.state.Cursor != 0 && s.budget > 0 {
		due := s.spec.DueAt(s.state.Cursor)
		if due > s.env.Now+s.lead() {
			return
		}
		if s.spec.EveryPod != "" && s.fanOutWaits(due) {
			return
		}
		if s.spec.EveryPod == "" && !s.hasRoom() {
			if !s.applyOverlapPolicy(due) {
				return
			}
			continue
		}

		cause := jobtype.CauseSchedule
		if s.isMisfire(s.state.Cursor, due) {
			run, again := s.misfire()
			if again {
				continue
			}
			if !run {
				return
			}
			cause = jobtype.CauseMisfire
		}

		canClaimOrQueue := s.free > 0 || s.env.GroupWait != 0
		if !canClaimOrQueue || !s.env.CanRun || s.held() {
			return
		}
		s.claimCursor(cause, due)
	}
}

// fanOutWaits reports whether a scheduled every_pod trigger with the given due time must wait. An
// older trigger that can be claimed takes priority, because scheduled triggers could otherwise
// starve it in a large cluster.
func (s *stepper) fanOutWaits(due clock.Micros) bool {
	return s.atCapacity() || slices.ContainsFunc(s.state.Runs, func(r Run) bool {
		older := r.Fresh() && r.Due < due
		return older && r.Due <= s.env.Now && !s.waitsForPods(&r)
	})
}

// precedesCursor reports whether a waiting run goes before the next undecided fire time. A manual
// trigger yields to a due fire time, which could become a misfire. It does so only until a later fire
// time has been decided, because a job that is always due would otherwise starve it. For an every_pod
// job, fanOutWaits has that effect.
func (s *stepper) precedesCursor(run *Run) bool {
	if !run.queuedManual() {
		return true
	}
	return s.spec.EveryPod == "" && run.Fire < s.state.Last
}

// claimWaiting claims the selected waiting runs, oldest first.
func (s *stepper) claimWaiting(selected func(*Run) bool) {
	for i := 0; i < len(s.state.Runs) && s.free > 0 && s.env.CanRun; i++ {
		r := &s.state.Runs[i]
		if r.Claim != "" || r.Due > s.env.Now || !selected(r) {
			continue
		}
		if s.waitsForOthers(r) {
			continue
		}
		if s.declines(r) {
			s.env.CanRun = s.spec.Overlap == jobtype.OverlapAllow // otherwise no later run may pass it
			continue
		}
		if r.queuedManual() && s.spec.Overlap != jobtype.OverlapAllow {
			s.state.BusySince = max(s.state.BusySince, s.env.Now)
		}
		if s.spec.Group == "" { // the wait for a group slot counts as part of the run
			s.noHandlerRan(r.Due, s.env.Now)
		}
		s.claim(i)
	}
}

// declines reports whether the pod leaves a due run to other pods or to a later step (R46). The pod
// does not know the claims of this step yet, so one step claims only one suspect.
func (s *stepper) declines(run *Run) bool {
	if run.Attempt == 1 || s.env.Declines == nil {
		return false
	}
	secondSuspect := run.Suspect() && slices.ContainsFunc(s.effects.Start, func(r Run) bool { return r.Suspect() })
	return secondSuspect || s.env.Declines(s.spec, run)
}

// claimCursor claims the fire time at the cursor. If the run cannot start yet, for example because
// its concurrency group has no free slot, it is queued instead.
func (s *stepper) claimCursor(cause jobtype.Cause, due clock.Micros) {
	backlogBeforeOverlaps := s.behind && due <= s.state.BusySince
	if s.activeRuns() == 0 && !backlogBeforeOverlaps {
		// Fire times that were due before this claim are backlog. The exception is fire times that
		// came due during a run that ended in this step. They remain overlaps, even while older
		// backlog runs first.
		s.state.BusySince = max(due, s.env.Now)
	}

	added := s.add(cause)
	if !added || s.free <= 0 {
		return
	}
	last := len(s.state.Runs) - 1
	if s.spec.EveryPod == "" || !s.waitsForPods(&s.state.Runs[last]) {
		s.claim(last)
	}
}

// lead returns how long before its fire time a trigger may be claimed. This is normally the pod's
// claim lead time. It is 0 if the job is not claimed ahead, or if an every_pod job has live runs.
// It is also 0 while a manual trigger waits for its turn, because a busy job would otherwise starve
// that trigger.
func (s *stepper) lead() clock.Micros {
	manualDue := func(r Run) bool { return r.queuedManual() && r.Due <= s.env.Now }
	switch {
	case !s.spec.ClaimsAhead():
		return 0
	case s.spec.EveryPod != "" && s.activeRuns() > 0:
		return 0
	case s.spec.Overlap != jobtype.OverlapAllow && slices.ContainsFunc(s.state.Runs, manualDue):
		return 0
	}
	return s.env.Lead
}

// add queues a run for the fire time at the cursor, and advances the cursor. It returns false if a
// skip request covers the fire time.
func (s *stepper) add(cause jobtype.Cause) bool {
	if s.applySkips() {
		return false
	}
	f := s.state.Cursor
	s.state.Runs = append(s.state.Runs, Run{Fire: f, Attempt: 1, Cause: cause, Due: s.env.Now})
	s.state.Counts.Fires++
	s.state.Claimed++
	s.budget--
	s.advance(f)
	return true
}

// claim claims the waiting run at index i. An ordinary run is claimed for this pod. A run of an
// every_pod job is claimed for the pods that must run it.
func (s *stepper) claim(i int) {
	switch r := &s.state.Runs[i]; {
	case s.spec.EveryPod == "":
		s.claimFor(i, s.env.Self)
	case len(r.PastAttempts) == 0:
		s.fanOut(i)
	default:
		s.claimRetryOnSamePod(i)
	}
}

// claimFor claims the run at index i for the given session, with a new fencing token.
func (s *stepper) claimFor(i int, session string) {
	r := &s.state.Runs[i]
	s.state.Token = max(s.state.Token+1, uint64(s.env.Now))
	r.Claim = s.env.NextClaim()
	r.Token = s.state.Token
	r.At = s.env.Now
	r.Due = max(s.env.Now, r.DueAt(s.spec)) + s.env.TTL
	s.effects.Changed = true
	if session != s.env.Self {
		r.Claim = assignedClaimID(session, r.Claim)
		s.effects.Announce = true
		return
	}
	s.free--
	s.effects.Start = append(s.effects.Start, *r)
}
