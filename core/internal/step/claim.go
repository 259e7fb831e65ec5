package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// claimAll claims every run that can start. Runs that already wait go first, followed by scheduled
// fire times, manual triggers and backfills.
func (s *stepper) claimAll() {
	if s.st.OutboxFull(s.spec) || s.st.Transit.Waits() {
		return
	}
	if s.held() && s.spec.EveryPod == "" { // the retries of an every_pod job cannot move to other pods
		s.env.CanRun = false
	}
	s.continueRollouts()
	s.claimWaiting(false)
	s.claimDue()
	s.claimWaiting(true)
	s.claimBackfill()
}

// claimDue decides the scheduled fire times that are due. Each fire time is claimed, handled by the
// misfire or overlap policy, or left for a later step.
func (s *stepper) claimDue() {
	for s.st.Mode == ModeEnabled && s.st.Cursor != 0 && s.budget > 0 {
		due := s.spec.DueAt(s.st.Cursor)
		if due > s.env.Now+s.lead() {
			return
		}
		if s.spec.EveryPod != "" && (s.atCapacity() || s.olderTriggerReady(due)) {
			return
		}
		if s.spec.EveryPod == "" && !s.hasRoom() {
			if !s.applyOverlapPolicy(due) {
				return
			}
			continue
		}
		cause := CauseSchedule
		if s.isMisfire(s.st.Cursor, due) {
			run, again := s.misfire()
			if again {
				continue
			}
			if !run {
				return
			}
			cause = CauseMisfire
		}
		if s.free <= 0 && s.env.GroupWait == 0 || !s.env.CanRun || s.held() {
			return
		}
		s.claimCursor(cause, due)
	}
}

// olderTriggerReady reports whether a waiting trigger that was due before t can be claimed. Such a
// trigger takes priority, because scheduled triggers could otherwise starve it in a large cluster.
func (s *stepper) olderTriggerReady(t clock.Micros) bool {
	return slices.ContainsFunc(s.st.Runs, func(r Run) bool { return r.Fresh() && r.Due < t && r.Due <= s.env.Now && !s.waitsForPods(&r) })
}

// claimWaiting claims waiting runs, oldest first. If manual is true, it claims only first attempts
// of manual triggers. Otherwise it claims retries, takeovers and queued fire times.
func (s *stepper) claimWaiting(manual bool) { //nolint:revive // both passes share one loop
	for i := 0; i < len(s.st.Runs) && s.free > 0 && s.env.CanRun; i++ {
		r := &s.st.Runs[i]
		if r.Claim != "" || r.Due > s.env.Now || (r.Fresh() && r.Manual()) != manual {
			continue
		}
		if s.waitsForOthers(r) {
			continue
		}
		if manual && s.spec.Overlap != jobdef.OverlapAllow {
			s.st.BusySince = max(s.st.BusySince, s.env.Now)
		}
		if s.spec.Group == "" { // the wait for a group slot counts as part of the run
			s.noHandlerRan(r.Due, s.env.Now)
		}
		s.claim(i)
	}
}

// claimCursor claims the fire time at the cursor. If the run cannot start yet, for example because
// its concurrency group has no free slot, it is queued instead.
func (s *stepper) claimCursor(cause Cause, due clock.Micros) {
	if s.activeRuns() == 0 && (!s.behind || due > s.st.BusySince) {
		// Fire times that were due before this claim are backlog. The exception is fire times that
		// came due during a run that ended in this step. They remain overlaps, even while older
		// backlog runs first.
		s.st.BusySince = max(due, s.env.Now)
	}
	if !s.add(cause) {
		return
	}
	if last := len(s.st.Runs) - 1; s.free > 0 && (s.spec.EveryPod == "" || !s.waitsForPods(&s.st.Runs[last])) {
		s.claim(last)
	}
}

// lead returns how long before its fire time a trigger may be claimed. This is normally the pod's
// claim lead time. It is 0 if the job is not claimed ahead, or if an every_pod job has live runs.
// It is also 0 while a manual trigger waits for its turn, because a busy job would otherwise starve
// that trigger.
func (s *stepper) lead() clock.Micros {
	manual := func(r Run) bool { return r.Fresh() && r.Manual() && r.Due <= s.env.Now }
	if !s.spec.ClaimsAhead() || s.spec.EveryPod != "" && s.activeRuns() > 0 || s.spec.Overlap != jobdef.OverlapAllow && slices.ContainsFunc(s.st.Runs, manual) {
		return 0
	}
	return s.env.Lead
}

// add queues a run for the fire time at the cursor, and advances the cursor. It returns false if a
// skip request covers the fire time.
func (s *stepper) add(cause Cause) bool {
	if s.applySkips() {
		return false
	}
	f := s.st.Cursor
	s.st.Runs = append(s.st.Runs, Run{Fire: f, Attempt: 1, Cause: cause, Due: s.env.Now})
	s.st.Counts.Fires++
	s.st.Claimed++
	s.budget--
	s.advance(f)
	return true
}

// claim claims the waiting run at index i. An ordinary run is claimed for this pod. A run of an
// every_pod job is claimed for the pods that must run it.
func (s *stepper) claim(i int) {
	switch r := &s.st.Runs[i]; {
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
	r := &s.st.Runs[i]
	s.st.Token = max(s.st.Token+1, uint64(s.env.Now)) //nolint:gosec // the value is positive
	r.Claim, r.Token, r.At = s.env.NextClaim(), s.st.Token, s.env.Now
	r.Due = max(s.env.Now, r.DueAt(s.spec)) + s.env.TTL
	s.ef.Changed = true
	if session != s.env.Self {
		r.Claim, s.ef.Announce = assignedClaimID(session, r.Claim), true
		return
	}
	s.free--
	s.ef.Start = append(s.ef.Start, *r)
}
