package step

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/timetext"
)

// A job with required upstream jobs stores their successes instead of queueing a run for each one.
// The write that accepts the last missing success of a round also queues the run and removes that
// round's successes (R45).

const (
	// maxJoinSuccesses is the maximum length of a Join.
	maxJoinSuccesses = 2048

	// maxWaitingSuccesses is how many successes, apart from backfilled ones, wait before the oldest
	// is recorded as skipped.
	maxWaitingSuccesses = 64

	// maxJoinOutcomes is how many outcomes a join can record for one upstream run.
	maxJoinOutcomes = 3
)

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
	success.Backfill = delivery.isBackfill(s.spec, success)
	pending := delivery.pending.after(run.ID)
	all := s.state.Join.with(success)
	round := all.roundFor(s.spec, success, pending)
	if round != nil && !s.queueRound(round, delivery, *run) {
		return false
	}

	if delivery.From == job { // a run with another payload does not know what its original has pending
		all = s.skipPassedRounds(all, success, pending, pending.backfilledSince(nominal))
	}
	if round != nil {
		s.state.Join = all.withoutRound(s.spec, round, success).abridged()
		return true
	}
	all = s.limitWaiting(all.thin(s.spec, job))
	s.state.Join = s.limitLength(all, success).abridged()
	return true
}

// syncJoin adapts the stored successes to an edited definition. If the edit has completed rounds,
// their runs are queued as soon as the queue has room.
func (s *stepper) syncJoin() {
	kept := s.state.Join.where(func(u UpstreamSuccess) bool {
		unrepairable := u.Skipped && s.spec.RequiresWithin == 0 // it would pair with any later success
		return slices.Contains(s.spec.Requires, u.Job) && !unrepairable
	})
	for len(kept) > 0 && len(s.effects.Ended) < storetype.MaxEntries {
		round := kept.where(UpstreamSuccess.needed).firstRound(s.spec)
		if round == nil {
			break
		}
		last := round.newest()
		if last.pairsSingly(s.spec) {
			round = round.closestTo(round[0])
		}
		if !s.queueRound(round, &Delivery{}, *round.newest().run()) {
			break
		}
		kept = kept.withoutRound(s.spec, round, last)
	}
	s.effects.Changed = s.effects.Changed || len(kept) < len(s.state.Join)
	s.state.Join = kept
}

// queueRound queues the run for a complete round. It returns false if the job's queue has no room.
func (s *stepper) queueRound(round Join, delivery *Delivery, run downstreamRun) bool {
	run.nominal = round.newest().Nominal
	return s.queueDownstream(delivery, &run)
}

// skipPassedRounds stops waiting for the earlier rounds in which the job of latest has neither a
// success nor pending work. Their successes remain stored, so that a backfill can still use them.
// They give up their space only from the time tried, at which the backfill of latest began.
func (s *stepper) skipPassedRounds(all Join, latest UpstreamSuccess, pending pendingTimes, tried clock.Micros) Join {
	var skipped Join
	marked := slices.Clone(all)
	for i, u := range all {
		if u.Nominal >= latest.Nominal {
			break
		}
		if !u.needed() || all.near(s.spec, u.Nominal).has(latest.Job) || pending.near(s.spec, u.Nominal) {
			continue
		}
		if !u.Skipped {
			skipped = append(skipped, u)
		}
		marked[i].Skipped = true
		if latest.Backfill && u.Nominal >= tried { // a scheduled run does not show whether a backfill will follow
			marked[i].Backfill = false
		}
	}
	s.recordUnpaired(all, skipped)
	return marked
}

// recordUnpaired records one skipped run for the successes that no longer wait. Its reason names
// the jobs that had no success close enough to the oldest of them.
func (s *stepper) recordUnpaired(all, skipped Join) {
	i := slices.IndexFunc(skipped, func(u UpstreamSuccess) bool { return !all.superseded(s.spec, u) })
	if i < 0 {
		return
	}
	reason := fmt.Sprintf("no success of %s within %s of this run", s.missingFor(all, skipped[i]), timetext.Short(s.spec.RequiresWithin))
	s.skipDownstream(skipped[i].run(), SkippedMisfire, reason)
}

// limitWaiting skips the oldest waiting success if there are too many. Refusing the newest one
// instead would let one broken upstream job stop the scheduled runs of the others.
func (s *stepper) limitWaiting(all Join) Join {
	waiting := all.where(func(u UpstreamSuccess) bool { return !u.Skipped && !u.Backfill })
	if len(waiting) <= maxWaitingSuccesses {
		return all
	}
	s.recordOverflow(all, waiting[0], maxWaitingSuccesses)
	marked := slices.Clone(all)
	marked[slices.Index(all, waiting[0])].Skipped = true
	return marked
}

// limitLength removes one success from a join that has become too long. Backfills wait before they
// fill the join, so it normally has skipped successes. The one furthest from latest is the least
// likely to be used soon.
func (s *stepper) limitLength(all Join, latest UpstreamSuccess) Join {
	if len(all) <= maxJoinSuccesses {
		return all
	}
	spare := all.where(func(u UpstreamSuccess) bool { return !u.needed() })
	if len(spare) == 0 {
		s.recordOverflow(all, all[0], maxJoinSuccesses)
		return all[1:]
	}
	furthest := spare[0]
	if spare.newest().Nominal-latest.Nominal > latest.Nominal-furthest.Nominal {
		furthest = spare.newest()
	}
	return all.where(func(u UpstreamSuccess) bool { return u != furthest })
}

// recordOverflow records a skipped run for the success that exceeds a limit.
func (s *stepper) recordOverflow(all Join, oldest UpstreamSuccess, limit int) {
	reason := fmt.Sprintf("still waiting for %s after %d later successes", s.missingFor(all, oldest), limit)
	s.skipDownstream(oldest.run(), SkippedMisfire, reason)
}

// missingFor names the jobs that have no success close enough to the given one.
func (s *stepper) missingFor(all Join, success UpstreamSuccess) string {
	return cmp.Or(strings.Join(all.near(s.spec, success.Nominal).Missing(s.spec), ", "), "the other required jobs")
}

// run returns the downstream run that the success would have triggered without a join.
func (u UpstreamSuccess) run() *downstreamRun {
	return &downstreamRun{nominal: u.Nominal, Origin: origin{job: u.Job, fire: u.Fire}}
}
