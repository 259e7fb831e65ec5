package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/internal/base/topic"
)

// A watchFilter selects the notifications that a pod receives (R57). The zero value selects all.
type watchFilter struct {
	active bool
	topics topic.Set
}

func (f watchFilter) apply(ctx context.Context) context.Context {
	if !f.active {
		return ctx
	}
	return topic.WithFilter(ctx, f.topics)
}

// filterSettling is how long the pod's shares must stay the same before it drops surplus topics.
const filterSettling = 5 * time.Second

// nextFilter waits until the current filter must be replaced. needed is the latest filter that the event
// loop has requested.
func (pod *Pod) nextFilter(ctx context.Context, current, needed watchFilter) (next, nowNeeded watchFilter) {
	for current.active == needed.active && needed.topics&^current.topics == 0 {
		var settled <-chan time.Time
		if needed != current {
			settled = time.After(filterSettling)
		}
		select {
		case needed = <-pod.shared.watchFilter:
		case <-settled:
			return needed, needed
		case <-ctx.Done():
			return needed, needed
		}
	}
	next = needed
	if needed.active {
		next.topics |= current.topics
	}
	return next, needed
}

// updateWatchFilter makes the watch follow the pod's shares of the lanes.
func (pod *Pod) updateWatchFilter() {
	var filter watchFilter
	if pod.fleet.view.Large() {
		filter = watchFilter{active: true, topics: pod.ownTopics()}
	}
	select {
	case <-pod.shared.watchFilter: // outdated
	default:
	}
	pod.shared.watchFilter <- filter
}

// ownTopics returns the topics of the tasks that the pod owns or helps with. Handlers that the same
// pods have are divided in the same way unless a pod is ejected, so it computes a share for only one of them.
func (pod *Pod) ownTopics() (topics topic.Set) {
	view := pod.fleet.view
	var ejected []string // handlers
	for _, peer := range view.Eligible {
		for _, failure := range view.Ejections(peer) {
			ejected = append(ejected, failure.Handler)
		}
	}

	kinds := view.Kinds()
	var done [][]*fleet.Info
	for name := range pod.handlers {
		for handler := range jobdef.HandlerVariants(name) {
			runners := slices.DeleteFunc(slices.Clone(kinds), func(kind *fleet.Info) bool { return !kind.ListsHandler(handler) })
			if !slices.Contains(ejected, handler) {
				if slices.ContainsFunc(done, func(other []*fleet.Info) bool { return slices.Equal(other, runners) }) {
					continue
				}
				done = append(done, runners)
			}
			for _, queue := range pod.opts.Queues {
				share := pod.lanes.owners.shareOf(queue, handler)
				topics |= lane.TopicsOf(share.Stripes, pod.stripes) | share.Helps[share.Self]
			}
		}
	}
	return topics
}
