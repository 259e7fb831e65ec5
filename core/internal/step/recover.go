package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const maxTakeovers = jobfield.MaxTakeovers

// SuspectTakeovers is the number of takeovers from which a run is a suspect.
const SuspectTakeovers = 3

// Suspect reports whether the run has lost its pod so often that it may be the cause (R49).
func (r *Run) Suspect() bool { return r.Takeovers >= SuspectTakeovers }

// LastChance reports whether the run is lost if its pod dies again.
func (r *Run) LastChance() bool { return r.Takeovers >= maxTakeovers }

// takeOver recovers the claimed runs that have been abandoned by their pods.
func (s *stepper) takeOver() {
	for i := len(s.state.Runs) - 1; i >= 0; i-- {
		r := &s.state.Runs[i]
		if r.Claim == "" || !s.abandoned(r) {
			continue
		}
		why := "its pod died"
		if r.Owner() == s.env.Self || s.env.Alive(r.Owner()) == Alive {
			why = "its pod does not hold it"
		}
		out := s.env.Outputs[r.Token]
		s.effects.Recovered = append(s.effects.Recovered, r.Token)
		renewed := min(r.Due-s.env.TTL, s.env.Now) // the last time that the handler is known to have run
		s.recover(i, why, &RunResult{At: renewed, Output: textutil.Valid(out.Text), Wrote: out.Wrote})
	}
}

// abandoned reports whether no pod is working on the claimed run. That is the case if the owner
// is dead, or is alive but has lost track of the claim.
func (s *stepper) abandoned(run *Run) bool {
	owner := run.Owner()
	if owner == s.env.Self {
		if IsUnaccepted(run.Claim) && s.env.Now <= run.Due {
			return false // this pod may be about to start it
		}
		return !s.env.Held(run.Claim)
	}
	switch s.env.Alive(owner) {
	case Dead:
		// A pod that has reconnected transfers its claims to its new session as soon as it can
		// write.
		if s.env.Reconnected == nil || !s.env.Reconnected(owner) {
			return true
		}
	case Unknown:
		return simswitch.BreakAbsentDead
	case Alive: // the age of the claim decides
	}
	// A live pod renews its claims every half TTL. If a claim has been expired for a whole TTL, the
	// pod is not working on the run, and the run's completion was probably lost. Time before a
	// failure of the store does not count, because that failure may have prevented the renewals.
	return s.env.Now > max(run.Due, s.env.Since, s.env.Disturbed)+s.env.TTL && !simswitch.BreakNoRenewal
}

// returnRun releases the claim on a run that its pod has not started. Another pod can then claim
// the run with the same attempt number.
func (s *stepper) returnRun(claim string) {
	i := s.state.claimIndex(claim)
	if i < 0 {
		return
	}
	r := &s.state.Runs[i]
	r.Cancel = cmp.Or(r.Cancel, s.state.lastAttempt(r))
	if r.Cancel != "" {
		s.recover(i, "", &RunResult{})
		return
	}
	if s.spec.EveryPod != "" { // no other pod can run it
		s.recover(i, "its pod stopped", &RunResult{})
		return
	}
	s.noHandlerRan(r.At, s.env.Now)
	r.Claim = ""
	r.Token = 0
	r.At = 0
	r.Due = s.env.Now
	// Prevent this pod from claiming the run again in this step.
	s.free = 0
	s.effects.Changed = true
}

// recover applies the recovery policy to the abandoned run at index i. known holds the run's output
// and the last time at which its handler is known to have been running.
func (s *stepper) recover(i int, why string, known *RunResult) {
	r := &s.state.Runs[i]
	ranUntil := max(known.At, r.At)
	o := EndedRun{Kind: jobtype.Lost, End: s.env.Now, Reason: why, Err: known.Err, Output: known.Output, Wrote: known.Wrote}
	withinTakeoverLimit := !r.LastChance() || known.Uncounted
	switch {
	case r.Cancel != "":
		o.Kind = jobtype.Cancelled
		o.Reason = r.Cancel
		ranUntil = s.env.Now
	case s.spec.MissesDeadline(s.env.Now):
		o.Reason = why + ", and " + reasonNoTimeLeft
	case s.spec.Reruns() && s.state.lastAttempt(r) == "" && withinTakeoverLimit:
		s.noHandlerRan(ranUntil, s.env.Now)
		s.scheduleRetry(i, PastAttempt{Kind: jobtype.Lost, End: s.env.Now, Error: why, Output: known.Output}, s.env.Now, known)
		return
	case s.spec.Reruns() && r.LastChance():
		o.Reason = "its pods died too often, so it probably crashes them"
	}
	s.end(i, o)
	s.runEnded(ranUntil)
}

// renewClaim extends a claim to one TTL from now. If the pod has a new session, the claim moves to
// that session. This is safe because a takeover by another pod would have removed the claim from
// the record.
func (s *stepper) renewClaim(claim string) {
	i := s.state.claimIndex(claim)
	if i < 0 || simswitch.BreakNoRenewal {
		return
	}
	r := &s.state.Runs[i]
	needsNewID := r.Owner() != s.env.Self || IsUnaccepted(r.Claim)
	if s.env.Self != "" && needsNewID {
		r.Claim = carryOverClaim(r.Claim, s.env.Self)
	}
	r.Due = max(r.Due, s.env.Now+s.env.TTL)
	s.effects.Changed = true
}
