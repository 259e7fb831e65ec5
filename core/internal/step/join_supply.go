package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A supply describes the successes that a required job may still deliver to a join, which needs it
// to distinguish a slow run from a failed one. It includes the jobs that trigger the required job.
type supply struct {
	runs      []pendingRun
	backfills []pendingBackfill
	later     []timeRange    // other times that have no run yet
	schedules []*jobdef.Spec // produce the nominal times

	newest   clock.Micros // ID of the job's newest outbox entry when the supply was read
	outdated bool         // the join has accepted a later entry, so runs may be missing
}

// A pendingRun is a run that is live, or whose outcome is still in the outbox.
type pendingRun struct {
	nominal  clock.Micros
	backfill bool
	entry    clock.Micros // ID of the outbox entry, or 0
	to       []string     // see outboxEntry.To
}

type pendingBackfill struct {
	BackfillRange

	spec *jobdef.Spec // produces the fire times
}

// remaining returns the times that the backfill has not started yet.
func (b *pendingBackfill) remaining() timeRange { return timeRange{b.Next, b.To - 1} }

// A timeRange includes both of its ends. The JSON names are part of the stored format.
type timeRange struct {
	From    clock.Micros `json:"f"`
	Through clock.Micros `json:"t"`
}

func (r timeRange) contains(t clock.Micros) bool { return r.From <= t && t <= r.Through }

func (r timeRange) overlaps(other timeRange) bool {
	return r.From <= other.Through && other.From <= r.Through
}

func (r timeRange) intersection(other timeRange) timeRange {
	return timeRange{max(r.From, other.From), min(r.Through, other.Through)}
}

// ownSupply returns the part of a job's supply that is in its own record.
func ownSupply(spec *jobdef.Spec, state *State) supply {
	var own supply
	addRun := func(run Run) {
		own.runs = append(own.runs, pendingRun{nominal: cmp.Or(run.Nominal, run.Fire), backfill: run.FromBackfill()})
	}
	for i := range state.Runs {
		addRun(state.Runs[i])
	}
	for _, rollout := range state.Rollouts {
		addRun(rollout.Run(0))
	}
	if state.Chain != nil {
		own.newest = state.Chain.Newest
		for _, item := range state.Chain.Outbox {
			own.runs = append(own.runs, pendingRun{nominal: cmp.Or(item.Nominal, item.Fire), backfill: item.Backfill, entry: item.ID, to: item.To})
		}
	}

	if state.Cursor != 0 {
		own.later = append(own.later, timeRange{state.Cursor, clock.MaxInstant})
	}
	if waiting := state.Join.where(UpstreamSuccess.needed); len(waiting) > 0 {
		own.later = append(own.later, timeRange{waiting[0].Nominal, waiting.newest().Nominal})
	}

	if spec.Problem != nil {
		return own
	}
	if !spec.Manual() && spec.OneOff() == 0 && !spec.AfterCompletion() {
		own.schedules = append(own.schedules, spec)
	}
	for _, backfill := range state.Backfills {
		pending := pendingBackfill{backfill, backfill.Spec(spec)}
		own.backfills = append(own.backfills, pending)
		if pending.spec != spec {
			own.schedules = append(own.schedules, pending.spec)
		}
	}
	return own
}

// supplyOf returns the supply of one required job of a join.
func (g ChainGraph) supplyOf(job, join string) *supply {
	all := &supply{newest: g[job].supply.newest}
	suppliers := g.upstreamOf([]string{job})
	leadsToJoin := func(id string) bool { return id == join || slices.Contains(suppliers, id) }
	for _, id := range suppliers {
		own := g[id].supply
		for _, run := range own.runs {
			if id != job {
				run.entry = 0 // the join's receipt does not cover it
			}
			if run.to == nil || slices.ContainsFunc(run.to, leadsToJoin) {
				all.runs = append(all.runs, run)
			}
		}
		all.backfills = append(all.backfills, own.backfills...)
		all.later = append(all.later, own.later...)
		all.schedules = append(all.schedules, own.schedules...)
	}
	return all
}

// after returns what remains of the supply once the join has accepted the given outbox entry.
func (p *supply) after(entry clock.Micros) *supply {
	rest := *p
	rest.outdated = entry > p.newest
	rest.runs = slices.DeleteFunc(slices.Clone(p.runs), func(run pendingRun) bool { return run.entry != 0 && run.entry <= entry })
	return &rest
}

// pendingIn reports whether a success may still come for a time in the range.
func (p *supply) pendingIn(times timeRange) bool {
	return slices.ContainsFunc(p.runs, func(run pendingRun) bool { return times.contains(run.nominal) }) ||
		slices.ContainsFunc(p.backfills, func(b pendingBackfill) bool { return times.overlaps(b.remaining()) }) ||
		slices.ContainsFunc(p.later, times.overlaps)
}

// backfilling returns the nominal times of the backfilled runs, and the next time of each backfill.
func (p *supply) backfilling() []clock.Micros {
	var times []clock.Micros
	for _, run := range p.runs {
		if run.backfill {
			times = append(times, run.nominal)
		}
	}
	for _, backfill := range p.backfills {
		times = append(times, backfill.Next)
	}
	return times
}

// mayBackfill reports whether a backfill may still deliver a success that is not stored for a time in
// the range. If the supply is outdated, every fire time counts.
func (p *supply) mayBackfill(times timeRange, stored func(clock.Micros) bool) bool {
	if p.outdated {
		return p.firesIn(times, stored)
	}
	running := func(run pendingRun) bool { return run.backfill && times.contains(run.nominal) && !stored(run.nominal) }
	queued := func(b pendingBackfill) bool {
		rest := b.remaining()
		return times.overlaps(rest) && p.firesIn(times.intersection(rest), stored)
	}
	return slices.ContainsFunc(p.runs, running) || slices.ContainsFunc(p.backfills, queued)
}

// firesIn reports whether the range has a fire time that does not satisfy except.
func (p *supply) firesIn(times timeRange, except func(clock.Micros) bool) bool {
	fire, _ := p.nextFire(times.From)
	for times.contains(fire) && except(fire) {
		fire, _ = p.nextFire(fire + 1)
	}
	return times.contains(fire)
}

// mayFireAt reports whether t is a fire time, or the fire times are unknown.
func (p *supply) mayFireAt(t clock.Micros) bool {
	fire, _ := p.nextFire(t)
	return fire == t
}

// backfillStart returns the start of a backfill in progress that includes nominal, or 0.
func (p *supply) backfillStart(nominal clock.Micros) clock.Micros {
	for _, backfill := range p.backfills {
		if backfill.From <= nominal && nominal < backfill.To {
			return backfill.From
		}
	}
	return 0
}

// nextFire returns when the first and the last of the schedules next fire, at or after from. If that
// is unknown, the results are as far apart as possible.
func (p *supply) nextFire(from clock.Micros) (first, last clock.Micros) {
	if len(p.schedules) == 0 {
		return from, clock.MaxInstant
	}
	first = clock.MaxInstant
	for _, spec := range p.schedules {
		fire := spec.FirstFrom(from)
		first = min(first, cmp.Or(fire, from))
		last = max(last, cmp.Or(fire, clock.MaxInstant))
	}
	return first, last
}

// needs reports whether a fire time of p would pair with the success of partner for a nominal time.
// A fire time pairs with the partner's latest success in the window, or else with its next one.
func (p *supply) needs(partner *supply, nominal, window clock.Micros) bool {
	fire, _ := p.nextFire(nominal)
	_, replaced := partner.nextFire(nominal + 1)
	if fire <= nominal+window && fire < replaced {
		return true
	}

	began := cmp.Or(partner.backfillStart(nominal), nominal)
	for from := nominal - window; ; {
		fire, _ = p.nextFire(from)
		if fire >= nominal {
			return false
		}
		_, earlier := partner.nextFire(max(fire-window, began))
		if earlier >= nominal {
			return true
		}
		from = earlier + window + 1
	}
}

// supplies holds the supply of each required job of a join.
type supplies map[string]*supply

// suppliesOf returns the supplies of a join. All jobs except root must have been read after the join.
func (g ChainGraph) suppliesOf(join *joinNode, root string) supplies {
	all := supplies{}
	for _, job := range join.spec.Requires {
		all[job] = g.supplyOf(job, join.spec.ID)
		if job != root { // a job that was deleted has forgotten its entries
			all[job].newest = max(all[job].newest, join.chain.Receipt(job))
		}
	}
	return all
}

// undelivered returns the supplies without the runs for which the join has receipts.
func (all supplies) undelivered(join *ChainState) supplies {
	rest := supplies{}
	for job, p := range all {
		rest[job] = p.after(join.Receipt(job))
	}
	return rest
}

// surplus reports whether no round is expected for a job's success, because another required job
// runs less often.
func (all supplies) surplus(join *jobdef.Spec, job string, nominal clock.Micros) bool {
	for other, p := range all {
		if other != job && !p.needs(all[job], nominal, joinWindow(join)) {
			return true
		}
	}
	return false
}

// isolated reports whether the window of a job's success has neither a later fire time of that job
// nor a fire time of every other job. The join has to record such a success as a skipped run.
func (all supplies) isolated(join *jobdef.Spec, job string, nominal clock.Micros) bool {
	window := windowAround(join, nominal)
	if _, next := all[job].nextFire(nominal + 1); window.contains(next) {
		return false
	}
	for other, p := range all {
		if fire, _ := p.nextFire(window.From); other != job && !window.contains(fire) {
			return true
		}
	}
	return false
}
