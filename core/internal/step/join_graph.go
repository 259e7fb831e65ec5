package step

import (
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A joinNode is the part of a [ChainNode] that describes a join with a time window.
type joinNode struct {
	spec      *jobdef.Spec
	successes Join
	chain     *ChainState
	paused    bool
	unpaired  bool // see JoinCheck.Unpaired
}

// joinNodeOf returns nil unless the job is a join with a time window.
func joinNodeOf(spec *jobdef.Spec, state *State) *joinNode {
	if len(spec.Requires) == 0 || spec.RequiresWithin == 0 {
		return nil
	}
	return &joinNode{
		spec:      spec,
		successes: state.Join,
		chain:     state.Chain,
		paused:    state.Mode == ModePaused,
		unpaired:  len(state.Join.backfilledRounds(spec)) > 0,
	}
}

// sourcesOf returns the jobs that are known to trigger a job. Only the upstream job stores a link,
// so apart from required jobs, these are the jobs that have triggered it before.
func sourcesOf(spec *jobdef.Spec, state *State) []string {
	sources := slices.Clone(spec.Requires)
	if state.Chain != nil {
		for _, receipt := range state.Chain.Receipts {
			sources = append(sources, receipt.Job)
		}
	}
	return sources
}

// joinsAfter returns the joins downstream of root.
func (g ChainGraph) joinsAfter(root string) []*joinNode {
	var joins []*joinNode
	for _, id := range slices.Sorted(maps.Keys(g.postorder(root, nil))) {
		if g[id].join != nil {
			joins = append(joins, g[id].join)
		}
	}
	return joins
}

// unpairedJoins returns the joins that root links to and that have backfilled rounds to queue.
func (g ChainGraph) unpairedJoins(root string) []string {
	return slices.DeleteFunc(slices.Clone(g[root].Next), func(id string) bool { return g[id].join == nil || !g[id].join.unpaired })
}

// needsSupplies reports whether a delivery of root has to know the supplies of a join, which may be nil.
func (g ChainGraph) needsSupplies(root string, join *joinNode) bool {
	own := g[root].supply
	return join != nil && (join.unpaired || len(own.backfilling()) > 0)
}

// Suppliers returns the jobs upstream of joins that a delivery of root needs in the graph, each after
// the jobs that trigger it. Adding those jobs to the graph can extend the result.
func (g ChainGraph) Suppliers(root string) []string {
	var required []string
	for _, join := range g.joinsAfter(root) {
		if g.needsSupplies(root, join) {
			required = append(required, join.spec.Requires...)
		}
	}
	return g.upstreamOf(required)
}

// upstreamOf returns the given jobs and all jobs that lead to them, each after the jobs that trigger it.
func (g ChainGraph) upstreamOf(jobs []string) []string {
	var order []string
	seen := map[string]bool{}
	var visit func(string)
	visit = func(id string) {
		if seen[id] {
			return
		}
		seen[id] = true
		for _, source := range g[id].Sources {
			if node, read := g[source]; !read || slices.Contains(node.Next, id) {
				visit(source)
			}
		}
		order = append(order, id)
	}
	for _, id := range jobs {
		visit(id)
	}
	return order
}

// AddPendingRuns adds the runs that a job has gained according to a later read.
func (g ChainGraph) AddPendingRuns(id string, later ChainGraph) {
	node := g[id]
	for _, run := range later[id].supply.runs {
		if !slices.ContainsFunc(node.supply.runs, func(known pendingRun) bool { return known.nominal == run.nominal }) {
			node.supply.runs = append(node.supply.runs, run)
		}
	}
	g[id] = node
}
