package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// MaxEnqueue is the number of tasks that one request can enqueue. It bounds the response, which has a
// result for each task.
const MaxEnqueue = 1000

// CheckBatchSize rejects a request with more than [MaxEnqueue] tasks.
func CheckBatchSize(tasks int) error {
	if tasks <= MaxEnqueue {
		return nil
	}
	return &core.FieldError{
		Field: "tasks", Problem: fmt.Sprintf("the request has %d tasks", tasks), Remedy: fmt.Sprintf("send at most %d at a time", MaxEnqueue),
	}
}

// EnqueueChecked enqueues the tasks that pass a check, and returns a result for every task. The function
// check receives the index of a task, and may modify that task. As in [core.Scheduler.EnqueueAll], a rejected
// task keeps out the later ordered tasks of its group.
func EnqueueChecked(ctx context.Context, s *core.Scheduler, tasks []core.Task, check func(i int) error) []core.EnqueueResult {
	results := make([]core.EnqueueResult, len(tasks))
	var valid []core.Task
	var positions []int             // index in tasks of each valid task
	incomplete := map[string]bool{} // groups with a rejected task
	for i := range tasks {
		t, err := &tasks[i], check(i)
		switch {
		case err != nil:
			results[i].Err = err
			incomplete[t.Group] = t.Group != ""
		case t.Ordered && incomplete[t.Group]:
			results[i].Err = &core.FieldError{
				Field: "ordered", Problem: "an earlier task of the group was rejected", Remedy: "correct that task, and enqueue both again",
			}
		default:
			valid, positions = append(valid, *t), append(positions, i)
		}
	}
	stored, _ := s.EnqueueAll(ctx, valid) // the results hold the errors
	for k, i := range positions {
		results[i] = stored[k]
	}
	return results
}

// EnqueueBatch is like [core.Scheduler.EnqueueAll], but it applies [Local.CheckTask] to each task. The
// error concerns only the request as a whole, in which case nothing was stored.
func (l *Local) EnqueueBatch(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
	if err := CheckBatchSize(len(tasks)); err != nil {
		return nil, err
	}
	return EnqueueChecked(ctx, l.Scheduler, tasks, func(i int) error {
		if l.CheckTask == nil {
			return nil
		}
		return l.CheckTask(&tasks[i])
	}), nil
}

// EnqueueBatch calls the server's method of the same name. If the error is [core.ErrUncertain], any of the
// tasks may have been stored.
func (c *Client) EnqueueBatch(ctx context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
	results, err := get[[]core.EnqueueResult](ctx, c, "EnqueueBatch", tasks)
	if err == nil && len(results) != len(tasks) {
		return nil, errors.New("the server's response lacks the results of some tasks; use the same version of belfry as the server")
	}
	return results, err
}

// BatchLen returns how many of the first tasks fit into one call of EnqueueBatch.
func BatchLen(tasks []core.Task) (n int) {
	for size := 0; n < min(len(tasks), MaxEnqueue) && size < maxPutBytes; n++ {
		size += tasks[n].Payload.Len()
	}
	return n
}
