package step

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

func (s *stepper) runNow(given jobtype.ParamValues) {
	params, err := s.spec.Bind(given)
	if err != nil {
		s.effects.Err = err
		return
	}
	if !s.state.hasRoomFor(params) {
		s.effects.Err = &storetype.FieldError{
			Field:   "job",
			Problem: fmt.Sprintf("the job already has %d pending runs", len(s.state.Runs)+len(s.state.Rollouts)),
			Remedy:  "wait for some of them to finish, or cancel them",
		}
		return
	}
	f := s.manualFire()
	run := Run{
		Fire:    f,
		Nominal: s.env.Now - s.env.Now%clock.Millisecond,
		Attempt: 1,
		Cause:   jobtype.CauseManual,
		Due:     s.env.Now,
		Params:  params,
	}
	s.addRun(run)
	if !run.customized(s.spec) {
		s.state.Join = s.state.Join.backfilled()
	}
	s.effects.Params = params
	s.effects.Fire = f
	s.effects.Changed = true
	if s.spec.Ordered {
		s.useTicket(f, placeImmediate)
	}
}

func (s *stepper) backfill(from, to clock.Micros) {
	if s.spec.AfterCompletion() {
		s.effects.Err = &storetype.FieldError{
			Field:   "job",
			Problem: `an "after completion" schedule has no fixed fire times to backfill`,
			Remedy:  "run the job manually instead",
		}
		return
	}
	if len(s.state.Backfills) >= maxBackfills {
		s.effects.Err = &storetype.FieldError{
			Field:   "job",
			Problem: fmt.Sprintf("the job already has %d backfills in progress", maxBackfills),
			Remedy:  "wait for one of them to finish",
		}
		return
	}
	if first := s.spec.FirstFrom(from); first != 0 && first < to {
		s.state.Backfills = append(slices.Clone(s.state.Backfills), BackfillRange{From: first, Next: first, To: to})
		s.effects.Changed = true
	}
}

// pinBackfills copies the current schedule and its end date into each backfill in progress. It is
// called before an edit, so that the edit does not change which fire times the backfills run.
func (s *stepper) pinBackfills() {
	s.state.Backfills = slices.Clone(s.state.Backfills)
	for i := range s.state.Backfills {
		if f := &s.state.Backfills[i]; f.Schedule == "" {
			f.Schedule = s.spec.Resolved.WithoutExclusions().String()
			if end := clock.FromTime(s.spec.NotAfter); end != 0 {
				f.To = min(f.To, end+1)
			}
		}
	}
}

// Spec returns the definition that generates the backfill's fire times. The job's current excluded
// dates apply, even if the backfill has its own schedule.
func (f *BackfillRange) Spec(current *jobdef.Spec) *jobdef.Spec {
	if f.Schedule == "" {
		return current
	}
	pinned, err := schedule.Parse(f.Schedule)
	if err != nil {
		return current
	}
	return jobdef.NewSpec(jobdef.Job{ID: current.ID, Schedule: jobtype.Schedule(pinned.Excluding(current.Resolved.Exclusions()))}, 0)
}

// endBackfills stops all backfills in progress. Runs that they have already created are not
// affected.
func (s *stepper) endBackfills() {
	if len(s.state.Backfills) > 0 {
		s.state.Backfills = nil
		s.effects.Changed = true
	}
}

// claimBackfill creates and claims runs for the oldest ready backfill. It starts one run at a
// time, unless the overlap policy is "allow".
func (s *stepper) claimBackfill() {
	for s.state.ReadyBackfill() >= 0 && s.canStartBackfillRun() {
		if s.spec.Overlap != jobtype.OverlapAllow {
			s.state.BusySince = max(s.state.BusySince, s.env.Now)
		}
		s.claim(s.addBackfillRun())
	}
	if s.state.ReadyBackfill() >= 0 && s.overtakesBackfill() && !s.state.QueueFull() {
		s.addBackfillRun() // it waits like a manual trigger, so later triggers cannot overtake it
	}
}

// overtakesBackfill reports whether this step starts a run while no backfilled run is live.
func (s *stepper) overtakesBackfill() bool {
	backfilled := func(r Run) bool { return r.Cause == jobtype.CauseBackfill }
	return len(s.effects.Start) > 0 && !slices.ContainsFunc(s.state.Runs, backfilled)
}

// addBackfillRun queues the next run of the oldest ready backfill, and returns the run's index.
func (s *stepper) addBackfillRun() int {
	s.budget--
	i := s.state.ReadyBackfill()
	s.state.Backfills = slices.Clone(s.state.Backfills)
	backfill := &s.state.Backfills[i]
	run := Run{Fire: s.manualFire(), Nominal: backfill.Next, Attempt: 1, Cause: jobtype.CauseBackfill, Due: s.env.Now}
	backfill.Next = backfill.Spec(s.spec).Next(backfill.Next)
	if backfill.Next == 0 || backfill.Next >= backfill.To {
		s.state.Backfills = slices.Delete(s.state.Backfills, i, i+1)
	}
	return s.addRun(run)
}

func (s *stepper) canStartBackfillRun() bool {
	canClaim := s.free > 0 && s.env.CanRun && !s.held()
	return canClaim && s.budget > 0 && s.hasRoom()
}

// cancel cancels the run with the given fire time. A waiting run ends immediately. A claimed run is
// marked, so that its pod cancels the handler. A failed run that is reported apart is dismissed.
func (s *stepper) cancel(fire clock.Micros, reason string) {
	if fire == s.state.Cursor && s.state.QueuedInGroup(s.spec, s.env.Now) {
		s.add(jobtype.CauseSchedule)
	}
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		if r.Fire != fire {
			continue
		}
		s.effects.Changed = true
		if r.Claim != "" {
			r.Cancel = reason
			s.effects.Announce = true
			return
		}
		queuedManual := r.queuedManual() // a queued manual trigger causes no overlaps
		s.end(i, EndedRun{Kind: jobtype.Cancelled, End: s.env.Now, Reason: reason})
		if !queuedManual {
			s.runEnded(s.env.Now)
		}
		return
	}
	if s.cancelWaiting(reason, func(r *Run) bool { return r.Fire == fire }) || s.dismissIrregularFailure(fire) {
		return
	}
	s.effects.Err = fmt.Errorf("no pending run has fire time %s: %w", fire.Time().Format(clock.TimeLayout), errs.ErrNotFound)
}

// cancelClaimed marks all claimed runs, so that their pods cancel the handlers.
func (s *stepper) cancelClaimed(reason string) {
	for i := range s.state.Runs {
		if r := &s.state.Runs[i]; r.Claim != "" && r.Cancel == "" {
			r.Cancel = reason
		}
	}
}
