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
