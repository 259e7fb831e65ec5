package core

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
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
	now := s.clock.Now().Mono
	if v, ok := s.queues.checked.Load(queue); ok {
		if at, _ := v.(time.Duration); now-at < queueRecheck {
			return nil
		}
	}
	key := keyspace.QueuePrefix + queue
	rec, err := s.client.Get(ctx, key)
	if err != nil {
		return err
	}
	if rec.Version == 0 {
		create := storeio.Update{Keys: []string{key}, Guard: storeio.Unguarded, Change: createQueue}
		if err := s.client.Update(ctx, create); err != nil {
			return err
		}
	}
	s.queues.checked.Store(queue, now)
	return nil
}

// registeredQueues returns the names of up to MaxBatch queues that tasks have used, and the default
// queue.
func (s *Scheduler) registeredQueues(ctx context.Context) ([]string, error) {
	recs, err := s.store.List(ctx, ListQuery{Prefix: keyspace.QueuePrefix, Limit: MaxBatch})
	names := []string{DefaultQueue}
	for i := range recs {
		names = append(names, strings.TrimPrefix(recs[i].Key, keyspace.QueuePrefix))
	}
	return names, err
}

// createQueue is the change function that creates a queue's record unless another client has.
func createQueue(_ int, rec *Record, _ *meta.Move) (*Op, error) {
	if rec.Version != 0 {
		return storeio.NoWrite()
	}
	return &Op{New: Record{State: []byte("{}")}}, nil
}
