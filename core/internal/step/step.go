package step

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/rules"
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
}

// Apply is the state transition function of a job. It applies events and the passage of time to state,
// and returns the new state and the effects that the caller must carry out. It is a pure function.
// spec is nil if the job does not exist.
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
		s.applySkips()
		s.claimAll()
		s.applySkips()
	}
	s.unpauseFinishedTask()
	s.reannounceUnaccepted()
	s.sendOutbox()
	s.endTransit()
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
	if s.state.Mode == ModeEnabled && s.state.Cursor != 0 && s.onExcludedDate() { // version 0.1.0 ignores excluded dates when it sets the cursor
		s.resetCursor(s.state.Cursor)
	}
	if s.env.Epoch != "" && s.state.Epoch != s.env.Epoch {
		if s.state.Epoch != "" && !s.skipRolledBack() {
			return false
		}
		s.state.Epoch = s.env.Epoch
		s.effects.Changed = true
	}
	if s.state.OverlapUntil != 0 {
		if !s.skipTo(s.state.OverlapUntil, SkippedOverlap, "") {
			return false
		}
		s.state.OverlapUntil = 0
	}
	return true
}

// skipRolledBack skips the fire times that may have run before the store was rolled back, and
// reports whether it decided all of them. It skips only up to the time at which this pod joined the
// new epoch. A job may first be read long after that time, and its later fire times must still run.
func (s *stepper) skipRolledBack() bool {
	return s.skipPassed(min(s.env.Now, cmp.Or(s.env.Since, s.env.Now)), "adopted after the store was rolled back")
}

// needsSessions reports whether an expired claim belongs to a session that is missing from the
// pod's view. The caller must then read the sessions before anything is decided.
func (s *stepper) needsSessions() bool {
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		if o := r.Owner(); o != "" && o != s.env.Self && r.Due <= s.env.Now && s.env.Alive(o) == Unknown && !rules.BreakAbsentDead {
			return true
		}
	}
	return false
}

// concernsOwnRun reports whether a pod has created event for one of its own runs. Such an event never
// waits for the liveness of a session. That wait can last a whole TTL, during which the run's claim
// would expire and another pod would repeat the run.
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
		if i := s.claimIndex(event.Claim); i >= 0 {
			s.recover(i, "its pod stopped", &event.RunResult)
		}
	case EventReturned:
		s.returnRun(event.Claim)
	case EventFence:
		s.effects.Changed = true
	case EventWake:
		s.effects.Changed = s.effects.Changed || len(s.state.Rollouts) > 0 && s.claimedRuns() == 0
	case EventDeliveryAck:
		s.acknowledge(event.Ack)
	case EventSkipPassed:
		return s.skipPassed(event.Until, event.Reason)
	case EventCheckpoint:
		s.saveCheckpoint(event)
	case EventPut, EventPause, EventResume, EventDelete, EventRunNow, EventBackfill, EventEndBackfills, EventCancel, EventRemovedFromSource, EventSkip, EventUnskip, EventDelivery:
		return s.applyOnce(event)
	}
	return true
}

// applyOnce applies an administrative request, unless the state shows that it was already applied.
func (s *stepper) applyOnce(event *Event) bool {
	if slices.Contains(s.state.RequestIDs, event.RequestID) {
		return true // a retry of a request that was already applied
	}
	if !s.exists() && event.Type != EventPut && (s.spec == nil || event.Type != EventCancel) { // a deleted job can have live runs
		s.effects.Err = errs.ErrNotFound
		return true
	}
	if event.Type == EventDelete && event.Source.Name != "" && s.spec.Source != event.Source.Name {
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
	action, before := s.auditAction(event), s.effects.Changed
	s.effects.Changed = false
	done := s.applyRequest(event)
	if done && s.effects.Changed && s.effects.Err == nil {
		s.audit(event, action)
	}
	s.effects.Changed = s.effects.Changed || before
	return done
}

func (s *stepper) applyRequest(event *Event) bool {
	switch event.Type {
	case EventPut:
		return s.put(event)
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
		s.runNow()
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
	case EventFinished, EventClaimRenewed, EventReleased, EventReturned, EventDeliveryAck, EventFence, EventWake, EventCheckpoint, EventSkipPassed:
	}
	return true
}

// nextDue returns the time at which the record needs its next step, or 0 if it needs none. It also
// sets effects.Remove if the record can be deleted. done reports whether this step finished all of
// its work.
func (s *stepper) nextDue(done bool) clock.Micros { //nolint:revive // done is input data, not a mode switch
	if s.spec == nil {
		return 0
	}
	if !done || s.state.OverlapUntil != 0 {
		return s.env.Now
	}
	due := clock.Micros(0)
	soonest := func(t clock.Micros) {
		s.timed = s.timed || t > s.env.Now
		if t != 0 && t <= s.env.Now && s.env.GroupWait != 0 {
			t = s.env.Now + s.env.GroupWait
		}
		if t != 0 && (due == 0 || t < due) {
			due = t
		}
	}
	starts := !s.state.OutboxFull(s.spec) // otherwise the next acknowledgement wakes the job
	if starts {
		soonest(s.cursorDue())
	}
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		switch {
		case r.Claim != "" && r.Due <= s.env.Now:
			soonest(s.env.Now + OwnerRecheckInterval)
		case r.Claim != "" || starts && !s.waitsForOthers(r):
			soonest(r.Due)
		}
	}
	if _, pods := s.waitingPods(); starts && (len(s.state.Backfills) > 0 && s.hasRoom() || pods && s.rolloutHasRoom()) {
		soonest(s.env.Now)
	}
	if s.state.Mode == ModePaused {
		soonest(s.state.Until)
	}
	if s.state.HasOutbox() {
		soonest(s.state.Chain.RedeliverAt)
	}
	if t := s.removalTime(); t != 0 {
		if t <= s.env.Now && s.keptForMove() {
			t = s.env.Now + transitRecheck
		}
		s.effects.Remove = s.env.Now >= t
		soonest(t)
	}
	return s.broadcastDue(due)
}

// chooseQueue moves the record to an internal queue of the due index if it belongs there.
func (s *stepper) chooseQueue() {
	switch {
	case s.state.Transit.Waits():
		s.effects.Queue = keyspace.IncomingQueue
		s.effects.Due = s.env.Now
	case s.spec == nil || s.effects.Due == 0:
	case s.state.EndedInFailure() && s.spec.IsTask():
		s.effects.Queue = keyspace.FailedQueue
	case s.env.Park && s.onlyWaitsForSlot():
		s.effects.Queue = keyspace.WaitingQueue
		s.effects.Due = LineOf(s.spec).Position(s.state.Runs[0].DueAt(s.spec))
	}
}

// OwnerRecheckInterval is how often an expired claim is checked while its owner is not known to be
// dead.
const OwnerRecheckInterval = 250 * clock.Millisecond

// cursorDue returns the time at which the next scheduled fire time must be decided. It returns 0 if
// there is no such fire time, or if the decision must wait for a run to end.
func (s *stepper) cursorDue() clock.Micros {
	if s.state.Mode != ModeEnabled || s.state.Cursor == 0 {
		return 0
	}
	replaceable := func(r Run) bool { return r.Cancel == "" && (!r.Fresh() || !r.Manual()) }
	if s.atCapacity() && (s.spec.Overlap != jobdef.OverlapReplace || !slices.ContainsFunc(s.state.Runs, replaceable)) {
		return 0
	}
	f := s.state.Cursor
	if s.activeRuns() > 0 && s.spec.EveryPod == "" && s.spec.Overlap != jobdef.OverlapAllow && (!rules.BreakEager || s.spec.Overlap != jobdef.OverlapSkip) {
		if s.spec.Overlap != jobdef.OverlapReplace {
			return 0
		}
		f = s.overlapping()
		if f == 0 {
			return 0
		}
	}
	return s.spec.DueAt(f)
}
