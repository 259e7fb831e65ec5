//go:build belfrysim

package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A completionWatch holds what the checks of an interval after completion know about a job (rule
// R44). Its maps use fire times in Unix microseconds as keys.
type completionWatch struct {
	handlers map[int64]*activeRun // latest handler of each live trigger
	earliest map[int64]time.Time  // earliest start of each trigger that the interval has created
	previous *activeRun           // handler of the run from which the interval counts
	since    time.Time            // when that run ended, at the earliest
	started  time.Time            // latest start of a handler
}

func newCompletionWatch() completionWatch {
	return completionWatch{handlers: map[int64]*activeRun{}, earliest: map[int64]time.Time{}}
}

// completionFires returns the fire times that the commit has turned into runs or outcomes, apart
// from the known ones. An interval after completion has no fire times that a plan could predict.
func (s *transition) completionFires(known []int64) []int64 {
	var fires []int64
	add := func(fire time.Time) {
		if !madeForPod(fire) && find(s.old.Runs, fire) == nil && !slices.Contains(known, fire.UnixMilli()) {
			fires = append(fires, fire.UnixMilli())
		}
	}
	for i := range s.new.Runs {
		add(s.new.Runs[i].Fire)
	}
	for i := range s.ends {
		add(s.ends[i].Fire)
	}
	return fires
}

// skippedAhead returns the recorded skips that had not passed when the client read the record.
func (s *transition) skippedAhead() []int64 {
	var fires []int64
	for i := range s.old.Recent {
		o := &s.old.Recent[i]
		if o.Kind == core.SkippedMisfire && o.Attempt == 0 && o.Fire.After(s.sent.Add(-s.c.w.slack())) {
			fires = append(fires, o.Fire.UnixMilli())
		}
	}
	return fires
}

// checkAfterCompletion checks that a job with an interval after completion gets a scheduled run
// only while it has no other run, and that it always has a run or a next fire time.
func (s *transition) checkAfterCompletion() {
	j := s.j
	s.trackRunEnds()
	if j.plan.Rest == 0 {
		return
	}
	for i := range s.new.Runs {
		r := &s.new.Runs[i]
		if madeForPod(r.Fire) || find(s.old.Runs, r.Fire) != nil {
			continue
		}
		j.completion.earliest[r.Fire.UnixMicro()] = j.completion.since.Add(j.plan.rest())
		for k := range s.old.Runs {
			if other := &s.old.Runs[k]; other.Claim != "" && find(s.new.Runs, other.Fire) != nil {
				s.fail("interval overlap", "%s becomes a run while the run of %s is active", stamp(r.Fire), stamp(other.Fire))
			}
		}
	}
	if len(s.new.Runs) == 0 && s.new.Cursor.IsZero() && j.mustContinue(&s.new) {
		s.fail("interval stopped", "the job has neither a run nor a next fire time")
	}
}

// trackRunEnds finds the handler from which the job's next interval counts.
func (s *transition) trackRunEnds() {
	watch := &s.j.completion
	adopted := s.plan.Rest == 0 && s.j.plan.Rest > 0
	if !s.known || s.rolledBack || s.old.Mode == "deleted" || adopted && !s.inHistory(watch.previous) {
		watch.previous = nil
		watch.since = time.Time{}
	}
	for i := range s.old.Runs {
		fire := s.old.Runs[i].Fire
		x := watch.handlers[fire.UnixMicro()]
		if x == nil || find(s.new.Runs, fire) != nil {
			continue
		}
		delete(watch.handlers, fire.UnixMicro())
		if end := s.earliestEnd(x); end.After(watch.since) && x.run.Token <= s.old.Token && s.new.Mode != "deleted" {
			watch.previous = x
			watch.since = end
		}
	}
}

// earliestEnd returns when the run of x, which the commit has ended, can have ended at the earliest.
// The engine does not wait for a handler that was cancelled or presumed lost.
func (s *transition) earliestEnd(x *activeRun) time.Time {
	o := s.outcome(x.run.Fire)
	switch {
	case o == nil || o.Attempt != x.run.Attempt || o.Kind == core.Lost && s.c.w.Weak:
		return time.Time{}
	case o.Kind == core.Lost || x.cause != nil || x.ended.IsZero():
		return x.began
	}
	return x.ended
}

// inHistory reports whether the job's recent outcomes show that x has started.
func (s *transition) inHistory(x *activeRun) bool {
	return x != nil && slices.ContainsFunc(s.old.Recent, func(o core.Outcome) bool { return o.Fire.Equal(x.run.Fire) && !o.Started.IsZero() })
}

// mustContinue reports whether nothing in the job's definition or state ends its schedule.
func (j *jobWatch) mustContinue(state *core.SimState) bool {
	exhausted := j.job.MaxRuns > 0 && state.Claimed >= uint64(j.job.MaxRuns)
	return state.Mode == "enabled" && j.job.NotAfter.IsZero() && !exhausted
}

// checkInterval checks that the handler of a scheduled run starts neither during the previous run
// nor within the interval after it.
func (c *checker) checkInterval(x *activeRun) {
	if !c.w.Timing {
		return
	}
	j := x.watch
	j.completion.handlers[x.run.Fire.UnixMicro()] = x
	j.completion.started = x.began
	earliest, scheduled := j.completion.earliest[x.run.Fire.UnixMicro()]
	if !scheduled {
		return
	}
	delete(j.completion.earliest, x.run.Fire.UnixMicro())
	c.tot.Intervals++
	if early := earliest.Sub(x.began); early > c.w.tolerance()+c.w.skewBound() {
		c.w.fail("interval", j.id, "%s starts %v before the interval after the previous run has passed", x.run.Trigger, early)
	}
	for o := range j.running {
		if !madeForPod(o.run.Fire) && o.run.Fire.Before(x.run.Fire) && o.mayAct() && o.claimed() && !c.w.Weak {
			c.w.fail("interval overlap", j.id, "%s starts while the handler of %s still runs", x.run.Trigger, o.run.Trigger)
		}
	}
}

// awaitCompletionJobs gives every job with an interval after completion two minutes to start a run,
// now that the cluster has recovered. Any run counts, because frequent downstream runs keep
// restarting the interval.
func (w *world) awaitCompletionJobs() {
	for waited := 0; w.Timing; waited++ {
		idle := w.check.idleCompletionJob(w.states())
		if idle != "" && waited == 120 {
			w.fail("interval stopped", idle, "no run has started although the faults ended long ago")
		}
		if idle == "" || !w.pause(time.Second) {
			return
		}
	}
}

// idleCompletionJob returns a job with an interval after completion that has not started a run
// since the recovery although it must, or "" if there is none.
func (c *checker) idleCompletionJob(states map[string]core.SimState) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tot.Survivors = 0
	for _, id := range slices.Sorted(maps.Keys(states)) {
		j := c.watch(id)
		state := states[id]
		current := state.Rev == j.state.Rev // a failover may have lost the definition that the checker knows
		if j.plan.Rest == 0 || !current || !j.mustContinue(&state) || j.plan.dayOff(&j.job, time.Now()) {
			continue
		}
		switch {
		case !j.completion.started.Before(c.since):
			c.tot.Survivors++
		case len(state.Outbox) == 0: // otherwise a busy downstream job may hold it back; see nothingLeft
			return id
		}
	}
	return ""
}
