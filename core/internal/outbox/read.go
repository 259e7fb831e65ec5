package outbox

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// readChain reads every job that is reachable from root, to detect cycles and full joins.
func (c *Courier) readChain(ctx context.Context, root string, node step.ChainNode) (step.ChainGraph, error) {
	graph := step.ChainGraph{root: node}
	for ids := unreadJobs(graph, node.Next); len(ids) > 0; {
		if err := c.readChainNodes(ctx, graph, ids); err != nil {
			return nil, err
		}
		var next []string
		for _, id := range ids {
			next = append(next, graph[id].Next...)
		}
		ids = unreadJobs(graph, next)
	}
	return graph, c.readSuppliers(ctx, graph, root)
}

// readSuppliers adds the jobs upstream of the joins that are being backfilled (R45).
func (c *Courier) readSuppliers(ctx context.Context, graph step.ChainGraph, root string) error {
	suppliers := graph.Suppliers(root)
	for ids := unreadJobs(graph, suppliers); len(ids) > 0; ids = unreadJobs(graph, suppliers) {
		if err := c.readChainNodes(ctx, graph, ids); err != nil {
			return err
		}
		suppliers = graph.Suppliers(root)
	}

	// A run that moves downstream between two reads is seen only if its upstream job is read first.
	for _, id := range suppliers {
		if len(graph[id].Sources) == 0 {
			continue
		}
		latest := step.ChainGraph{}
		if err := c.readChainNodes(ctx, latest, []string{id}); err != nil {
			return err
		}
		graph.AddPendingRuns(id, latest)
	}
	return nil
}

func unreadJobs(graph step.ChainGraph, ids []string) []string {
	unique := slices.Compact(slices.Sorted(slices.Values(ids)))
	return slices.DeleteFunc(unique, func(id string) bool {
		_, read := graph[id]
		return read
	})
}

// readChainNodes adds the given jobs to graph. A job that does not exist gets an empty node.
func (c *Courier) readChainNodes(ctx context.Context, graph step.ChainGraph, ids []string) error {
	for page := range slices.Chunk(ids, storeio.PageSize) {
		var keys []string
		for _, id := range page {
			graph[id] = step.ChainNode{}
			keys = append(keys, keyspace.JobPrefix+id)
		}
		recs, err := c.config.Client.Store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
		if err != nil {
			return err
		}
		for i := range recs {
			if state, spec := step.DecodeRecord(&recs[i]); spec != nil && state.Mode != step.ModeDeleted {
				graph[spec.ID] = step.ChainNodeOf(spec, &state)
			}
		}
	}
	return nil
}
