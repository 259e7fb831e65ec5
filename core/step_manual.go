package core

import (
	"fmt"
	"slices"
)

func (s *stepper) runNow() {
	if s.st.queueFull() {
		s.ef.Err = &FieldError{Field: "job", Problem: fmt.Sprintf("the job already has %d pending runs", len(s.st.Runs)+len(s.st.Rollouts)), Remedy: "wait for some of them to finish, or cancel them"}
		return
	}
	f := s.manualFire()
	s.st.Runs = append(s.st.Runs, run{Fire: f, Nominal: s.env.Now - s.env.Now%millisecond, Attempt: 1, Cause: CauseManual, Due: s.env.Now})
	s.st.Counts.Fires++
	s.ef.Fire, s.ef.Changed = f, true
}

func (s *stepper) backfill(from, to micros) {
	if len(s.st.Backfills) >= maxBackfills {
		s.ef.Err = &FieldError{Field: "job", Problem: fmt.Sprintf("the job already has %d backfills in progress", maxBackfills), Remedy: "wait for one of them to finish"}
		return
	}
	if first := s.spec.firstFrom(from); first != 0 && first < to {
		s.st.Backfills = append(slices.Clone(s.st.Backfills), backfillRange{Next: first, To: to})
		s.ef.Changed = true
	}
}

// pinBackfills copies the current schedule and its end date into each backfill in progress. It is
// called before an edit, so that the edit does not change which fire times the backfills run.
func (s *stepper) pinBackfills() {
	s.st.Backfills = slices.Clone(s.st.Backfills)
	for i := range s.st.Backfills {
		if f := &s.st.Backfills[i]; f.Schedule == "" {
			f.Schedule = s.spec.sched.withoutExclusions().String()
			if end := microsOf(s.spec.NotAfter); end != 0 {
				f.To = min(f.To, end+1)
			}
		}
	}
}

// spec returns the definition that generates the backfill's fire times. The job's current excluded
// dates apply, even if the backfill has its own schedule.
func (f *backfillRange) spec(current *spec) *spec {
	if f.Schedule == "" {
		return current
	}
	schedule, err := ParseSchedule(f.Schedule)
	if err != nil {
		return current
	}
	return newSpec(Job{ID: current.ID, Schedule: schedule.excluding(current.sched.excluded)}, 0)
}

// endBackfills stops all backfills in progress. Runs that they have already created are not
// affected.
func (s *stepper) endBackfills() {
	if len(s.st.Backfills) > 0 {
		s.st.Backfills, s.ef.Changed = nil, true
	}
}

// claimBackfill creates and claims runs for the oldest backfill. It starts one run at a time,
// unless the overlap policy is "allow".
func (s *stepper) claimBackfill() {
	for len(s.st.Backfills) > 0 && s.free > 0 && s.env.CanRun && !s.held() && s.budget > 0 && s.hasRoom() {
		s.budget--
		g := s.st.Backfills[0]
		s.st.Runs = append(s.st.Runs, run{Fire: s.manualFire(), Nominal: g.Next, Attempt: 1, Cause: CauseBackfill, Due: s.env.Now})
		s.st.Counts.Fires++
		if s.spec.Overlap != OverlapAllow {
			s.st.BusySince = max(s.st.BusySince, s.env.Now)
		}
		s.claim(len(s.st.Runs) - 1)
		s.st.Backfills = slices.Clone(s.st.Backfills)
		if g.Next = g.spec(s.spec).next(g.Next); g.Next == 0 || g.Next >= g.To {
			s.st.Backfills = s.st.Backfills[1:]
			continue
		}
		s.st.Backfills[0] = g
	}
}

// cancel cancels the run with the given fire time. A waiting run ends immediately. A claimed run is
// marked, so that its pod cancels the handler.
func (s *stepper) cancel(fire micros, reason string) {
	for i := range s.st.Runs {
		r := &s.st.Runs[i]
		if r.Fire != fire {
			continue
		}
		s.ef.Changed = true
		if r.Claim != "" {
			r.Cancel = reason
			s.ef.Announce = true
			return
		}
		queuedManual := r.fresh() && r.manual() // a queued manual trigger causes no overlaps
		s.end(i, endedRun{Kind: Cancelled, End: s.env.Now, Reason: reason})
		if !queuedManual {
			s.runEnded(s.env.Now)
		}
		return
	}
	if s.cancelWaiting(reason, func(r *run) bool { return r.Fire == fire }) {
		return
	}
	s.ef.Err = fmt.Errorf("no pending run has fire time %s: %w", fire.time().Format(timeLayout), ErrNotFound)
}

// cancelClaimed marks all claimed runs, so that their pods cancel the handlers.
func (s *stepper) cancelClaimed(reason string) {
	for i := range s.st.Runs {
		if r := &s.st.Runs[i]; r.Claim != "" && r.Cancel == "" {
			r.Cancel = reason
		}
	}
}
