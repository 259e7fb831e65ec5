package core

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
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
		if err := s.createQueue(ctx, key); err != nil {
			return err
		}
	}
	s.queues.checked.Store(queue, now)
	return nil
}

// createQueue creates a queue's record unless another client has. The first tasks of a queue often
// arrive together, so the write shares batches and is resent like the tasks' own writes. It
// needs no migration check, because the record only names a queue and the task's write is checked.
func (s *Scheduler) createQueue(ctx context.Context, key string) error {
	stripes, err := s.client.Initialize(ctx)
	if err != nil {
		return err
	}
	op := Op{Old: Record{Key: key, Stripe: StripeOf(key, stripes)}, New: Record{State: []byte("{}")}}
	result, err := s.client.Resolve(ctx, &op)
	if errors.Is(result.Err, ErrConflict) {
		return nil
	}
	return errors.Join(err, result.Err)
}
