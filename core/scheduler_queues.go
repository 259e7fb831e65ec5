package core

import (
	"context"
	"errors"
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
	stripes, err := s.stripeCount(ctx)
	if err != nil {
		return err
	}
	key := queuePrefix + queue
	rec, err := s.calls.get(ctx, key)
	if err != nil {
		return err
	}
	if rec.Version == 0 {
		op := Op{Old: Record{Key: key, Stripe: StripeOf(key, stripes)}, New: Record{State: []byte("{}")}}
		r, err := applyFunc(s.calls.apply).resolve(ctx, &op, nil)
		if err = errors.Join(err, r.Err); err != nil && !errors.Is(err, ErrConflict) {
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
