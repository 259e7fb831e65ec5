package request

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/taskindex"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/storetype"
)

// PodNames returns a map from session ID to pod name.
func (c *Client) PodNames(ctx context.Context) (map[string]string, error) {
	all, err := c.store.Sessions(ctx)
	if err != nil {
		return nil, fmt.Errorf("read sessions: %w", err)
	}
	names := make(map[string]string, len(all))
	for i := range all {
		names[all[i].ID] = all[i].Pod
	}
	return names, nil
}

// OpenIndex returns the index of tasks, and the store's time.
func (c *Client) OpenIndex(ctx context.Context) (*taskindex.Index, clock.Micros, error) {
	_, env, err := c.Env(ctx)
	if err != nil {
		return nil, 0, err
	}
	index, err := taskindex.Open(ctx, c.client, env.Now)
	return index, env.Now, err
}

// LaneEntries returns an iterator over about limit entries of the given ranges of lanes.
func (c *Client) LaneEntries(ctx context.Context, limit int, queries ...storetype.DueQuery) iter.Seq2[step.LaneEntry, error] {
	return func(yield func(step.LaneEntry, error) bool) {
		for _, query := range queries {
			query.Limit = min(limit, storetype.MaxBatch)
			for page, err := range c.client.IndexPages(ctx, query) {
				if err != nil {
					yield(step.LaneEntry{}, err)
					return
				}
				for i := range page {
					state, err := step.DecodeState(page[i].State)
					if err == nil && !yield(step.LaneEntryOf(&page[i], &state, c.clock.StoreTime()), nil) {
						return
					}
				}
				if limit -= len(page); limit <= 0 {
					return
				}
			}
		}
	}
}

// RegisteredQueues returns the names of up to MaxBatch queues that tasks have used, and the default
// queue.
func (c *Client) RegisteredQueues(ctx context.Context) ([]string, error) {
	recs, err := storeio.ListFirst(ctx, c.store, storetype.ListQuery{Prefix: keyspace.QueuePrefix}, storetype.MaxBatch)
	names := []string{jobdef.DefaultQueue}
	for i := range recs {
		names = append(names, strings.TrimPrefix(recs[i].Key, keyspace.QueuePrefix))
	}
	return names, err
}

// QueueNames returns the sorted names of the queues that tasks have used or that pods serve. It also
// returns the pods.
func (c *Client) QueueNames(ctx context.Context) ([]string, []*fleet.Peer, error) {
	names, err := c.RegisteredQueues(ctx)
	if err != nil {
		return nil, nil, err
	}
	pods, err := fleet.ListPeers(ctx, c.store)
	for _, pod := range pods {
		names = append(names, pod.Status.Queues...)
	}
	slices.Sort(names)
	return slices.Compact(names), pods, err
}

// Space reports how full the store is. It returns the zero Space if the store is not a
// [storetype.SpaceReporter].
func (c *Client) Space(ctx context.Context) (storetype.Space, error) {
	reporter, ok := storetype.As[storetype.SpaceReporter](c.store)
	if !ok {
		return storetype.Space{}, nil
	}
	space, err := reporter.Space(ctx)
	if err != nil {
		return storetype.Space{}, fmt.Errorf("read the store's free space: %w", err)
	}
	return space, nil
}

// LanesIdleFor returns how long no task in a lane needs a pod. A time below least may be reported as 0.
func (c *Client) LanesIdleFor(ctx context.Context, least time.Duration) (time.Duration, error) {
	index, now, err := c.OpenIndex(ctx)
	if err != nil {
		return 0, err
	}
	next, err := index.NextWork(ctx, now+clock.FromDuration(least))
	return min(next-now, clock.FromDuration(validate.MaxDuration)).Duration(), err
}

// OlderPods returns the names of the pods with a session that are too old for the latest format.
func (c *Client) OlderPods(ctx context.Context) (names []string, err error) {
	peers, err := fleet.ListPeers(ctx, c.store)
	for _, peer := range peers {
		if !peer.Status.Supports(meta.LatestFormat) {
			names = append(names, peer.Pod)
		}
	}
	return names, err
}
