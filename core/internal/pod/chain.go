package pod

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// minDeliveryBackoff is the shortest wait before a rejected delivery is repeated.
	minDeliveryBackoff = 50 * clock.Millisecond

	// settledAfter is the age at which a write is visible to every read, with a margin for clock skew.
	settledAfter = 10 * clock.Second

	deliveryLanes = 64
)

// lanes serialises a pod's deliveries to each downstream job. Concurrent deliveries to one job
// would conflict with each other.
type lanes [deliveryLanes]chan struct{}

func (l *lanes) of(job string) chan struct{} { return l[keyspace.Hash(job)%deliveryLanes] }

func newLanes() *lanes {
	var l lanes
	for i := range l {
		l[i] = make(chan struct{}, 1)
	}
	return &l
}

// deliverOutbox delivers a job's outbox in the background and acknowledges what was accepted. After
// any failure the entries stay in the outbox, and the next pod that reads the record repeats them.
func (g *Pod) deliverOutbox(j *heldJob, outbox *step.ChainState) {
	sp, server, node := j.spec, g.server.name, step.ChainNodeOf(j.spec, &j.st)
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, step.RedeliverAfter.Duration())
		defer cancel()
		for i := range outbox.Outbox {
			node.Next = append(node.Next, outbox.Outbox[i].To...)
		}
		node.Next = slices.Compact(slices.Sorted(slices.Values(node.Next)))
		graph, err := g.readChain(ctx, sp.ID, node)
		if err != nil {
			return
		}

		a := &step.DeliveryAck{Accepted: map[string]clock.Micros{}}
		all := graph.Deliveries(sp, outbox)
		for _, id := range slices.Sorted(maps.Keys(all)) {
			g.deliver(ctx, server, id, all[id], a)
		}
		g.inbox.call(func(now clock.Reading) { g.acknowledge(sp.ID, a, now) })
	})
}

// acknowledge writes the result of a delivery to the upstream job's record.
func (g *Pod) acknowledge(id string, a *step.DeliveryAck, now clock.Reading) {
	if j := g.jobs.byKey[keyspace.JobPrefix+id]; j != nil {
		j.events = append(j.events, step.Event{Type: step.EventDeliveryAck, Ack: a})
		g.requeue(j, now)
		return
	}
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, step.RedeliverAfter.Duration())
		defer cancel()
		_, _ = g.host.Request(ctx, newAck(id, a))
	})
}

func newAck(id string, a *step.DeliveryAck) Request {
	return Request{Verb: "acknowledge the downstream runs of", Job: id, Event: step.Event{Type: step.EventDeliveryAck, Ack: a}}
}

// readChain reads every job that is reachable from root, so that cycles can be detected.
func (g *Pod) readChain(ctx context.Context, root string, node step.ChainNode) (step.ChainGraph, error) {
	graph := step.ChainGraph{root: node}
	for next := slices.Clone(node.Next); len(next) > 0; {
		var keys []string
		for ; len(next) > 0 && len(keys) < storeio.PageSize; next = next[1:] {
			if _, seen := graph[next[0]]; !seen {
				graph[next[0]], keys = step.ChainNode{}, append(keys, keyspace.JobPrefix+next[0])
			}
		}
		if len(keys) == 0 {
			break
		}
		recs, err := g.store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if st, sp := step.DecodeRecord(&recs[i]); sp != nil && st.Mode != step.ModeDeleted {
				graph[sp.ID] = step.ChainNodeOf(sp, &st)
				next = append(next, graph[sp.ID].Next...)
			}
		}
	}
	return graph, nil
}

// deliver sends a delivery to one downstream job and adds the result to a. The request is bound to
// the server that stored the outcome, because a failover may have lost that write.
func (g *Pod) deliver(ctx context.Context, server, id string, d *step.Delivery, a *step.DeliveryAck) {
	select {
	case g.lanes.of(id) <- struct{}{}:
		defer func() { <-g.lanes.of(id) }()
	case <-ctx.Done():
		return
	}
	request := Request{Verb: "run", Job: id, Server: server, Event: step.Event{Type: step.EventDelivery, Delivery: d}}
	reply, err := g.host.Request(ctx, request)
	if f := reply.After.Chain; err == nil && f != nil && f.Receipt(d.From) == 0 && len(f.Receipts) >= rules.MaxReceipts && d.Sent > f.Floor {
		g.findEvictable(ctx, server, id, f.Receipts, d)
		reply, err = g.host.Request(ctx, request)
	}

	now, last := g.clock.Now().Store, &d.Runs[len(d.Runs)-1]
	wait := min(max(minDeliveryBackoff, (now-d.Runs[0].ID)/8), step.RedeliverAfter/2)
	switch f := reply.After.Chain; {
	case errors.Is(err, errs.ErrNotFound):
		g.dropUndeliverable(id, d, a, err)
	case errors.Is(err, errs.ErrMigrating): // the downstream job has not arrived yet
	case err != nil:
		if reply.Spec != nil && reply.Spec.Problem != nil {
			g.reportUnreadable(keyspace.JobPrefix+id, reply.Spec.Problem) // another pod may be able to read it
		}
		return
	case f != nil:
		a.Accepted[id], a.Floor = f.Receipt(d.From), max(a.Floor, f.Floor)
		if !reply.After.QueueFull() && d.Sent <= f.Floor {
			wait = minDeliveryBackoff // only the sequence number was too old
		}
	}
	if a.Accepted[id] < last.ID {
		a.Backoff = wait + clock.Micros(keyspace.Mix(keyspace.Hash(d.From)^uint64(now))%uint64(wait)) //nolint:gosec // both are positive
	}
}

// dropUndeliverable acknowledges and logs the runs of a downstream job that does not exist. Recent
// entries stay in the outbox, because a stale read can miss a job that was just created.
func (g *Pod) dropUndeliverable(id string, d *step.Delivery, a *step.DeliveryAck, err error) {
	now := g.clock.Now().Store
	for i := range d.Runs {
		r := &d.Runs[i]
		if now-r.ID < 2*clock.Second && len(d.Runs) < rules.MaxOutbox/2 {
			return
		}
		a.Accepted[id] = r.ID
		after := r.Origin.Trigger()
		g.host.Emit(Event{Kind: EventStore, Time: now.Time(), Trigger: after, Err: fmt.Errorf("after %s: %w: %w", after, errs.ErrDownstreamNotRun, err)})
	}
}

// findEvictable adds to d the older receipts of job id that can be evicted. It first writes each
// acknowledgement to the upstream job, in case the pod that should have written it has died.
func (g *Pod) findEvictable(ctx context.Context, server, id string, receipts []step.DeliveryReceipt, d *step.Delivery) {
	for _, t := range receipts {
		if 2*len(d.Evict) >= len(receipts) {
			return
		}
		ack := newAck(t.Job, &step.DeliveryAck{Accepted: map[string]clock.Micros{id: t.ID}})
		ack.Server = server
		reply, err := g.host.Request(ctx, ack)
		if err != nil {
			continue
		}
		switch f, now := reply.After.Chain, g.clock.Now().Store; {
		case f != nil && f.Newest >= t.ID:
			d.Evict, d.Floor = append(d.Evict, t), max(d.Floor, f.Sent)
		case now-t.ID > settledAfter: // the upstream record is gone
			d.Evict, d.Floor = append(d.Evict, t), max(d.Floor, now+clock.FromDuration(clock.MaxSkew))
		}
	}
}
