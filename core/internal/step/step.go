package step

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/epochid"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// A stepper holds the working data of one state transition.
type stepper struct {
	env      Env
	spec     *jobdef.Spec
	state    State
	effects  Effects
	budget   int      // how many more fire times may be decided individually
	free     int      // how many more triggers may be claimed
	podCache []string // cached result of env.Pods
	timed    bool     // the record has a future due time, apart from a recheck of its group
	behind   bool     // a run ended in this step, and its overlaps must wait behind older backlog

	backfilled Join // successes of the current delivery that state.Join does not have yet
}

// Apply is the state transition function of a job. It applies events and the passage of time to
// state, and returns the new state and the effects that the caller must carry out. It is a pure
// function. spec is nil if the job does not exist.
//
// DESIGN.md explains the order of the decisions.
func Apply(spec *jobdef.Spec, state State, events []Event, env Env) (State, Effects) {
	s := &stepper{env: env, spec: spec, state: state, budget: maxDecided, free: env.Free}
	s.state.Runs = slices.Clone(state.Runs)
	s.state.Holder = "" // the pod sets Holder after the step
	if s.needsSessions() && !slices.ContainsFunc(events, concernsOwnRun) {
		return state, Effects{NeedsSessions: true}
	}

	done := s.catchUp()
	if !done {
		s.effects.Remaining = events
	}
	for i := 0; i < len(events) && done; i++ {
		done = s.applyEvent(&events[i])
		if !done {
			s.effects.Remaining = events[i:]
		}
	}
	if s.effects.Err != nil {
		return state, s.effects
	}

	if done && s.spec != nil {
		s.takeOver()
		s.enforceDeadline()
		s.syncJoin()
		s.syncCompletionCursor()
		s.applySkips()
		s.claimAll()
		s.syncCompletionCursor()
		s.applySkips()
	}

	s.unpauseFinishedTask()
	s.reannounceUnaccepted()
	s.sendOutbox()
	s.endTransit()
	s.discardSucceeded()
	s.dropUnusedPlace()
	s.omitDetails()
	s.state.Join = s.state.Join.abridged()
	s.state.fit()
	s.effects.Due = s.nextDue(done)
	s.chooseQueue()
	if err := s.state.Check(); err != nil && s.spec != nil {
		return state, Effects{Err: fmt.Errorf("step %s: %w", s.spec.ID, err)}
	}
	return s.state, s.effects
}

// catchUp handles changes that became due since the last step. It ends an expired pause, adopts a
// new store epoch, and skips overlaps that an earlier step left undecided. It returns false if the
// step's budget ran out first.
func (s *stepper) catchUp() bool {
	if s.spec == nil {
		return true
	}
	if s.state.Mode == ModePaused && s.state.Until != 0 && s.env.Now >= s.state.Until {
		s.resumeAt(s.state.Until - 1) // a fire time exactly at the end of the pause still runs
	}
	// A stored cursor can be on an excluded date. Any other cursor stays, even if an update of the time
	// zone database has moved its fire time.
	if s.state.Mode == ModeEnabled && s.state.Cursor != 0 && s.spec.Resolved.Excludes(s.state.Cursor.Time()) {
		s.resetCursor(s.state.Cursor)
	}
	// A marker has nothing to roll back, and must stay small.
	if s.env.Epoch != "" && s.state.Epoch != s.env.Epoch && !s.state.isMarker() {
		if s.state.Epoch != "" && !s.skipRolledBack() {
			return false
		}
		s.state.Epoch = s.env.Epoch
		s.effects.Changed = true
	}
	if s.state.OverlapUntil != 0 {
		if !s.skipTo(s.state.OverlapUntil, jobtype.SkippedOverlap, "") {
			return false
		}
		s.state.OverlapUntil = 0
	}
	return true
}

// skipRolledBack skips the fire times that may have run before the store was rolled back, and
// reports whether it decided all of them. Later fire times must still run, so it takes the earliest
// known time by which the lost data was out of use. That can be the time in the epoch's ID, the time
// at which the store refused this pod, or the time at which this pod joined the new epoch.
func (s *stepper) skipRolledBack() bool {
	until := min(s.env.Now, cmp.Or(s.env.Since, s.env.Now))
	if used, ok := epochid.LostUntil(s.state.Epoch, s.env.Epoch); ok {
		until = min(until, clock.FromTime(used)+lostClaimMargin)
	}
	if refused := s.env.Refused; refused.Epoch == s.state.Epoch {
		until = min(until, refused.At+lostClaimMargin)
	}
	return s.skipPassed(until, "adopted after the store was rolled back")
}

// lostClaimMargin is how far a lost claim can lie beyond the last known use of the lost data. A pod
// that failed with the server may have written until the next heartbeat of the others was due.
const lostClaimMargin = clock.Second + MaxLead

// needsSessions reports whether an expired claim belongs to a session that is missing from the
// pod's view. The caller must then read the sessions before anything is decided.
func (s *stepper) needsSessions() bool {
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		owner := r.Owner()
		expiredElsewhere := owner != "" && owner != s.env.Self && r.Due <= s.env.Now
		if expiredElsewhere && s.env.Alive(owner) == Unknown && !simswitch.BreakAbsentDead {
			return true
		}
	}
	return false
}

// concernsOwnRun reports whether a pod has created event for one of its own runs. Such an event
// never waits for the liveness of a session. That wait can last a whole TTL, during which the run's
// claim would expire and another pod would repeat the run.
func concernsOwnRun(event Event) bool {
	return event.Claim != ""
}

// applyEvent applies one event. It returns false if the step's budget ran out and the event must be
// applied again.
func (s *stepper) applyEvent(event *Event) bool {
	switch event.Type {
	case EventFinished:
		s.finish(event)
	case EventClaimRenewed:
		s.renewClaim(event.Claim)
	case EventReleased:
		if i := s.state.claimIndex(event.Claim); i >= 0 {
			s.recover(i, "its pod stopped", &event.RunResult)
		}
	case EventReturned:
		s.returnRun(event.Claim)
	case EventFence:
		s.effects.Changed = true
	case EventWake: // every step applies the rules that depend on the time
	case EventDeliveryAck:
		s.acknowledge(event.Ack)
	case EventSkipPassed:
		return s.skipPassed(event.Until, event.Reason)
	case EventCheckpoint:
		s.saveCheckpoint(event)
	case EventPut, EventPause, EventResume, EventDelete, EventRunNow, EventBackfill, EventEndBackfills,
		EventCancel, EventRemovedFromSource, EventSkip, EventUnskip, EventDelivery, EventRetryNow:
		return s.applyOnce(event)
	}
	return true
}

// applyOnce applies an administrative request, unless the state shows that it was already applied.
func (s *stepper) applyOnce(event *Event) bool {
	if slices.Contains(s.state.RequestIDs, event.RequestID) {
		return true // a retry of a request that was already applied
	}
	cancelsRun := s.spec != nil && event.Type == EventCancel // a deleted job can have live runs
	if !s.exists() && event.Type != EventPut && !cancelsRun {
		s.effects.Err = errs.ErrNotFound
		return true
	}
	if event.Type == EventDelete && event.Source.Name != "" && !jobsource.Matches(s.spec.Source, event.Source.Name) {
		s.effects.Err = errs.ErrNotFound // the job does not belong to that job file
		return true
	}
	s.effects.Err = cmp.Or(s.effects.Err, s.checkTaskRequest(event))
	if s.effects.Err != nil {
		return true
	}

	if !s.applyAndAudit(event) {
		return false
	}
	if !s.effects.Changed || s.effects.Err != nil {
		return true
	}

	s.effects.Announce = true
	if event.RequestID != "" {
		requests := s.state.RequestIDs
		if len(requests) >= MaxRequestIDs {
			requests = requests[len(requests)-MaxRequestIDs+1:]
		}
		s.state.RequestIDs = append(slices.Clip(slices.Clone(requests)), event.RequestID)
	}
	return true
}

// applyAndAudit applies an administrative request. If the request changes the state, it also adds
// an audit entry.
func (s *stepper) applyAndAudit(event *Event) bool {
	action := s.auditAction(event)
	before, spec, mode := s.effects.Changed, s.spec, s.state.Mode
	s.effects.Changed = false
	done := s.applyRequest(event)
	if done && s.effects.Changed && s.effects.Err == nil && (mode != s.state.Mode || !differsOnlyInOrigin(spec, s.spec)) {
		s.audit(event, action)
	}
	s.effects.Changed = s.effects.Changed || before
	return done
}

func (s *stepper) applyRequest(event *Event) bool {
	switch event.Type {
	case EventPut:
		return s.putAndPlace(event)
	case EventPause:
		return s.pause(event)
	case EventResume:
		s.resumeAt(s.env.Now)
	case EventDelete:
		if event.Task {
			s.cancelClaimed("cancelled")
		}
		return s.remove()
	case EventRunNow:
		s.runNow(event.Params)
	case EventRetryNow:
		s.retryNow()
	case EventBackfill:
		s.backfill(event.From, event.To)
	case EventEndBackfills:
		s.endBackfills()
	case EventCancel:
		s.cancel(event.Fire, event.Reason)
	case EventRemovedFromSource:
		s.markRemovedFromSource(event.Source.Name)
	case EventSkip:
		return s.skip(event)
	case EventUnskip:
		s.unskip()
	case EventDelivery:
		s.accept(event.Delivery)
		s.endJoinDelivery(event.Delivery)
	case EventFinished, EventClaimRenewed, EventReleased, EventReturned, EventDeliveryAck, EventFence,
		EventWake, EventCheckpoint, EventSkipPassed:
		// not requests; applyEvent handles them
	}
	return true
}
