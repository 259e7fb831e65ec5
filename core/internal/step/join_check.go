package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// A backfill can produce successes much faster than a join's other upstream jobs. Refusing them would
// also stop the job's scheduled runs, which share the outbox. Instead, the pod that delivers the
// outbox checks every join downstream, and its acknowledgement makes the backfill wait (R45).

// backfillLead is how many fire times a backfill may be ahead of the others while the join is full.
const backfillLead = 16

// backfillLimit returns how many successes one required job may reserve before the join is full for
// it. The limit leaves room for the runs that start before the next check.
func backfillLimit(join *jobdef.Spec) int {
	share := (maxJoinSuccesses - maxWaitingSuccesses) / len(join.Requires)
	return share - simswitch.MaxLiveRuns - simswitch.MaxOutbox - backfillLead
}

// A JoinCheck is what a delivery has found in the joins downstream of a job. It is immutable, and its
// JSON names are part of the stored format.
type JoinCheck struct {
	Sent     clock.Micros `json:"s"`           // sequence number of the delivery
	Unpaired bool         `json:"u,omitempty"` // a join has backfilled rounds that it has not queued yet

	Full    string      `json:"j,omitempty"` // a join that is full for the job
	Missing string      `json:"m,omitempty"` // the required job that has to catch up
	Allowed []timeRange `json:"a,omitempty"` // the fire times that may be backfilled nevertheless
}

// Blocks reports whether the backfill has to wait. A nil JoinCheck blocks nothing.
func (c *JoinCheck) Blocks(backfill BackfillRange) bool {
	return c != nil && c.Full != "" && !slices.ContainsFunc(c.Allowed, func(r timeRange) bool { return r.contains(backfill.Next) })
}

// ReadyBackfill returns the index of the oldest backfill that waits for no join, or -1.
func (state *State) ReadyBackfill() int {
	return slices.IndexFunc(state.Backfills, func(b BackfillRange) bool { return !state.JoinCheck.Blocks(b) })
}

// repeatsJoinCheck reports whether the job keeps delivering although its outbox is empty. A run that
// fails sends nothing to a join, so only another check can end a wait for that run.
func (state *State) repeatsJoinCheck() bool {
	return state.Chain != nil && state.JoinCheck != nil && (state.JoinCheck.Unpaired || len(state.Backfills) > 0)
}

// storeJoinCheck stores the result of a check, unless the stored one is newer. check may be nil.
func (s *stepper) storeJoinCheck(check *JoinCheck) {
	old := s.state.JoinCheck
	if check == nil || (old != nil && check.Sent <= old.Sent) {
		return
	}
	if check.Full == "" && !check.Unpaired {
		check = nil
	}
	s.state.JoinCheck = check
	s.effects.Changed = s.effects.Changed || check != old
}

// CheckJoins checks the joins downstream of root, after the delivery with the given sequence number.
func (g ChainGraph) CheckJoins(root string, sent clock.Micros) *JoinCheck {
	check := &JoinCheck{Sent: sent, Unpaired: len(g.unpairedJoins(root)) > 0}
	full := g.fullJoins(root)
	if len(full) == 0 {
		return check
	}
	check.Full = full[0].spec.ID
	check.Missing = slices.Concat(full[0].others, full[0].own)[0]
	for _, backfill := range slices.Backward(g[root].supply.backfills) { // the oldest one names the cause
		check.allow(backfill.upcoming(simswitch.MaxLiveRuns), full)
	}
	return check
}

// allow adds the given fire times of one backfill, up to the first one that has to wait.
func (c *JoinCheck) allow(fires []clock.Micros, full []*fullJoin) {
	for i, fire := range fires {
		for _, join := range full {
			if job := join.awaited(fire); job != "" {
				c.Full = join.spec.ID
				c.Missing = job
				return
			}
		}
		if i == 0 {
			c.Allowed = append(c.Allowed, timeRange{From: fire})
		}
		c.Allowed[len(c.Allowed)-1].Through = fire
	}
}

// upcoming returns the next n fire times of the backfill, or all that remain.
func (b *pendingBackfill) upcoming(n int) []clock.Micros {
	fires := []clock.Micros{b.Next}
	for next := b.spec.Next(b.Next); next != 0 && next < b.To && len(fires) < n; next = b.spec.Next(next) {
		fires = append(fires, next)
	}
	return fires
}

// A fullJoin is a join in which the backfills of one job have reached backfillLimit.
type fullJoin struct {
	*joinNode

	own, others []string // the required jobs that the backfills do and do not trigger
	pending     supplies
	reached     map[string][]timeRange // the times that each job has backfilled or is about to
	heldFrom    clock.Micros           // see Join.firstHeldRound
	lateJob     string
}

// fullJoins returns the joins that are full for the backfills of root. A paused join never is.
func (g ChainGraph) fullJoins(root string) []*fullJoin {
	var full []*fullJoin
	for _, node := range g.joinsAfter(root) {
		pending, awaited := node.successes.withoutDeadlocks(node.spec, g.suppliesOf(node, root).undelivered(node.chain))
		join := &fullJoin{joinNode: node, pending: pending, reached: map[string][]timeRange{}}
		triggered := g.postorder(root, nil)
		for _, job := range node.spec.Requires {
			if triggered[job] != 0 {
				join.own = append(join.own, job)
			} else {
				join.others = append(join.others, job)
				join.reached[job] = join.pending[job].reached()
			}
		}
		if !node.paused && node.successes.fullFor(node.spec, join.own, join.pending) {
			join.heldFrom, join.lateJob = node.successes.firstHeldRound(node.spec, awaited)
			full = append(full, join)
		}
	}
	return full
}

// fullFor reports whether one of the given required jobs has reached backfillLimit.
func (j Join) fullFor(spec *jobdef.Spec, jobs []string, pending supplies) bool {
	return slices.ContainsFunc(jobs, func(job string) bool {
		return j.reservedBy(job)+len(pending[job].backfilling()) >= backfillLimit(spec)
	})
}

// reached returns the times that the backfills in progress have run, or will run within backfillLead.
func (p *supply) reached() []timeRange {
	var times []timeRange
	for _, nominal := range p.backfilling() {
		times = append(times, timeRange{nominal, nominal})
	}
	for _, backfill := range p.backfills {
		times = append(times, timeRange{backfill.From, slices.Max(backfill.upcoming(backfillLead))})
	}
	return times
}

// awaited returns the job for which the success of a fire time would have to stay in the join. It
// returns "" if the join will soon be able to use the success or to give it up.
func (j *fullJoin) awaited(fire clock.Micros) string {
	if j.heldFrom != 0 && fire > j.heldFrom {
		return j.lateJob
	}
	endsHold := j.heldFrom != 0 && fire >= j.heldFrom-2*joinWindow(j.spec)
	needsSpace := func(job string) bool { return !j.pending.surplus(j.spec, job, fire) }
	if endsHold || !slices.ContainsFunc(j.own, needsSpace) {
		return ""
	}
	return j.successes.laggingJob(j.spec, fire, j.reached)
}

// laggingJob returns a job in reached that has no success for a fire time and is not about to
// backfill it, or "".
func (j Join) laggingJob(spec *jobdef.Spec, fire clock.Micros, reached map[string][]timeRange) string {
	for _, job := range spec.Requires {
		times, included := reached[job]
		if included && !j.near(spec, fire).has(job) && !slices.ContainsFunc(times, windowAround(spec, fire).overlaps) {
			return job
		}
	}
	return ""
}
