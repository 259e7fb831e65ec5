package core

import (
	"cmp"
	"fmt"
	"slices"
)

// A stepper holds the working data of one state transition.
type stepper struct {
	env      stepEnv
	spec     *spec
	st       state
	ef       effects
	budget   int      // how many more fire times may be decided individually
	free     int      // how many more triggers may be claimed
	podCache []string // cached result of env.Pods
	timed    bool     // the record has a future due time, apart from a recheck of its group
	behind   bool     // a run ended in this step, and its overlaps must wait behind older backlog
}

// step is the state transition function of a job. It applies events and the passage of time to st,
// and returns the new state and the effects that the caller must carry out. It is a pure function.
// sp is nil if the job does not exist.
//
// DESIGN-step.md explains the order of the decisions.
func step(sp *spec, st state, events []event, e stepEnv) (state, effects) {
	s := &stepper{env: e, spec: sp, st: st, budget: maxDecided, free: e.Free}
	s.st.Runs = slices.Clone(st.Runs)
	s.st.Holder = "" // the pod sets Holder after the step
	if s.needsSessions() && !slices.ContainsFunc(events, concernsOwnRun) {
		return st, effects{NeedsSessions: true}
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
	if err := s.st.check(); err != nil && s.spec != nil {
		return st, effects{Err: fmt.Errorf("step %s: %w", s.spec.ID, err)}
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
	if s.st.Mode == modePaused && s.st.Until != 0 && s.env.Now >= s.st.Until {
		s.resumeAt(s.st.Until - 1) // a fire time exactly at the end of the pause still runs
	}
	if s.st.Mode == modeEnabled && s.st.Cursor != 0 && s.onExcludedDate() { // version 0.1.0 ignores excluded dates when it sets the cursor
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
		if o := r.owner(); o != "" && o != s.env.Self && r.Due <= s.env.Now && s.env.Alive(o) == unknown && !breakAbsentDead {
			return true
		}
	}
	return false
}

// concernsOwnRun reports whether a pod has created e for one of its own runs. Such an event never
// waits for the liveness of a session. That wait can last a whole TTL, during which the run's claim
// would expire and another pod would repeat the run.
func concernsOwnRun(e event) bool {
	return e.claim != ""
}

// applyEvent applies one event. It returns false if the step's budget ran out and the event must be
// applied again.
func (s *stepper) applyEvent(e *event) bool {
	switch e.typ {
	case evFinished:
		s.finish(e)
	case evClaimRenewed:
		s.renewClaim(e.claim)
	case evReleased:
		if i := s.claimIndex(e.claim); i >= 0 {
			s.recover(i, "its pod stopped", &e.runResult)
		}
	case evReturned:
		s.returnRun(e.claim)
	case evFence:
		s.ef.Changed = true
	case evWake:
		s.ef.Changed = s.ef.Changed || len(s.st.Rollouts) > 0 && s.claimedRuns() == 0
	case evDeliveryAck:
		s.acknowledge(e.ack)
	case evSkipPassed:
		return s.skipPassed(e.until, e.reason)
	case evCheckpoint:
		s.saveCheckpoint(e)
	case evPut, evPause, evResume, evDelete, evRunNow, evBackfill, evEndBackfills, evCancel, evRemovedFromSource, evSkip, evUnskip, evDelivery:
		return s.applyOnce(e)
	}
	return true
}

// applyOnce applies an administrative request, unless the state shows that it was already applied.
func (s *stepper) applyOnce(e *event) bool {
	if slices.Contains(s.st.RequestIDs, e.requestID) {
		return true // a retry of a request that was already applied
	}
	if !s.exists() && e.typ != evPut && (s.spec == nil || e.typ != evCancel) { // a deleted job can have live runs
		s.ef.Err = ErrNotFound
		return true
	}
	if e.typ == evDelete && e.source.name != "" && s.spec.Source != e.source.name {
		s.ef.Err = ErrNotFound // the job does not belong to that job file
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
	if e.requestID != "" {
		requests := s.st.RequestIDs
		if len(requests) >= maxRequestIDs {
			requests = requests[len(requests)-maxRequestIDs+1:]
		}
		s.st.RequestIDs = append(slices.Clip(slices.Clone(requests)), e.requestID)
	}
	return true
}

// applyAndAudit applies an administrative request. If the request changes the state, it also adds
// an audit entry.
func (s *stepper) applyAndAudit(e *event) bool {
	action, before := s.auditAction(e), s.ef.Changed
	s.ef.Changed = false
	done := s.applyRequest(e)
	if done && s.ef.Changed && s.ef.Err == nil {
		s.audit(e, action)
	}
	s.ef.Changed = s.ef.Changed || before
	return done
}

func (s *stepper) applyRequest(e *event) bool {
	switch e.typ {
	case evPut:
		return s.put(e)
	case evPause:
		return s.pause(e)
	case evResume:
		s.resumeAt(s.env.Now)
	case evDelete:
		if e.task {
			s.cancelClaimed("cancelled")
		}
		return s.remove()
	case evRunNow:
		s.runNow()
	case evBackfill:
		s.backfill(e.from, e.to)
	case evEndBackfills:
		s.endBackfills()
	case evCancel:
		s.cancel(e.fire, e.reason)
	case evRemovedFromSource:
		s.markRemovedFromSource(e.source.name)
	case evSkip:
		return s.skip(e)
	case evUnskip:
		s.unskip()
	case evDelivery:
		s.accept(e.delivery)
	case evFinished, evClaimRenewed, evReleased, evReturned, evDeliveryAck, evFence, evWake, evCheckpoint, evSkipPassed:
	}
	return true
}

// nextDue returns the time at which the record needs its next step, or 0 if it needs none. It also
// sets effects.Remove if the record can be deleted. done reports whether this step finished all of
// its work.
func (s *stepper) nextDue(done bool) micros { //nolint:revive // done is input data, not a mode switch
	if s.spec == nil {
		return 0
	}
	if !done || s.st.OverlapUntil != 0 {
		return s.env.Now
	}
	due := micros(0)
	soonest := func(t micros) {
		s.timed = s.timed || t > s.env.Now
		if t != 0 && t <= s.env.Now && s.env.GroupWait != 0 {
			t = s.env.Now + s.env.GroupWait
		}
		if t != 0 && (due == 0 || t < due) {
			due = t
		}
	}
	starts := !s.st.outboxFull(s.spec) // otherwise the next acknowledgement wakes the job
	if starts {
		soonest(s.cursorDue())
	}
	for i := range s.st.Runs {
		r := &s.st.Runs[i]
		switch {
		case r.Claim != "" && r.Due <= s.env.Now:
			soonest(s.env.Now + ownerRecheckInterval)
		case r.Claim != "" || starts && !s.waitsForOthers(r):
			soonest(r.Due)
		}
	}
	if _, pods := s.waitingPods(); starts && (len(s.st.Backfills) > 0 && s.hasRoom() || pods && s.rolloutHasRoom()) {
		soonest(s.env.Now)
	}
	if s.st.Mode == modePaused {
		soonest(s.st.Until)
	}
	if s.st.hasOutbox() {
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
	case s.st.Transit.waits():
		s.ef.Queue, s.ef.Due = incomingQueue, s.env.Now
	case s.spec == nil || s.ef.Due == 0:
	case s.st.endedInFailure() && s.spec.IsTask():
		s.ef.Queue = failedQueue
	case s.env.Park && s.onlyWaitsForSlot():
		s.ef.Queue, s.ef.Due = waitingQueue, lineOf(s.spec).position(s.spec.runDueAt(&s.st.Runs[0]))
	}
}

// ownerRecheckInterval is how often an expired claim is checked while its owner is not known to be
// dead.
const ownerRecheckInterval = 250 * millisecond

// cursorDue returns the time at which the next scheduled fire time must be decided. It returns 0 if
// there is no such fire time, or if the decision must wait for a run to end.
func (s *stepper) cursorDue() micros {
	if s.st.Mode != modeEnabled || s.st.Cursor == 0 {
		return 0
	}
	replaceable := func(r run) bool { return r.Cancel == "" && (!r.fresh() || !r.manual()) }
	if s.atCapacity() && (s.spec.Overlap != OverlapReplace || !slices.ContainsFunc(s.st.Runs, replaceable)) {
		return 0
	}
	f := s.st.Cursor
	if s.activeRuns() > 0 && s.spec.EveryPod == "" && s.spec.Overlap != OverlapAllow && (!breakEager || s.spec.Overlap != OverlapSkip) {
		if s.spec.Overlap != OverlapReplace {
			return 0
		}
		if f = s.overlapping(); f == 0 {
			return 0
		}
	}
	return s.spec.dueAt(f)
}
