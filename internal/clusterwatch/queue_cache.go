package clusterwatch

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// MaxQueueReuse is the longest time for which a reading of the queues is reused.
const MaxQueueReuse = 2 * time.Second

// A queueCache reads the status of all queues on demand. The viewers and scrapes of all scopes share
// one reading.
type queueCache struct {
	s        *core.Scheduler
	readLock chan struct{} // held by the goroutine that reads the queues; guards the fields below

	queues  []core.QueueStatus
	expires time.Time
}

func newQueueCache(s *core.Scheduler) *queueCache {
	return &queueCache{s: s, readLock: make(chan struct{}, 1)}
}

// get returns the queues that access may view. The caller must not modify their Unserved lists.
func (c *queueCache) get(ctx context.Context, access core.Access) ([]core.QueueStatus, error) {
	all, err := c.all(ctx)
	hidden := func(q core.QueueStatus) bool { return !access.AllowsQueue(core.RoleViewer, q.Name) }
	return slices.DeleteFunc(slices.Clone(all), hidden), err
}

// all returns the status of every queue, whatever the access of ctx. The caller must not modify it.
func (c *queueCache) all(ctx context.Context) ([]core.QueueStatus, error) {
	select {
	case c.readLock <- struct{}{}:
		defer func() { <-c.readLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if time.Now().Before(c.expires) {
		return c.queues, nil
	}
	begin := time.Now()
	queues, err := c.s.Queues(core.WithAccess(ctx, core.Access{{Role: core.RoleViewer}}))
	if err != nil {
		return nil, err
	}
	reuse := min(ReuseTime(time.Since(begin)), MaxQueueReuse)
	c.queues = queues
	c.expires = time.Now().Add(reuse)
	return queues, nil
}
