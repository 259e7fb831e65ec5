package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// finish applies the result of a handler. The result is accepted if its claim is still in the
// record, which shows that no other pod has taken over the run. It is also accepted if the run was
// recorded as lost and was not run again. Any other result is added to effects.Refused.
func (s *stepper) finish(event *Event) {
	i := s.state.claimIndex(event.Claim)
	if i < 0 {
		if !s.correctLostOutcome(event) {
			s.effects.Refused = append(s.effects.Refused, *event)
		}
		return
	}
	r := &s.state.Runs[i]
	s.noHandlerRan(r.At, event.Started)
	kind := event.Kind
	reason := ""
	if r.Cancel != "" && kind != jobtype.Succeeded {
		kind = jobtype.Cancelled
		reason = r.Cancel
	}
	if r.Retired != nil && kind != jobtype.Succeeded && reason == "" {
		reason = "the job was " + r.Retired.reason + " during this attempt"
	}

	s.effects.Changed = true
	if due, again := s.state.nextAttempt(s.spec, r, kind, &event.RunResult); again {
		if !s.spec.MissesDeadline(due) {
			attempt := PastAttempt{Kind: event.Kind, Start: event.Started, End: event.At, Error: event.Text, Output: event.Output}
			s.scheduleRetry(i, attempt, due, &event.RunResult)
			return
		}
		reason = reasonNoTimeLeft
		if kind == Snoozed {
			kind = jobtype.TimedOut
		}
	}
	s.end(i, EndedRun{
		Kind:   kind,
		Start:  event.Started,
		End:    event.At,
		Reason: reason,
		Error:  event.Text,
		Err:    event.Err,
		Output: event.Output,
		Wrote:  event.Wrote,
	})
	s.runEnded(event.At)
}

// maxAttempt is the highest attempt number that a state can store.
const maxAttempt = 1 << 30

// nextAttempt reports whether a snooze or the retry policy gives a run another attempt, and when
// that attempt is due. kind is the outcome that the run would otherwise have.
func (state *State) nextAttempt(spec *jobdef.Spec, r *Run, kind jobtype.OutcomeKind, result *RunResult) (due clock.Micros, again bool) {
	after := clock.FromDuration(result.After)
	if state.lastAttempt(r) != "" {
		return 0, false
	}
	if result.Uncounted && r.Cancel == "" && r.Attempt < maxAttempt/2 {
		return result.At + after, true
	}
	retryable := kind == jobtype.Failed || kind == jobtype.TimedOut
	if !retryable || result.Permanent || !r.HasRetryLeft(spec) {
		return 0, false
	}
	return spec.RetryAt(r.Fire, r.nextRetry(), result.At, after), true
}

// nextRetry returns the number of the retry that would follow the current attempt.
func (r *Run) nextRetry() int { return max(r.Attempt, 1) - r.Takeovers - r.Uncounted }

// HasRetryLeft reports whether the retry policy allows another attempt after the current one. The zero
// Run stands for a first attempt.
func (r *Run) HasRetryLeft(spec *jobdef.Spec) bool { return r.nextRetry() <= spec.Retry.Max }

// FailureIsFinal reports whether a run would end if its current attempt failed now.
func (state *State) FailureIsFinal(spec *jobdef.Spec, r *Run, now clock.Micros) bool {
	due, again := state.nextAttempt(spec, r, jobtype.Failed, &RunResult{At: now})
	return !again || spec.MissesDeadline(due)
}

// FailedOn returns the sessions on which the run's attempts have failed, oldest first. It returns nil
// unless the run waits for the retry of a failure.
func (r *Run) FailedOn() (sessions []string) {
	if r.Claim != "" || r.lastFailure() == nil {
		return nil
	}
	for i := range r.PastAttempts {
		if attempt := &r.PastAttempts[i]; attempt.failed() {
			sessions = append(sessions, attempt.Session)
		}
	}
	return sessions
}

// FailedLastOn reports whether the previous attempt has failed on the given session.
func (r *Run) FailedLastOn(session string) bool {
	failure := r.lastFailure()
	return failure != nil && failure.Session == session
}

// FailedLastElsewhere reports whether the previous attempt has failed on another session.
func (r *Run) FailedLastElsewhere(session string) bool {
	failure := r.lastFailure()
	return failure != nil && failure.Session != session
}

// lastFailure returns the previous attempt if it has failed, or else nil.
func (r *Run) lastFailure() *PastAttempt {
	if n := len(r.PastAttempts); n > 0 && r.PastAttempts[n-1].failed() {
		return &r.PastAttempts[n-1]
	}
	return nil
}

func (t *PastAttempt) failed() bool { return t.Kind == jobtype.Failed || t.Kind == jobtype.TimedOut }

// Snoozed is the kind of an attempt that ended with core.Snooze. It reuses Cancelled, because older
// pods cannot decode a new kind. This is unambiguous, because a cancelled attempt is never retried.
const Snoozed = jobtype.Cancelled

// scheduleRetry records the ended attempt, and queues the run at index i for another attempt at
// due.
func (s *stepper) scheduleRetry(i int, attempt PastAttempt, due clock.Micros, result *RunResult) {
	r := &s.state.Runs[i]
	attempt.Attempt = r.Attempt
	attempt.Session = r.Owner()
	attempt.Next = due
	attempt.shorten(latestAttemptBytes)
	next := Run{
		Fire:      r.Fire,
		Nominal:   r.Nominal,
		Attempt:   r.Attempt + 1,
		Takeovers: r.Takeovers,
		Uncounted: r.Uncounted,
		Cause:     r.Cause,
		Due:       due,
		Origin:    r.Origin,
		Params:    r.Params,
	}

	switch {
	case result.Uncounted && !simswitch.BreakSnooze:
		next.Uncounted++
	case attempt.Kind == jobtype.Lost:
		next.Takeovers++
	}

	kept := r.PastAttempts[max(0, len(r.PastAttempts)+1-maxPastAttempts):]
	next.PastAttempts = append(slices.Clone(kept), attempt) // copy, because the input state shares the slice
	for j := range len(next.PastAttempts) - 1 {
		next.PastAttempts[j].shorten(olderAttemptBytes)
	}
	*r = next
	s.effects.Retries = append(s.effects.Retries, RetriedRun{Run: next, Err: result.Err})
	s.effects.Changed = true
	trimPastAttempts(s.state.Runs, s.spec.EveryPod != "")
}

func (t *PastAttempt) shorten(n int) {
	t.Error = textutil.Head(t.Error, n)
	t.Output = textutil.Tail(t.Output, n)
}

// trimPastAttempts drops the oldest past attempts until the rest fit in pastAttemptsBytes. If
// keepLatest is true, every run keeps its latest attempt, which identifies the run's pod. If no
// more attempts can be dropped, it shortens their error and output instead. A single attempt can
// exceed the limit if its text consists of escaped characters.
func trimPastAttempts(runs []Run, keepLatest bool) { //nolint:revive // the flag only sets the minimum to keep
	least := 0
	if keepLatest {
		least = 1
	}
	short := latestAttemptBytes / 2
	for len(appendPastAttempts(nil, "", runs)) > pastAttemptsBytes {
		var oldest *Run
		left := 0
		for i := range runs {
			r := &runs[i]
			left += len(r.PastAttempts)
			if len(r.PastAttempts) <= least {
				continue
			}
			if oldest == nil || r.PastAttempts[0].End < oldest.PastAttempts[0].End {
				oldest = r
			}
		}
		if left > 1 && oldest != nil {
			oldest.PastAttempts = oldest.PastAttempts[1:]
			if len(oldest.PastAttempts) == 0 {
				oldest.PastAttempts = nil
			}
			continue
		}
		if short == 0 {
			return // only metadata is left, which cannot be shortened
		}
		for i := range runs {
			if len(runs[i].PastAttempts) > 0 {
				runs[i].PastAttempts = slices.Clone(runs[i].PastAttempts) // copy, because the input state shares the slice
				runs[i].PastAttempts[0].shorten(short)
			}
		}
		short /= 2
	}
}

// correctLostOutcome replaces a "lost" outcome with the run's real result. This happens when a pod
// that was declared dead was only partitioned. It returns false if the run has no recent "lost"
// outcome, for example because the trigger was run again.
func (s *stepper) correctLostOutcome(event *Event) bool {
	if event.Run == nil {
		return false
	}
	i := s.state.PresumedLost(event.Run)
	if i < 0 {
		return false
	}

	back := uint64(len(s.state.Recent) - i)
	o := EndedRun{
		Run:     *event.Run,
		Count:   1,
		Kind:    event.Kind,
		Work:    s.state.Recent[i].Work,
		Session: event.Run.Owner(),
		Start:   event.Started,
		End:     event.At,
		Error:   event.Text,
		Err:     event.Err,
		Output:  event.Output,
		Wrote:   event.Wrote,
		Seq:     s.state.Seq - back,
	}

	streak := s.state.FailureStreak(s.spec)
	s.state.Counts.Lost--
	*s.state.Counts.of(o.Kind)++
	s.state.Recent = slices.Clone(s.state.Recent) // copy, because the input state shares the slice
	s.state.Recent[i] = s.recentOf(&o)
	s.effects.Ended = append(s.effects.Ended, o)
	s.effects.Changed = true
	if o.Work == jobtype.RegularWork {
		s.state.Failure = s.state.Failure.without(&o)
		s.correctStreak(streak, o.Kind)
	} else {
		s.withdrawIrregularFailure(&o)
		s.markStreak(streak)
	}
	s.trackSuccess(&o)
	s.restartInterval(o.End)
	s.addToOutbox(&o, jobtype.Lost)
	return true
}
