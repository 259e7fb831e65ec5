package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/request"
)

// An EnqueueResult is the result of [Scheduler.EnqueueAll] for one task.
type EnqueueResult struct {
	Enqueued

	Err error `json:"-"` // the error that [Scheduler.Enqueue] would return
}

// EnqueueAll stores many tasks in few writes. It returns one result for each task, in the order of
// the tasks. Each task is stored independently of the others, and the error joins the first 100 of
// their errors.
//
// Tasks with the same ID, and the tasks of a group with a limit of 1, are stored one after another
// in the order given. If one of those is not stored, neither are the [Task.Ordered] tasks after it
// in its group, so that the caller can repeat the call without changing their order.
func (s *Scheduler) EnqueueAll(ctx context.Context, tasks []Task) ([]EnqueueResult, error) {
	if s.opts.OnEnqueue != nil {
		tasks = slices.Clone(tasks)
	}
	results := s.enqueueWithHook(ctx, tasks)
	var errs errorList
	for i := range results {
		if err := results[i].Err; err != nil {
			errs.add(fmt.Errorf("task %d of %d: %w", i+1, len(tasks), err))
		}
	}
	return results, errs.err()
}

// enqueueWithHook stores tasks, after Options.OnEnqueue has had the chance to change them.
func (s *Scheduler) enqueueWithHook(ctx context.Context, tasks []Task) []EnqueueResult {
	var done func([]EnqueueResult)
	if s.opts.OnEnqueue != nil && len(tasks) > 0 {
		done = s.opts.OnEnqueue(ctx, tasks)
	}
	batch := newTaskBatch(s, tasks)
	batch.store(ctx)
	if done != nil {
		done(batch.results)
	}
	return batch.results
}

// batchWorkers is the number of concurrent calls that keeps the client's shared writes full.
const batchWorkers = 512

// A taskBatch stores tasks through concurrent calls, which the client combines into a few writes.
type taskBatch struct {
	scheduler *Scheduler
	tasks     []Task
	results   []EnqueueResult

	// A write is not atomic, so a task is sent in a later round than the tasks that must precede it.
	rounds   [][]int     // positions in tasks
	previous map[int]int // the position of the task before it in its group, if that group runs in sequence
	blocked  []bool      // the task or one before it in its group has an error
}

func newTaskBatch(s *Scheduler, tasks []Task) *taskBatch {
	b := &taskBatch{scheduler: s, tasks: tasks, results: make([]EnqueueResult, len(tasks)), previous: map[int]int{}}
	b.blocked = make([]bool, len(tasks))
	type taskName struct{ handler, id string }
	type groupEnd struct{ position, nextRound int }
	nextRoundOfID := map[taskName]int{}
	groups := map[string]groupEnd{}
	for i := range tasks {
		task := &tasks[i]
		name := taskName{task.Handler, task.ID}
		round := nextRoundOfID[name]
		if task.runsInSequence() {
			end, follows := groups[task.Group]
			if follows {
				b.previous[i] = end.position
			}
			round = max(round, end.nextRound)
			groups[task.Group] = groupEnd{position: i, nextRound: round + 1}
		}
		if task.ID != "" {
			nextRoundOfID[name] = round + 1
		}
		if round == len(b.rounds) {
			b.rounds = append(b.rounds, nil)
		}
		b.rounds[round] = append(b.rounds[round], i)
	}
	return b
}

// runsInSequence reports whether the task is in a group that runs one task at a time.
func (t *Task) runsInSequence() bool {
	if t.Group == "" {
		return false
	}
	return t.definition().ConcurrencyLimit() == 1 || t.GroupRate.Starts == 1
}

func (b *taskBatch) store(ctx context.Context) {
	if len(b.tasks) > 1 {
		// A new client would otherwise read the metadata once for each worker. The workers report errors.
		_, _ = b.scheduler.client.Initialize(ctx)
	}
	for _, round := range b.rounds {
		var ticket request.SharedTicket
		var taken atomic.Int64
		work := func() {
			for n := int(taken.Add(1)); n <= len(round); n = int(taken.Add(1)) {
				b.storeTask(ctx, round[n-1], &ticket)
			}
		}
		var workers sync.WaitGroup
		for range min(len(round), batchWorkers) - 1 {
			workers.Go(work)
		}
		work()
		workers.Wait()
	}
}

var errEarlierTask = errors.New("enqueue task: the task was not sent, because an earlier task of its group has an error; enqueue both again")

func (b *taskBatch) storeTask(ctx context.Context, i int, ticket *request.SharedTicket) {
	result := &b.results[i]
	before, follows := b.previous[i]
	afterError := follows && b.blocked[before]
	if afterError && b.tasks[i].Ordered {
		result.Err = errEarlierTask
	} else {
		result.Enqueued, result.Err = b.scheduler.enqueue(ctx, &b.tasks[i], ticket)
	}
	b.blocked[i] = afterError || result.Err != nil
}
