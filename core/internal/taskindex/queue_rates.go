package taskindex

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// applyQueueRates finds the queues whose tasks wait for the queue's rate, so that none of them is runnable.
func (c *counter) applyQueueRates(ctx context.Context) error {
	for queue, counts := range c.queues {
		override := c.overrides.OfQueue(queue, c.now)
		rate := override.Rate
		if rate.IsZero() || counts.Runnable == 0 {
			continue
		}
		rec, err := c.client.Get(ctx, keyspace.GroupPrefix+keyspace.QueueRateGroup(queue))
		if err != nil {
			return err
		}
		state, _ := semaphore.Decode(&rec) // an unreadable record has no members
		started, _ := state.Override.Within(rate, c.now)
		nearlyFull := 4*started >= 3*rate.Starts // a pod that has just got its permits has no demand
		if nearlyFull || state.WaitsForPermits(c.isLive) {
			counts.Throttled = true
			counts.NextStart = state.NextStart(override, c.now)
			counts.Runnable = 0
		}
	}
	return nil
}
