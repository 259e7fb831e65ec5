package step

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/timetext"
)

// A job with required upstream jobs stores their successes instead of queueing a run for each one.
// The write that accepts the last missing success of a round also queues the run and removes that
// round's successes (R45).

// acceptRequired handles a run of the required job with the given ID. It returns false if the run
// would complete a round while the job's queue is full, and so has to stay in the outbox.
func (s *stepper) acceptRequired(job string, delivery *Delivery, run *downstreamRun) bool {
	if run.kind != Succeeded {
		s.skipDownstream(run, SkippedMisfire, fmt.Sprintf("the job requires a success, but the outcome is %s", run.kind))
		return true
	}
	if run.partial {
		return true
	}

	nominal := min(run.nominalTime(), run.Origin.fire) // a backfill of the future must not make later successes too old
	success := UpstreamSuccess{Job: job, Fire: run.Origin.fire, Nominal: nominal, Received: s.env.Now}
	all := s.state.Join.with(success)
	if round := all.completeRound(s.spec); round != nil {
		return s.queueRound(all, round, delivery, *run)
	}

	behind, kept := all.leftBehindBy(s.spec, success)
	kept = kept.thin(s.spec, job)
	if len(behind) > 0 {
		s.recordUnpaired(all, behind)
	} else if len(kept) > maxJoinSuccesses {
		s.recordOverflow(kept)
		kept = kept[1:]
	}
	s.state.Join = kept
	return true
}

// syncJoin adapts the stored successes to an edited definition. If the edit has completed a round,
// its run is queued as soon as the queue has room.
func (s *stepper) syncJoin() {
	if len(s.state.Join) == 0 {
		return
	}
	required, removed := s.state.Join.split(func(u UpstreamSuccess) bool { return slices.Contains(s.spec.Requires, u.Job) })
	if len(removed) > 0 {
		s.state.Join = required
		s.effects.Changed = true
	}
	round := required.completeRound(s.spec)
	if round != nil && s.queueRound(required, round, &Delivery{}, *round.newest().run()) {
		s.effects.Changed = true
	}
}

// queueRound queues the run for a complete round, and keeps only the later successes of all. It
// returns false if the job's queue has no room.
func (s *stepper) queueRound(all, round Join, delivery *Delivery, run downstreamRun) bool {
	run.nominal = round.newest().Nominal
	if !s.queueDownstream(delivery, &run) {
		return false
	}
	later, earlier := all.split(func(u UpstreamSuccess) bool { return u.Nominal > run.nominal })
	tooOld, _ := earlier.split(func(u UpstreamSuccess) bool { return run.nominal-u.Nominal > joinWindow(s.spec) })
	s.recordUnpaired(all, tooOld)
	s.state.Join = later
	return true
}

// recordUnpaired records one skipped run for the successes that no run will use. Its reason names
// the jobs that had no success close enough to the oldest of them.
func (s *stepper) recordUnpaired(all, dropped Join) {
	i := slices.IndexFunc(dropped, func(u UpstreamSuccess) bool { return !all.superseded(s.spec, u) })
	if i < 0 {
		return
	}
	missing := cmp.Or(strings.Join(all.near(s.spec, dropped[i]).Missing(s.spec), ", "), "all other required jobs")
	reason := fmt.Sprintf("no success of %s within %s of this run", missing, timetext.Short(s.spec.RequiresWithin))
	s.skipDownstream(dropped[i].run(), SkippedMisfire, reason)
}

// recordOverflow records a skipped run for the oldest success of a join that has become too long.
// Refusing the newest success instead would let one broken upstream job stop the others.
func (s *stepper) recordOverflow(all Join) {
	missing := cmp.Or(strings.Join(all.near(s.spec, all[0]).Missing(s.spec), ", "), "the other required jobs")
	reason := fmt.Sprintf("still waiting for %s after %d later successes", missing, maxJoinSuccesses)
	s.skipDownstream(all[0].run(), SkippedMisfire, reason)
}

// run returns the downstream run that the success would have triggered without a join.
func (u *UpstreamSuccess) run() *downstreamRun {
	return &downstreamRun{nominal: u.Nominal, Origin: origin{job: u.Job, fire: u.Fire}}
}
