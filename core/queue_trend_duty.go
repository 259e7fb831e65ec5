package core

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
)

const (
	trendInterval = 5 * time.Minute
	trendLength   = 4
)

// queueTrends holds the values of [QueueStatus.Trend] by queue. It is immutable.
type queueTrends struct {
	counted clock.Micros
	byQueue map[string][]int
}

// trendDuty counts the backlogs at intervals, because one reading cannot tell a burst from steady growth.
func (h *podHost) trendDuty() duty.Duty {
	counts := func(pod *fleet.Info) bool { return !pod.Draining }
	hasTrends := func(pod *fleet.Info) bool { return counts(pod) && len(pod.Trends) > 0 }
	return duty.Duty{On: duty.OnePod(hasTrends, counts), Interval: trendInterval, Run: h.countBacklogs}
}

func (h *podHost) countBacklogs(ctx context.Context) time.Duration {
	peers := h.pod.Status().Duty().View.All
	if !slices.ContainsFunc(peers, func(peer *fleet.Peer) bool { return peer.Status.Backlog }) {
		return duty.AfterInterval
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	queues, err := h.scheduler.Queues(ctx)
	if err != nil { // other calls report an unreachable store
		return duty.AfterInterval
	}

	next := &queueTrends{counted: h.scheduler.clock.StoreTime(), byQueue: map[string][]int{}}
	for i := range queues {
		q := &queues[i]
		if due := q.Ready + q.Waiting; due > 0 && !q.Held {
			trend := publishedTrend(peers, q.Name)
			next.byQueue[q.Name] = slices.Concat(trend[max(0, len(trend)-trendLength+1):], []int{due})
		}
	}
	h.trends.Store(next)
	return duty.AfterInterval
}

// publishedTrend returns the longest series of counts that a pod has for the queue.
func publishedTrend(peers []*fleet.Peer, queue string) (longest []int) {
	for _, peer := range peers {
		if trend := peer.Status.Trends[queue]; len(trend) > len(longest) {
			longest = trend
		}
	}
	return longest
}

// describeTrends returns the trends for a heartbeat. They end when the pod misses a count.
func (h *podHost) describeTrends() map[string][]int {
	t := h.trends.Load()
	if t == nil || (h.scheduler.clock.StoreTime()-t.counted).Duration() > trendInterval+time.Minute {
		return nil
	}
	return t.byQueue
}
