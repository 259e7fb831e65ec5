package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// maxCycleRuns is the budget of downstream runs for a chain that enters a cycle of jobs. Branches
// share the budget. Links outside cycles do not use the budget, so a chain without cycles can be of
// any size.
const maxCycleRuns = 20

// splitBudget divides the remaining cycle budget among n branches. Given the amount that the parent
// has used, depth, it returns the amount that counts as used in each branch. A result above
// maxCycleRuns means that the budget is too small for n branches.
func splitBudget(depth, n int) int { return maxCycleRuns + 1 - max(0, maxCycleRuns-depth)/n }

// A ChainGraph holds the jobs that are reachable from one upstream job, and its [ChainGraph.Suppliers].
type ChainGraph map[string]ChainNode

// A ChainNode is one job in a [ChainGraph].
type ChainNode struct {
	Next    []string // IDs of the downstream jobs
	Sources []string // IDs of the known upstream jobs
	stalled bool     // the job's queue and outbox are both full

	supply supply    // see ownSupply
	join   *joinNode // nil unless the job is a join with a time window
}

// ChainNodeOf returns the node for a job.
func ChainNodeOf(spec *jobdef.Spec, state *State) ChainNode {
	return ChainNode{
		Next:    slices.Concat(spec.OnSuccess, spec.OnFailure, spec.OnEnd),
		stalled: state.OutboxFull(spec) && state.QueueFull(),
		Sources: sourcesOf(spec, state),
		supply:  ownSupply(spec, state),
		join:    joinNodeOf(spec, state),
	}
}

// postorder numbers the jobs that a depth-first search reaches from root, starting at 1. It visits
// only the jobs that pass the filter.
func (g ChainGraph) postorder(root string, filter func(ChainNode) bool) map[string]int {
	order := map[string]int{}
	n := 0
	var visit func(string)
	visit = func(id string) {
		if _, seen := order[id]; seen {
			return
		}
		if filter != nil && !filter(g[id]) {
			return
		}
		order[id] = 0
		for _, next := range g[id].Next {
			visit(next)
		}
		n++
		order[id] = n
	}
	visit(root)
	return order
}

// entryHash returns a nonzero hash that identifies the job at which a chain entered a cycle.
func entryHash(id string) int { return int(keyspace.Hash(id)>>35) + 1 }

// firstLap reports whether a link is part of the first lap around a cycle, counted from the job at
// which the chain entered the cycle. The first lap always completes, even if the cycle has more
// than maxCycleRuns jobs.
func (g ChainGraph) firstLap(entry int, from, to string) bool {
	for id := range g {
		if entryHash(id) == entry {
			order := g.postorder(id, nil)
			return order[to] < order[from]
		}
	}
	return false
}

// Deliveries splits an outbox into one delivery per downstream job. Links that are part of a cycle
// are charged to the cycle budget. A join with unpaired rounds gets a delivery even without runs.
func (g ChainGraph) Deliveries(spec *jobdef.Spec, outbox *ChainState) map[string]*Delivery {
	cyclic := map[string]bool{}
	for _, id := range g[spec.ID].Next {
		cyclic[id] = g.postorder(id, nil)[spec.ID] != 0
	}

	all := map[string]*Delivery{}
	for _, id := range g.unpairedJoins(spec.ID) {
		all[id] = g.newDelivery(spec.ID, id, outbox.Sent)
	}
	for i := range outbox.Outbox {
		item := &outbox.Outbox[i]
		branches := len(slices.DeleteFunc(linksOf(spec).triggeredBy(item.Kind), func(id string) bool { return !cyclic[id] }))
		entry := item.Entry
		if item.Depth <= 1 {
			entry = entryHash(spec.ID)
		}
		for _, id := range linksOf(spec).targets(item) {
			r := downstreamRun{ID: item.ID, nominal: item.Nominal, Origin: origin{job: spec.ID, fire: item.Fire}, kind: item.Kind}
			r.partial = spec.EveryPod != "" && !item.AllPods
			r.onlyForJoins = item.onlyForJoins()
			r.Origin.backfill = item.Backfill
			if cyclic[id] {
				r.Origin.backfill = item.Backfill && len(spec.Requires) == 0 // a backfilled round would restart the budget
				r.Origin.depth = splitBudget(item.Depth-1, max(branches, 1))
				if g.firstLap(entry, spec.ID, id) {
					r.Origin.entry = entry
				}
				r.cycleExhausted = r.Origin.depth > maxCycleRuns && r.Origin.entry == 0
			}
			if all[id] == nil {
				all[id] = g.newDelivery(spec.ID, id, outbox.Sent)
			}
			all[id].Runs = append(all[id].Runs, r)
		}
	}
	return all
}

func (g ChainGraph) newDelivery(from, to string, sent clock.Micros) *Delivery {
	stalled := g.postorder(to, func(n ChainNode) bool { return n.stalled })
	delivery := &Delivery{From: from, Sent: sent, pending: *g.supplyOf(from, to), deadlock: stalled[from] != 0}
	if g.needsSupplies(from, g[to].join) {
		delivery.supplies = g.suppliesOf(g[to].join, from)
	}
	return delivery
}
