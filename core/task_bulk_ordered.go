package core

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/taskindex"
)

// maxOrderedRound is the number of ordered tasks that are removed before their lanes are read again.
const maxOrderedRound = 5 * maxChangeTasks

// removeOrdered removes the matching ordered tasks of some lanes, from the last task to the first. In
// any other order, removing a task would let a later one start before the change reaches it. It
// returns false if it has stopped early because the call has changed enough tasks.
//
// A write of several tasks is not atomic, and the head of a lane can move. Each round therefore
// reads the lanes again, and removes at most the later half of each.
func (b *bulkChange) removeOrdered(ctx context.Context, lanes []lane.ID) (complete bool, err error) {
	if len(lanes) == 0 {
		return true, nil
	}
	index, err := taskindex.Open(ctx, b.scheduler.client, b.now)
	if err != nil {
		return false, err
	}
	tried := map[string]bool{}
	for len(lanes) > 0 {
		if b.result.Tasks >= maxChangeTasks {
			return false, nil
		}
		var keys []string
		var unfinished []lane.ID
		for len(lanes) > 0 && len(keys) < maxOrderedRound {
			tasks, err := index.OrderedTasks(ctx, lanes[0])
			if err != nil {
				return false, err
			}
			tasks = slices.DeleteFunc(tasks, func(task taskindex.Task) bool { return tried[task.Key] || !b.mayChange(&task) })
			kept := max(len(tasks)/2, len(tasks)-maxOrderedRound)
			for _, task := range slices.Backward(tasks[kept:]) {
				keys = append(keys, task.Key)
				tried[task.Key] = true
			}
			if kept > 0 {
				unfinished = append(unfinished, lanes[0])
			}
			lanes = lanes[1:]
		}
		if err := b.change(ctx, keys); err != nil {
			return false, err
		}
		lanes = append(unfinished, lanes...)
	}
	return true, nil
}

// maxRetryRounds is the number of consecutive writes after which a call stops retrying ordered tasks.
const maxRetryRounds = 250

// retryInOrder retries the failed tasks after the search's cursor in the order that they had in their groups.
// Retried tasks leave that list, so the next call continues from the same cursor.
func (b *bulkChange) retryInOrder(ctx context.Context, search *taskindex.Search) error {
	index, err := taskindex.Open(ctx, b.scheduler.client, b.now)
	if err != nil {
		return err
	}
	keys, err := index.FailedInOrder(ctx, search.After, search.Matches)
	if err != nil {
		return err
	}
	writes := 0
	for batch := range slices.Chunk(keys, changeBatch) {
		enough := writes >= maxRetryRounds || b.result.Tasks >= maxChangeTasks || b.result.Scanned >= maxChangeScan
		if enough && b.result.Tasks > 0 {
			b.result.After = b.resume
			return nil
		}
		rounds, _, err := b.planRetries(ctx, batch)
		if err != nil {
			return err
		}
		for _, round := range rounds {
			if err := b.change(ctx, round); err != nil {
				return err
			}
		}
		writes += len(rounds)
		b.result.Scanned += len(batch)
	}
	return nil
}

// planRetries divides the selected tasks into rounds with at most one ordered task of each group, because
// the tasks of one write can become visible in any order. It also reports whether any task is ordered.
func (b *bulkChange) planRetries(ctx context.Context, keys []string) (rounds [][]string, ordered bool, err error) {
	planned := map[string]int{} // ordered tasks, by group
	for batch := range slices.Chunk(keys, changeBatch) {
		requests := b.requestsFor(ctx, batch)
		if err := b.scheduler.requests.DoAll(ctx, requests, true); err != nil {
			return nil, false, err
		}
		for i, req := range requests {
			if isLeftAlone(req) {
				continue
			}
			if req.Err != nil {
				return nil, false, req.Err
			}
			round := 0
			if req.Spec.Ordered {
				round = planned[req.Spec.Group]
				planned[req.Spec.Group]++
			}
			if round == len(rounds) {
				rounds = append(rounds, nil)
			}
			rounds[round] = append(rounds[round], batch[i])
		}
	}
	return rounds, len(planned) > 0, nil
}
