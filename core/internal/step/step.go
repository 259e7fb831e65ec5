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
	st       State
	ef       Effects
	budget   int      // how many more fire times may be decided individually
	free     int      // how many more triggers may be claimed
	podCache []string // cached result of env.Pods
	timed    bool     // the record has a future due time, apart from a recheck of its group
	behind   bool     // a run ended in this step, and its overlaps must wait behind older backlog
}

// Apply is the state transition function of a job. It applies events and the passage of time to st,
// and returns the new state and the effects that the caller must carry out. It is a pure function.
// sp is nil if the job does not exist.
//
// DESIGN.md explains the order of the decisions.
func Apply(sp *jobdef.Spec, st State, events []Event, e Env) (State, Effects) {
	s := &stepper{env: e, spec: sp, st: st, budget: maxDecided, free: e.Free}
	s.st.Runs = slices.Clone(st.Runs)
	s.st.Holder = "" // the pod sets Holder after the step
	if s.needsSessions() && !slices.ContainsFunc(events, concernsOwnRun) {
		return st, Effects{NeedsSessions: true}
	}
	done := s.catchUp()
	if !done {
		s.ef.Remaining = events
	}
	for i := 0; i < len(events) && done; i++ {
		if done = s.applyEvent(&events[i]); !done {
			s.ef.Remaining = events[i:]
		}
	}
	if s.ef.Err != nil {
		return st, s.ef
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
	s.st.fit()
	s.ef.Due = s.nextDue(done)
	s.chooseQueue()
	if err := s.st.Check(); err != nil && s.spec != nil {
		return st, Effects{Err: fmt.Errorf("step %s: %w", s.spec.ID, err)}
	}
	return s.st, s.ef
}

// catchUp handles changes that became due since the last step. It ends an expired pause, adopts a
// new store epoch, and skips overlaps that an earlier step left undecided. It returns false if the
// step's budget ran out first.
func (s *stepper) catchUp() bool {
	if s.spec == nil {
		return true
	}
	if s.st.Mode == ModePaused && s.st.Until != 0 && s.env.Now >= s.st.Until {
		s.resumeAt(s.st.Until - 1) // a fire time exactly at the end of the pause still runs
	}
	if s.st.Mode == ModeEnabled && s.st.Cursor != 0 && s.onExcludedDate() { // version 0.1.0 ignores excluded dates when it sets the cursor
		s.resetCursor(s.st.Cursor)
	}
	if s.env.Epoch != "" && s.st.Epoch != s.env.Epoch {
		if s.st.Epoch != "" && !s.skipRolledBack() {
			return false
		}
		s.st.Epoch = s.env.Epoch
		s.ef.Changed = true
	}
	if s.st.OverlapUntil != 0 {
		if !s.skipTo(s.st.OverlapUntil, SkippedOverlap, "") {
			return false
		}
		s.st.OverlapUntil = 0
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
	for i := range s.st.Runs {
		r := &s.st.Runs[i]
		if o := r.Owner(); o != "" && o != s.env.Self && r.Due <= s.env.Now && s.env.Alive(o) == Unknown && !rules.BreakAbsentDead {
			return true
		}
	}
	return false
}

// concernsOwnRun reports whether a pod has created e for one of its own runs. Such an event never
// waits for the liveness of a session. That wait can last a whole TTL, during which the run's claim
// would expire and another pod would repeat the run.
func concernsOwnRun(e Event) bool {
	return e.Claim != ""
}

// applyEvent applies one event. It returns false if the step's budget ran out and the event must be
// applied again.
func (s *stepper) applyEvent(e *Event) bool {
	switch e.Type {
	case EventFinished:
		s.finish(e)
	case EventClaimRenewed:
		s.renewClaim(e.Claim)
	case EventReleased:
		if i := s.claimIndex(e.Claim); i >= 0 {
			s.recover(i, "its pod stopped", &e.RunResult)
		}
	case EventReturned:
		s.returnRun(e.Claim)
	case EventFence:
		s.ef.Changed = true
	case EventWake:
		s.ef.Changed = s.ef.Changed || len(s.st.Rollouts) > 0 && s.claimedRuns() == 0
	case EventDeliveryAck:
		s.acknowledge(e.Ack)
	case EventSkipPassed:
		return s.skipPassed(e.Until, e.Reason)
	case EventCheckpoint:
		s.saveCheckpoint(e)
	case EventPut, EventPause, EventResume, EventDelete, EventRunNow, EventBackfill, EventEndBackfills, EventCancel, EventRemovedFromSource, EventSkip, EventUnskip, EventDelivery:
		return s.applyOnce(e)
	}
	return true
}

// applyOnce applies an administrative request, unless the state shows that it was already applied.
func (s *stepper) applyOnce(e *Event) bool {
	if slices.Contains(s.st.RequestIDs, e.RequestID) {
		return true // a retry of a request that was already applied
	}
	if !s.exists() && e.Type != EventPut && (s.spec == nil || e.Type != EventCancel) { // a deleted job can have live runs
		s.ef.Err = errs.ErrNotFound
		return true
	}
	if e.Type == EventDelete && e.Source.Name != "" && s.spec.Source != e.Source.Name {
		s.ef.Err = errs.ErrNotFound // the job does not belong to that job file
		return true
	}
	if s.ef.Err = cmp.Or(s.ef.Err, s.checkTaskRequest(e)); s.ef.Err != nil {
		return true
	}
	if !s.applyAndAudit(e) {
		return false
	}
	if !s.ef.Changed || s.ef.Err != nil {
		return true
	}
	s.ef.Announce = true
	if e.RequestID != "" {
		requests := s.st.RequestIDs
		if len(requests) >= MaxRequestIDs {
			requests = requests[len(requests)-MaxRequestIDs+1:]
		}
		s.st.RequestIDs = append(slices.Clip(slices.Clone(requests)), e.RequestID)
	}
	return true
}

// applyAndAudit applies an administrative request. If the request changes the state, it also adds
// an audit entry.
func (s *stepper) applyAndAudit(e *Event) bool {
	action, before := s.auditAction(e), s.ef.Changed
	s.ef.Changed = false
	done := s.applyRequest(e)
	if done && s.ef.Changed && s.ef.Err == nil {
		s.audit(e, action)
	}
	s.ef.Changed = s.ef.Changed || before
	return done
}

func (s *stepper) applyRequest(e *Event) bool {
	switch e.Type {
	case EventPut:
		return s.put(e)
	case EventPause:
		return s.pause(e)
	case EventResume:
		s.resumeAt(s.env.Now)
	case EventDelete:
		if e.Task {
			s.cancelClaimed("cancelled")
		}
		return s.remove()
	case EventRunNow:
		s.runNow()
	case EventBackfill:
		s.backfill(e.From, e.To)
	case EventEndBackfills:
		s.endBackfills()
	case EventCancel:
		s.cancel(e.Fire, e.Reason)
	case EventRemovedFromSource:
		s.markRemovedFromSource(e.Source.Name)
	case EventSkip:
		return s.skip(e)
	case EventUnskip:
		s.unskip()
	case EventDelivery:
		s.accept(e.Delivery)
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
	if !done || s.st.OverlapUntil != 0 {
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
	starts := !s.st.OutboxFull(s.spec) // otherwise the next acknowledgement wakes the job
	if starts {
		soonest(s.cursorDue())
	}
	for i := range s.st.Runs {
		r := &s.st.Runs[i]
		switch {
		case r.Claim != "" && r.Due <= s.env.Now:
			soonest(s.env.Now + OwnerRecheckInterval)
		case r.Claim != "" || starts && !s.waitsForOthers(r):
			soonest(r.Due)
		}
	}
	if _, pods := s.waitingPods(); starts && (len(s.st.Backfills) > 0 && s.hasRoom() || pods && s.rolloutHasRoom()) {
		soonest(s.env.Now)
	}
	if s.st.Mode == ModePaused {
		soonest(s.st.Until)
	}
	if s.st.HasOutbox() {
		soonest(s.st.Chain.RedeliverAt)
	}
	if t := s.removalTime(); t != 0 {
		if t <= s.env.Now && s.keptForMove() {
			t = s.env.Now + transitRecheck
		}
		s.ef.Remove = s.env.Now >= t
		soonest(t)
	}
	return s.broadcastDue(due)
}

// chooseQueue moves the record to an internal queue of the due index if it belongs there.
func (s *stepper) chooseQueue() {
	switch {
	case s.st.Transit.Waits():
		s.ef.Queue, s.ef.Due = keyspace.IncomingQueue, s.env.Now
	case s.spec == nil || s.ef.Due == 0:
	case s.st.EndedInFailure() && s.spec.IsTask():
		s.ef.Queue = keyspace.FailedQueue
	case s.env.Park && s.onlyWaitsForSlot():
		s.ef.Queue, s.ef.Due = keyspace.WaitingQueue, LineOf(s.spec).Position(s.st.Runs[0].DueAt(s.spec))
	}
}

// OwnerRecheckInterval is how often an expired claim is checked while its owner is not known to be
// dead.
const OwnerRecheckInterval = 250 * clock.Millisecond

// cursorDue returns the time at which the next scheduled fire time must be decided. It returns 0 if
// there is no such fire time, or if the decision must wait for a run to end.
func (s *stepper) cursorDue() clock.Micros {
	if s.st.Mode != ModeEnabled || s.st.Cursor == 0 {
		return 0
	}
	replaceable := func(r Run) bool { return r.Cancel == "" && (!r.Fresh() || !r.Manual()) }
	if s.atCapacity() && (s.spec.Overlap != jobdef.OverlapReplace || !slices.ContainsFunc(s.st.Runs, replaceable)) {
		return 0
	}
	f := s.st.Cursor
	if s.activeRuns() > 0 && s.spec.EveryPod == "" && s.spec.Overlap != jobdef.OverlapAllow && (!rules.BreakEager || s.spec.Overlap != jobdef.OverlapSkip) {
		if s.spec.Overlap != jobdef.OverlapReplace {
			return 0
		}
		if f = s.overlapping(); f == 0 {
			return 0
		}
	}
	return s.spec.DueAt(f)
}
