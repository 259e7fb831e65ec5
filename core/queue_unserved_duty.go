package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

const (
	unservedDelay    = 10 * time.Second // allows the pods of other queues to start
	unservedInterval = time.Minute
)

// otherQueues lists the queues outside [Options.Queues] in which a Scheduler has stored work. The pods of a
// queue report its unserved work, so nobody else would report a queue without pods.
type otherQueues struct {
	examples sync.Map // maps each queue to the job ID of one job or task
	added    chan struct{}
}

// noteQueue is called for each job and task that s stores.
func (s *Scheduler) noteQueue(job *jobdef.Job) {
	queue := job.QueueName()
	if slices.Contains(s.opts.Queues, queue) {
		return
	}
	if _, known := s.elsewhere.examples.Load(queue); !known {
		s.elsewhere.examples.Store(queue, job.ID)
		clock.Signal(s.elsewhere.added)
	}
}

// unservedQueueDuty reports the queues without a pod in which this pod has stored work.
func (h *podHost) unservedQueueDuty() duty.Duty {
	s := h.scheduler
	report := func(ctx context.Context) time.Duration {
		view := h.pod.Status().Duty().View
		for key, example := range s.elsewhere.examples.Range {
			queue, _ := key.(string)
			id, _ := example.(string)
			if view == nil || len(view.Pods[queue]) > 0 {
				continue
			}
			switch job, err := s.Job(ctx, id); {
			case errors.Is(err, ErrNotFound), err == nil && (job.Done() || job.internal().QueueName() != queue):
				s.elsewhere.examples.Delete(queue) // the next work in the queue becomes its example
			case err == nil:
				h.notifier.Emit(Event{
					Kind:    EventUnserved,
					Time:    s.clock.StoreTime().Time(),
					Trigger: Trigger{Job: id},
					Err:     fmt.Errorf("no live pod serves the queue %q of %s; add it to the queues of this pod, which are %q", queue, id, s.opts.Queues),
				})
			}
		}
		return duty.AfterInterval
	}
	return duty.Duty{On: duty.PodsWithSession, Interval: unservedInterval, Wake: s.elsewhere.added, WakeDelay: unservedDelay, Run: report}
}
