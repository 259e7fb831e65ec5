// Package outbox passes the runs that a job has triggered to its downstream jobs. An entry stays in the
// upstream job's record until the downstream job has stored a receipt, so a delivery can be repeated but
// not lost. Package step defines both sides (R24).
package outbox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Request applies one event to a job that the pod need not hold.
type Request struct {
	Verb   string // describes the request in error messages
	Job    string
	Server string // the store server that must apply the request; empty means any
	Event  step.Event
}

// A Reply describes the job as the last attempt of a request left it.
type Reply struct {
	Spec  *jobdef.Spec // nil if the job does not exist or was not read
	After step.State
}

// Config holds what a courier needs from its pod.
type Config struct {
	Client     *storeio.Client
	Listener   report.Listener
	Request    func(context.Context, Request) (Reply, error)
	Unreadable func(key string, err error)
}

const lockCount = 64

// A Courier delivers the outboxes of one pod. It is safe for concurrent use.
type Courier struct {
	config Config
	locks  [lockCount]chan struct{} // by downstream job, because concurrent deliveries to one job would conflict
}

// New returns the courier of a pod.
func New(config Config) *Courier {
	c := &Courier{config: config}
	for i := range c.locks {
		c.locks[i] = make(chan struct{}, 1)
	}
	return c
}

const (
	// minDeliveryBackoff is the shortest wait before a rejected delivery is repeated.
	minDeliveryBackoff = 50 * clock.Millisecond

	// settledAfter is the age at which a write is visible to every read, with a margin for clock
	// skew.
	settledAfter = 10 * clock.Second
)

// Deliver delivers a job's outbox, and returns the acknowledgement for its record, or nil after a failure.
// Entries that are not acknowledged stay in the outbox, and the next pod that reads the record repeats them.
// server is the store server that has committed the outbox.
func (c *Courier) Deliver(ctx context.Context, server string, spec *jobdef.Spec, node step.ChainNode, outbox *step.ChainState) *step.DeliveryAck {
	ctx, cancel := context.WithTimeout(ctx, step.RedeliverAfter.Duration())
	defer cancel()
	for i := range outbox.Outbox {
		node.Next = append(node.Next, outbox.Outbox[i].To...)
	}
	node.Next = slices.Compact(slices.Sorted(slices.Values(node.Next)))
	graph, err := c.readChain(ctx, spec.ID, node)
	if err != nil {
		return nil
	}

	ack := &step.DeliveryAck{Accepted: map[string]clock.Micros{}}
	all := graph.Deliveries(spec, outbox)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		reply := c.deliver(ctx, server, id, all[id], ack)
		if reply != nil && len(reply.Spec.Requires) > 0 { // the delivery may have filled the join
			graph[id] = step.ChainNodeOf(reply.Spec, &reply.After)
		}
	}
	ack.Joins = graph.CheckJoins(spec.ID, outbox.Sent)
	return ack
}

// Acknowledge writes the result of Deliver to the record of a job that the pod does not hold.
func (c *Courier) Acknowledge(ctx context.Context, id string, ack *step.DeliveryAck) {
	ctx, cancel := context.WithTimeout(ctx, step.RedeliverAfter.Duration())
	defer cancel()
	_, _ = c.config.Request(ctx, newAck(id, ack))
}

func newAck(id string, ack *step.DeliveryAck) Request {
	return Request{Verb: "acknowledge the downstream runs of", Job: id, Event: step.Event{Type: step.EventDeliveryAck, Ack: ack}}
}

// deliver sends a delivery to one downstream job and adds the result to ack. The request is bound
// to the server that stored the outcome, because a failover may have lost that write. It returns
// nil if the request failed.
func (c *Courier) deliver(ctx context.Context, server, id string, delivery *step.Delivery, ack *step.DeliveryAck) *Reply {
	lock := c.locks[keyspace.Hash(id)%lockCount]
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return nil
	}

	request := Request{Verb: "run", Job: id, Server: server, Event: step.Event{Type: step.EventDelivery, Delivery: delivery}}
	reply, err := c.config.Request(ctx, request)
	if err == nil && needsEviction(reply.After.Chain, delivery) {
		c.findEvictable(ctx, server, id, reply.After.Chain.Receipts, delivery)
		reply, err = c.config.Request(ctx, request)
	}
	if len(delivery.Runs) > 0 {
		c.addToAck(ack, id, delivery, &reply, err)
	}
	if err != nil {
		return nil
	}
	return &reply
}

// addToAck records which runs of a delivery were accepted, and when to send the others again.
func (c *Courier) addToAck(ack *step.DeliveryAck, id string, delivery *step.Delivery, reply *Reply, err error) {
	now := c.config.Client.Clock.Now().Store
	last := &delivery.Runs[len(delivery.Runs)-1]
	wait := deliveryBackoff(now - delivery.Runs[0].ID)
	switch chain := reply.After.Chain; {
	case errors.Is(err, errs.ErrNotFound):
		c.dropUndeliverable(id, delivery, ack, err)
	case errors.Is(err, errs.ErrMigrating): // the downstream job has not arrived yet
	case err != nil:
		if reply.Spec != nil && reply.Spec.Problem != nil {
			c.config.Unreadable(keyspace.JobPrefix+id, reply.Spec.Problem) // another pod may be able to read it
		}
		return
	case chain != nil:
		ack.Accepted[id] = chain.Receipt(delivery.From)
		ack.Floor = max(ack.Floor, chain.Floor)
		if !reply.After.QueueFull() && delivery.Sent <= chain.Floor {
			wait = minDeliveryBackoff // only the sequence number was too old
		}
	}
	if ack.Accepted[id] < last.ID {
		ack.Backoff = wait + deliveryJitter(delivery.From, now, wait)
	}
}

// deliveryBackoff returns the delay before a refused delivery is sent again. The outbox stores no
// count of attempts, so the delay grows with the age of the oldest undelivered run instead.
func deliveryBackoff(age clock.Micros) clock.Micros {
	return min(max(minDeliveryBackoff, age/8), step.RedeliverAfter/2)
}

// deliveryJitter returns a delay below limit that differs between upstream jobs, so that the jobs
// that wait for one downstream job do not all try again at once.
func deliveryJitter(upstream string, now, limit clock.Micros) clock.Micros {
	return clock.Micros(keyspace.Mix(keyspace.Hash(upstream)^uint64(now)) % uint64(limit))
}

// needsEviction reports whether a downstream job has no room for the receipt of a delivery.
func needsEviction(chain *step.ChainState, delivery *step.Delivery) bool {
	if chain == nil || chain.Receipt(delivery.From) != 0 {
		return false
	}
	return len(chain.Receipts) >= simswitch.MaxReceipts && delivery.Sent > chain.Floor
}

// dropUndeliverable acknowledges and logs the runs of a downstream job that does not exist. Recent
// entries stay in the outbox, because a stale read can miss a job that was just created.
func (c *Courier) dropUndeliverable(id string, delivery *step.Delivery, ack *step.DeliveryAck, err error) {
	now := c.config.Client.Clock.Now().Store
	for i := range delivery.Runs {
		r := &delivery.Runs[i]
		if now-r.ID < 2*clock.Second && len(delivery.Runs) < simswitch.MaxOutbox/2 {
			return
		}
		ack.Accepted[id] = r.ID
		after := r.Origin.Trigger()
		c.config.Listener.Emit(jobtype.Event{
			Kind:    jobtype.EventStore,
			Time:    now.Time(),
			Trigger: after,
			Err:     fmt.Errorf("after %s: %w: %w", after, errs.ErrDownstreamNotRun, err),
		})
	}
}

// findEvictable adds to delivery the older receipts of job id that can be evicted. It first writes
// each acknowledgement to the upstream job, in case the pod that should have written it has died.
func (c *Courier) findEvictable(ctx context.Context, server, id string, receipts []step.DeliveryReceipt, delivery *step.Delivery) {
	for _, receipt := range receipts {
		if 2*len(delivery.Evict) >= len(receipts) {
			return
		}
		ack := newAck(receipt.Job, &step.DeliveryAck{Accepted: map[string]clock.Micros{id: receipt.ID}})
		ack.Server = server
		reply, err := c.config.Request(ctx, ack)
		if err != nil {
			continue
		}

		chain := reply.After.Chain
		now := c.config.Client.Clock.Now().Store
		switch {
		case chain != nil && chain.Newest >= receipt.ID:
			delivery.Evict = append(delivery.Evict, receipt)
			delivery.Floor = max(delivery.Floor, chain.Sent)
		case now-receipt.ID > settledAfter: // the upstream record is gone
			delivery.Evict = append(delivery.Evict, receipt)
			delivery.Floor = max(delivery.Floor, now+clock.FromDuration(clock.MaxSkew))
		}
	}
}
