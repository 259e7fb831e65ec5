package core

import (
	"context"
	"strings"
	"sync"
	"time"
)

// queueRecheck is how long a client assumes that the record of a queue still exists.
const queueRecheck = time.Minute

// taskQueues remembers when a client last saw the record of each queue that it uses for tasks.
//
// A listing skips tasks (R29), and the due index can only be read by queue name. Without these
// records, a survey could not find the tasks in a queue that no pod serves.
type taskQueues struct {
	checked sync.Map // queue name to monotonic time
}

// registerQueue creates the record of a task's queue if it is missing.
func (s *Scheduler) registerQueue(ctx context.Context, queue string) error {
	if queue == DefaultQueue {
		return nil
	}
	now := s.clock.now().mono
	if v, ok := s.queues.checked.Load(queue); ok {
		if at, _ := v.(time.Duration); now-at < queueRecheck {
			return nil
		}
	}
	key := queuePrefix + queue
	rec, err := s.calls.get(ctx, key)
	if err != nil {
		return err
	}
	if rec.Version == 0 {
		if err := s.calls.update(ctx, update{keys: []string{key}, guard: unguarded, change: createQueue}); err != nil {
			return err
		}
	}
	s.queues.checked.Store(queue, now)
	return nil
}

// registeredQueues returns the names of up to MaxBatch queues that tasks have used, and the default
// queue.
func (s *Scheduler) registeredQueues(ctx context.Context) ([]string, error) {
	recs, err := s.store.List(ctx, ListQuery{Prefix: queuePrefix, Limit: MaxBatch})
	names := []string{DefaultQueue}
	for i := range recs {
		names = append(names, strings.TrimPrefix(recs[i].Key, queuePrefix))
	}
	return names, err
}

// createQueue is the change function that creates a queue's record unless another client has.
func createQueue(_ int, rec *Record, _ *move) (*Op, error) {
	if rec.Version != 0 {
		return noWrite()
	}
	return &Op{New: Record{State: []byte("{}")}}, nil
}
