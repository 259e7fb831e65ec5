package step

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A job with required upstream jobs stores their successes instead of queueing a run for each one.
// The write that accepts the last missing success of a round also queues the run and removes that
// round's successes (R45).

const (
	// maxJoinSuccesses is the length from which a Join forgets the successes of skipped rounds.
	maxJoinSuccesses = 2048

	// maxWaitingSuccesses is how many successes, apart from backfilled ones, wait before the oldest
	// is recorded as skipped.
	maxWaitingSuccesses = 64

	// maxJoinOutcomes is how many outcomes a join can record for one upstream run, including
	// those of endJoinDelivery.
	maxJoinOutcomes = 5
)

// acceptRequired handles a run of the required job with the given ID. It returns false if the job
// has no room, so that the run has to stay in the outbox.
func (s *stepper) acceptRequired(job string, delivery *Delivery, run *downstreamRun) bool {
	if run.kind != jobtype.Succeeded {
		s.skipDownstream(run, jobtype.SkippedMisfire, fmt.Sprintf("the job requires a success, but the outcome is %s", run.kind))
		return true
	}
	if run.partial {
		return true
	}

	nominal := min(run.nominalTime(), run.Origin.fire) // a backfill of the future must not make later successes too old
	success := UpstreamSuccess{Job: job, Fire: run.Origin.fire, Nominal: nominal, Received: s.env.Now}
	if run.Origin.backfill && s.spec.RequiresWithin > 0 && nominal < success.Fire {
		return s.acceptBackfilled(success, delivery)
	}

	s.storeBackfilled(delivery)
	all := s.state.Join.with(success)
	round := all.roundWith(s.spec, success)
	if round != nil && !s.queueRound(round, delivery, *run) {
		return false
	}
	if delivery.From == job { // a run with another payload does not know what its original has pending
		all = s.skipPassedRounds(all, success, delivery.pending.after(run.ID))
	}
	if round != nil {
		s.state.Join = all.withoutRound(s.spec, round, success)
		return true
	}
	s.state.Join = s.limitWaiting(all.thin(s.spec, job)).trimmedAround(success)
	return true
}

// endJoinDelivery stores and pairs the backfilled successes of a delivery.
func (s *stepper) endJoinDelivery(delivery *Delivery) {
	s.storeBackfilled(delivery)
	if len(s.state.Join) > 0 && delivery.describes(s.spec) {
		s.pairBackfilled(delivery.supplies.undelivered(s.state.Chain))
	}
}

// redefineJoin prepares the stored successes for a new definition, which must not complete the rounds
// that were given up.
func (s *stepper) redefineJoin(next *jobdef.Spec) {
	if len(s.state.Join) == 0 || (next.RequiresWithin == s.spec.RequiresWithin && slices.Equal(next.Requires, s.spec.Requires)) {
		return
	}
	s.state.Join = slices.Clone(s.state.Join)
	for i := range s.state.Join {
		u := &s.state.Join[i]
		if givenUp := u.Settled && !u.Reserved; givenUp || next.RequiresWithin == 0 {
			u.Backfill = false
			u.Reserved = false
		}
	}
}

// syncJoin adapts the stored successes to an edited definition, and queues the runs of complete
// rounds as soon as the queue has room.
func (s *stepper) syncJoin() {
	if len(s.state.Join) == 0 {
		s.state.JoinHeldFrom = 0
		return
	}
	kept := s.state.Join.where(func(u UpstreamSuccess) bool {
		unrepairable := u.Settled && s.spec.RequiresWithin == 0 // it would pair with any later success
		return slices.Contains(s.spec.Requires, u.Job) && !unrepairable
	})
	for len(s.effects.Ended) < storetype.MaxEntries {
		round := kept.where(UpstreamSuccess.waitsOnSchedule).firstRound(s.spec)
		if round == nil || !s.queueRound(round, &Delivery{}, *round.newest().run()) {
			break
		}
		kept = kept.withoutRound(s.spec, round, round.newest())
		s.effects.Changed = true
	}
	s.effects.Changed = s.effects.Changed || len(kept) < len(s.state.Join)
	s.state.Join = kept
	s.queueBackfilledRounds()
}

// queueRound queues the run for a complete round. It returns false if the job's queue has no room.
func (s *stepper) queueRound(round Join, delivery *Delivery, run downstreamRun) bool {
	run.nominal = round.newest().Nominal
	return s.queueDownstream(delivery, &run)
}

// skipPassedRounds stops waiting for the earlier rounds in which the job of latest has neither a
// success nor pending work. Their successes remain stored, so that a backfill can still use them.
func (s *stepper) skipPassedRounds(all Join, latest UpstreamSuccess, pending *supply) Join {
	var skipped Join
	marked := slices.Clone(all)
	for i, u := range all {
		if u.Nominal >= latest.Nominal {
			break
		}
		if u.Settled || u.Job == latest.Job || all.near(s.spec, u.Nominal).has(latest.Job) {
			continue
		}
		if !pending.pendingIn(windowAround(s.spec, u.Nominal)) {
			skipped = append(skipped, u)
			marked[i].Settled = true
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
	s.skipDownstream(skipped[i].run(), jobtype.SkippedMisfire, reason)
}

// limitWaiting skips the oldest waiting success if there are too many. Refusing the newest one
// instead would let one broken upstream job stop the scheduled runs of the others.
func (s *stepper) limitWaiting(all Join) Join {
	waiting := all.where(UpstreamSuccess.waitsOnSchedule)
	if len(waiting) <= maxWaitingSuccesses {
		return all
	}
	reason := fmt.Sprintf("still waiting for %s after %d later successes", s.missingFor(all, waiting[0]), maxWaitingSuccesses)
	s.skipDownstream(waiting[0].run(), jobtype.SkippedMisfire, reason)
	marked := slices.Clone(all)
	marked[slices.Index(all, waiting[0])].Settled = true
	return marked
}

// trimmedAround removes successes that are no longer needed from a join that has become too long.
// Those furthest from latest are the least likely to be used soon.
func (j Join) trimmedAround(latest UpstreamSuccess) Join {
	excess := len(j) - maxJoinSuccesses
	if excess <= 0 {
		return j
	}
	spare := j.where(func(u UpstreamSuccess) bool { return !u.needed() })
	for ; excess > 0 && len(spare) > 0; excess-- {
		if spare.newest().Nominal-latest.Nominal > latest.Nominal-spare[0].Nominal {
			spare = spare[:len(spare)-1]
		} else {
			spare = spare[1:]
		}
	}
	return j.where(UpstreamSuccess.needed).with(spare...)
}

// missingFor names the jobs that have no success close enough to the given one.
func (s *stepper) missingFor(all Join, success UpstreamSuccess) string {
	return cmp.Or(strings.Join(all.near(s.spec, success.Nominal).Missing(s.spec), ", "), "the other required jobs")
}

// run returns the downstream run that the success would have triggered without a join.
func (u UpstreamSuccess) run() *downstreamRun {
	return &downstreamRun{nominal: u.Nominal, Origin: origin{job: u.Job, fire: u.Fire}}
}
