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
	counts := func(pod *fleet.Info) bool { return pod.TakesOffers && !pod.Draining } // older pods lack this duty
	hasTrends := func(pod *fleet.Info) bool { return counts(pod) && len(pod.Trends) > 0 }
	return duty.Duty{On: duty.OnePod(hasTrends, counts), Interval: trendInterval, Run: h.countBacklogs}
}

func (h *podHost) countBacklogs(ctx context.Context) time.Duration {
	if !slices.ContainsFunc(h.pod.DutyStatus().View.All, func(peer *fleet.Peer) bool { return peer.Status.Backlog }) {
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
			next.byQueue[q.Name] = slices.Concat(q.Trend[max(0, len(q.Trend)-trendLength+1):], []int{due})
		}
	}
	h.trends.Store(next)
	return duty.AfterInterval
}

// describeTrends returns the trends for a heartbeat. They end when the pod misses a count.
func (h *podHost) describeTrends() map[string][]int {
	t := h.trends.Load()
	if t == nil || (h.scheduler.clock.StoreTime()-t.counted).Duration() > trendInterval+time.Minute {
		return nil
	}
	return t.byQueue
}
