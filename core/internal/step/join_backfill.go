package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A join stores backfilled successes first, and then pairs them in the order of their nominal times.
// The rounds therefore do not depend on the order in which the runs end (R45).

// FromBackfill reports whether a backfill has caused the run, directly or through upstream jobs.
func (r *Run) FromBackfill() bool {
	return r.Cause == jobtype.CauseBackfill || (r.Origin != nil && r.Origin.backfill)
}

func (j Join) backfilled() Join {
	return j.where(func(u UpstreamSuccess) bool { return u.Backfill })
}

func (j Join) reservedBy(job string) int {
	return j.count(func(u UpstreamSuccess) bool { return u.Reserved && u.Job == job })
}

// includes reports whether j has a success of the job for the nominal time.
func (j Join) includes(job string, nominal clock.Micros) bool {
	return j.between(nominal, nominal).has(job)
}

// acceptBackfilled accepts a backfilled success. It returns false if the run has to stay in the outbox.
func (s *stepper) acceptBackfilled(success UpstreamSuccess, delivery *Delivery) bool {
	if !delivery.describes(s.spec) {
		return false
	}
	join := s.state.Join
	incomplete := len(join.near(s.spec, success.Nominal).with(success).Missing(s.spec)) > 0
	overflows := incomplete && join.count(UpstreamSuccess.needed)+len(s.backfilled) >= maxJoinSuccesses
	if (overflows || s.state.QueueFull()) && s.mayRefuse(delivery) {
		return false
	}

	success.Backfill = true
	success.Reserved = !delivery.supplies.surplus(s.spec, success.Job, success.Nominal)
	success.Settled = !success.Reserved && !delivery.supplies.isolated(s.spec, success.Job, success.Nominal)
	s.backfilled = s.backfilled.with(success)
	return true
}

// mayRefuse reports whether the job makes a sender wait when it has no room, instead of skipping runs.
func (s *stepper) mayRefuse(delivery *Delivery) bool {
	return s.state.Mode != ModePaused && !delivery.deadlock
}

// storeBackfilled adds the accepted successes to the join. It handles them together, because each
// change copies the join.
func (s *stepper) storeBackfilled(delivery *Delivery) {
	if len(s.backfilled) == 0 {
		return
	}
	latest := s.backfilled.newest()
	all := s.state.Join.with(s.backfilled...)
	s.backfilled = nil

	if !s.mayRefuse(delivery) && all.reservedBy(latest.Job) >= backfillLimit(s.spec) {
		all = s.giveUp(all, func(u UpstreamSuccess) bool { return u.Job == latest.Job })
	}
	pending := delivery.pending.after(s.state.Chain.Receipt(delivery.From))
	s.state.Join = s.skipPassedRounds(all, latest, pending).thin(s.spec, latest.Job).trimmedAround(latest)
}

// describes reports whether the delivery has the supply of each required job. It does not if no
// backfill is in progress, or if the join was edited after the sender had read it.
func (d *Delivery) describes(join *jobdef.Spec) bool {
	lacksSupply := func(job string) bool { return d.supplies[job] == nil }
	return len(d.supplies) == len(join.Requires) && !slices.ContainsFunc(join.Requires, lacksSupply)
}

// pairBackfilled queues the backfilled rounds that no pending run can change, and gives up the
// rounds that the backfill of a missing job has passed.
func (s *stepper) pairBackfilled(pending supplies) {
	s.preferScheduled(pending)
	pending, awaited := s.state.Join.withoutDeadlocks(s.spec, pending)
	heldFrom, _ := s.state.Join.firstHeldRound(s.spec, awaited)
	if heldFrom != s.state.JoinHeldFrom {
		s.state.JoinHeldFrom = heldFrom
		s.effects.Changed = true
	}

	join := s.state.Join
	s.state.Join = s.giveUp(join, func(u UpstreamSuccess) bool {
		return slices.ContainsFunc(s.spec.Requires, func(job string) bool {
			passed := job != u.Job && pending[job].backfillStart(u.Nominal) != 0 && !pending[job].pendingIn(windowAround(s.spec, u.Nominal))
			return passed && !join.near(s.spec, u.Nominal).has(job)
		})
	})
	s.queueBackfilledRounds()
}

// preferScheduled removes the successes of manual runs that shortly precede a complete round of fire
// times. The round would otherwise use them, and leave a scheduled success to start a second run.
func (s *stepper) preferScheduled(pending supplies) {
	manual := func(u UpstreamSuccess) bool {
		return !u.Backfill && pending[u.Job] != nil && !pending[u.Job].mayFireAt(u.Nominal)
	}
	join := s.state.Join
	if !slices.ContainsFunc(join, manual) {
		return
	}

	scheduled := slices.DeleteFunc(slices.Clone(join), manual)
	var replaced Join
	for _, round := range scheduled.backfilledRounds(s.spec) {
		reach := join.between(round[0].Nominal-joinWindow(s.spec), round.newest().Nominal)
		replaced = append(replaced, reach.where(manual)...)
	}
	if len(replaced) > 0 {
		s.state.Join = join.where(func(u UpstreamSuccess) bool { return !slices.Contains(replaced, u) })
		s.effects.Changed = true
	}
}

// giveUp skips the reserved successes that satisfy selected, and frees their space.
func (s *stepper) giveUp(all Join, selected func(UpstreamSuccess) bool) Join {
	var skipped Join
	marked := slices.Clone(all)
	for i, u := range all {
		if !u.Reserved || !selected(u) {
			continue
		}
		if !u.Settled {
			skipped = append(skipped, u)
		}
		marked[i].Settled = true
		marked[i].Reserved = false
		s.effects.Changed = true
	}
	s.recordUnpaired(all, skipped)
	return marked
}

// backfilledRounds returns the complete rounds that have a backfilled success, oldest first. Each
// round takes the latest unused success of every job, as if the successes had arrived on schedule.
func (j Join) backfilledRounds(spec *jobdef.Spec) []Join {
	var rounds []Join
	var round Join
	unused := make([][]int, len(spec.Requires)) // for each job, a stack of indexes in j
	for i, u := range j {
		if job := slices.Index(spec.Requires, u.Job); job >= 0 {
			unused[job] = j.push(unused[job], i)
		}
		if i+1 < len(j) && j[i+1].Nominal == u.Nominal {
			continue
		}

		round = round[:0]
		for _, stack := range unused {
			if len(stack) > 0 && u.Nominal-j[stack[len(stack)-1]].Nominal <= joinWindow(spec) {
				round = append(round, j[stack[len(stack)-1]])
			}
		}
		if len(round) < len(spec.Requires) || len(round.backfilled()) == 0 {
			continue
		}
		rounds = append(rounds, slices.SortedStableFunc(slices.Values(round), compareSuccesses))
		for job, stack := range unused {
			unused[job] = stack[:len(stack)-1]
		}
	}
	return rounds
}

// push adds the index of a success to its job's stack. Successes for the same time count as one.
func (j Join) push(stack []int, i int) []int {
	top := len(stack) - 1
	if top < 0 || j[stack[top]].Nominal < j[i].Nominal {
		return append(stack, i)
	}
	if j[i].Backfill {
		stack[top] = i
	}
	return stack
}

// firstHeldRound returns the nominal time of the first round whose successes an earlier backfilled
// run could still pair differently, and the job of that run. The time is 0 if there is no such round.
func (j Join) firstHeldRound(spec *jobdef.Spec, pending supplies) (nominal clock.Micros, lateJob string) {
	for _, round := range j.backfilledRounds(spec) {
		reach := timeRange{round[0].Nominal - joinWindow(spec), round.newest().Nominal}
		for _, job := range spec.Requires {
			if pending[job].mayBackfill(reach, func(t clock.Micros) bool { return j.includes(job, t) }) {
				return reach.Through, job
			}
		}
	}
	return 0, ""
}

// queueBackfilledRounds queues the rounds that are not held, as far as the job's queue has room.
func (s *stepper) queueBackfilledRounds() {
	var used Join
	for _, round := range s.state.Join.backfilledRounds(s.spec) {
		held := s.state.JoinHeldFrom != 0 && round.newest().Nominal >= s.state.JoinHeldFrom
		run := slices.MaxFunc(round, func(a, b UpstreamSuccess) int { return cmp.Compare(a.Received, b.Received) }).run()
		run.Origin.backfill = true
		if held || len(s.effects.Ended) >= storetype.MaxEntries || !s.queueRound(round, &Delivery{}, *run) {
			break
		}
		used = used.with(round...)
	}
	if len(used) > 0 {
		s.state.Join = s.state.Join.withoutUsed(s.spec, used)
		s.effects.Changed = true
	}
}

// withoutUsed removes the successes that backfilled rounds have used. It settles each earlier
// backfilled success of the same job within the window, because the two count as one.
func (j Join) withoutUsed(spec *jobdef.Spec, used Join) Join {
	rest := j.where(func(u UpstreamSuccess) bool { return !used.includes(u.Job, u.Nominal) })
	for i, u := range rest {
		if u.Backfill && used.superseded(spec, u) {
			rest[i].Settled = true
		}
	}
	return rest
}
