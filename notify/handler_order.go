package notify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// maxIdleReads limits how many delivery jobs are read in one check although no notice waits for them.
const maxIdleReads = 100

// openDeliveries maps a [Notice.Job] to the delivery job that carries its latest notice to a handler.
// Delivery jobs run and retry independently, so later notices stay queued until that job has ended.
type openDeliveries map[string]string

// deliveryID returns the ID of the job that passes a message to the receiver's handler.
func (r *Receiver) deliveryID(m *Message) string {
	return JobID + ":" + r.Handler + ":" + m.ID
}

// recordDelivery dequeues a message whose delivery job exists.
func (d *delivery) recordDelivery(ctx context.Context, msg *Message) error {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	open := d.m.Deliveries[d.r.Name]
	for i := range msg.Notices {
		open = lazymap.Set(open, msg.Notices[i].Job, d.r.deliveryID(msg))
	}
	d.m.Deliveries = lazymap.Set(d.m.Deliveries, d.r.Name, open)
	d.m.dequeue(d.r.Name, len(msg.Notices))
	return d.saveBatches(ctx)
}

// saveBatches writes a changed queue, so that a pod that takes over forms the same messages and finds
// their jobs. Single notices always do, so they are saved with the round. The caller holds d.m.mu.
func (d *delivery) saveBatches(ctx context.Context) error {
	d.m.dirty = true
	if d.r.Each {
		return nil
	}
	return d.saveQueues(ctx)
}

// mustWait reports whether the message could overtake an earlier notice about one of its jobs.
func (d *delivery) mustWait(msg *Message) bool {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	open := d.m.Deliveries[d.r.Name]
	return slices.ContainsFunc(msg.Notices, func(n Notice) bool { return open[n.Job] != "" })
}

// promoteReady moves the first notice of each job without an open delivery to the front of the
// queue. It reports whether there is such a notice.
func (d *delivery) promoteReady(ctx context.Context) (bool, error) {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	p, open := d.m.Pending[d.r.Name], d.m.Deliveries[d.r.Name]
	seen := map[string]bool{}
	var ready, waiting []Notice
	for i := p.Refused; i < len(p.Notices); i++ {
		job := p.Notices[i].Job
		if seen[job] || open[job] != "" {
			waiting = append(waiting, p.Notices[i])
		} else {
			ready = append(ready, p.Notices[i])
		}
		seen[job] = true
	}
	if len(ready) == 0 {
		return false, nil
	}
	p.Notices = slices.Concat(p.Notices[:p.Refused], ready, waiting)
	p.Batch, p.Bare = len(ready), false
	return true, d.saveBatches(ctx)
}

// forgetEnded removes the receiver's open deliveries that have ended.
func (d *delivery) forgetEnded(ctx context.Context) error {
	ids := d.m.deliveriesToRead(d.r.Name)
	if len(ids) == 0 {
		return nil
	}
	ended, err := d.readEnded(ctx, ids)
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	maps.DeleteFunc(d.m.Deliveries[d.r.Name], func(_, id string) bool { return ended[id] })
	d.m.dirty = d.m.dirty || len(ended) > 0
	return err
}

// deliveriesToRead returns the IDs of the open deliveries for which notices wait, and of a few others.
func (m *state) deliveriesToRead(receiver string) map[string]bool {
	notices := m.queue(receiver).Notices
	m.mu.Lock()
	defer m.mu.Unlock()
	open := m.Deliveries[receiver]
	ids := map[string]bool{}
	for _, id := range open {
		if len(ids) == maxIdleReads {
			break
		}
		ids[id] = true
	}
	for i := range notices {
		if id := open[notices[i].Job]; id != "" {
			ids[id] = true
		}
	}
	return ids
}

// readEnded returns the delivery jobs that will not call the receiver's handler again. It allows
// checks in the meantime, and leaves half of the delivery's time for sending.
func (d *delivery) readEnded(ctx context.Context, ids map[string]bool) (map[string]bool, error) {
	d.gate.RUnlock()
	defer d.gate.RLock()
	deadline := time.Now().Add(time.Until(d.deadline) / 2)
	ended := map[string]bool{}
	for id := range ids {
		if time.Now().After(deadline) {
			break
		}
		j, err := d.n.s.Job(ctx, id)
		if errors.Is(err, core.ErrMigrating) {
			continue // the job may still arrive from the old backend
		}
		gone := errors.Is(err, core.ErrNotFound)
		if err != nil && !gone {
			return ended, err
		}
		if gone || j.Handler != d.r.Handler || j.Finished {
			ended[id] = true
		}
	}
	return ended, nil
}
