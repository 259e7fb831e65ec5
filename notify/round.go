package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A round is the sending phase of one run. It sends to all receivers concurrently, and repeats the
// check while any of them is busy, so that a slow receiver does not delay the alerts of the others.
type round struct {
	n *Notifier

	// gate keeps deliveries from saving a partly checked state. A check holds it exclusively. A
	// delivery holds it for reading, except while it waits for its receiver.
	gate sync.RWMutex
	m    *state
}

// deliver sends the queued notices.
func (n *Notifier) deliver(ctx context.Context, m *state) error {
	r := &round{n: n, m: m}
	maps.DeleteFunc(m.Deliveries, func(name string, _ openDeliveries) bool {
		return !slices.ContainsFunc(n.config.Receivers, func(configured Receiver) bool { return configured.Name == name })
	})
	var deliveries []*delivery
	for _, receiver := range n.destinations() {
		deliveries = append(deliveries, &delivery{round: r, r: receiver, limit: maxNotices})
	}
	errs := []error{r.run(ctx, deliveries)}
	for _, d := range deliveries {
		if err := d.report(); err != nil {
			errs = append(errs, fmt.Errorf("receiver %s: %w", d.r.Name, err))
		}
	}
	return errors.Join(errors.Join(errs...), r.saveQueues(ctx))
}

// run returns when all deliveries have ended. Its error is that of the last repeated check.
func (r *round) run(ctx context.Context, deliveries []*delivery) (err error) {
	deadline := time.Now().Add(phaseTime)
	busy := map[*delivery]bool{}
	ended := make(chan *delivery, len(deliveries))
	startIdle := func(limit time.Duration) {
		for _, d := range deliveries {
			if busy[d] {
				continue
			}
			busy[d] = true
			d.deadline = time.Now().Add(limit)
			go func() {
				d.err = d.flush(ctx)
				ended <- d
			}()
		}
	}

	startIdle(phaseTime)
	nextCheck := time.After(checkInterval)
	for len(busy) > 0 {
		select {
		case d := <-ended:
			delete(busy, d)
		case <-nextCheck:
			err = r.checkAgain(ctx)
			if err == nil { // otherwise another pod or backend may own the queues
				startIdle(max(time.Until(deadline), time.Second))
			}
			if time.Now().Before(deadline) {
				nextCheck = time.After(checkInterval)
			}
		}
	}
	if errors.Is(err, errTakenOver) {
		return nil
	}
	return err
}

// checkAgain performs a check on a new copy of the state, which is discarded if the check fails.
func (r *round) checkAgain(ctx context.Context) error {
	r.gate.Lock()
	defer r.gate.Unlock()
	if err := r.saveQueues(ctx); err != nil {
		return err
	}
	m, err := r.n.check(ctx, r.m)
	if err == nil {
		r.m = m
	}
	return err
}

// saveQueues writes the queues if they have changed.
func (r *round) saveQueues(ctx context.Context) error {
	if !r.m.dirty && len(r.m.delivered) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
	defer cancel()
	return r.n.save(ctx, r.m)
}

// send sends a delivery's message, and allows checks in the meantime.
func (r *round) send(ctx context.Context, receiver *Receiver, msg *Message) error {
	r.gate.RUnlock()
	defer r.gate.RLock()
	_, err := r.n.send(ctx, receiver, msg)
	return err
}

// sleep pauses a delivery, and allows checks in the meantime.
func (r *round) sleep(ctx context.Context, d time.Duration) error {
	r.gate.RUnlock()
	defer r.gate.RLock()
	ctxtime.Sleep(ctx, d)
	return context.Cause(ctx)
}
