package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

const (
	// minDeliveryBackoff is the shortest wait before a rejected delivery is repeated.
	minDeliveryBackoff = 50 * millisecond

	// settledAfter is the age at which a write is visible to every read, with a margin for clock skew.
	settledAfter = 10 * second

	deliveryLanes = 64
)

// lanes serialises a pod's deliveries to each downstream job. Concurrent deliveries to one job
// would conflict with each other.
type lanes [deliveryLanes]chan struct{}

func (l *lanes) of(job string) chan struct{} { return l[hashString(job)%deliveryLanes] }

func newLanes() *lanes {
	var l lanes
	for i := range l {
		l[i] = make(chan struct{}, 1)
	}
	return &l
}

// deliverOutbox delivers a job's outbox in the background and acknowledges what was accepted. After
// any failure the entries stay in the outbox, and the next pod that reads the record repeats them.
func (g *engine) deliverOutbox(j *heldJob, outbox *chainState) {
	sp, server, node := j.spec, g.server.name, chainNodeOf(j.spec, &j.st)
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, redeliverAfter.duration())
		defer cancel()
		for i := range outbox.Outbox {
			node.next = append(node.next, outbox.Outbox[i].To...)
		}
		node.next = slices.Compact(slices.Sorted(slices.Values(node.next)))
		graph, err := g.readChain(ctx, sp.ID, node)
		if err != nil {
			return
		}

		a := &deliveryAck{accepted: map[string]micros{}}
		all := graph.deliveries(sp, outbox)
		for _, id := range slices.Sorted(maps.Keys(all)) {
			g.deliver(ctx, server, id, all[id], a)
		}
		g.inbox.call(func(now clockReading) { g.acknowledge(sp.ID, a, now) })
	})
}

// acknowledge writes the result of a delivery to the upstream job's record.
func (g *engine) acknowledge(id string, a *deliveryAck, now clockReading) {
	if j := g.jobs.byKey[jobPrefix+id]; j != nil {
		j.events = append(j.events, event{typ: evDeliveryAck, ack: a})
		g.requeue(j, now)
		return
	}
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(g.base, redeliverAfter.duration())
		defer cancel()
		_, _ = g.host.Request(ctx, newAck(id, a))
	})
}

func newAck(id string, a *deliveryAck) jobRequest {
	return jobRequest{verb: "acknowledge the downstream runs of", job: id, event: event{typ: evDeliveryAck, ack: a}}
}

// readChain reads every job that is reachable from root, so that cycles can be detected.
func (g *engine) readChain(ctx context.Context, root string, node chainNode) (chainGraph, error) {
	graph := chainGraph{root: node}
	for next := slices.Clone(node.next); len(next) > 0; {
		var keys []string
		for ; len(next) > 0 && len(keys) < listPage; next = next[1:] {
			if _, seen := graph[next[0]]; !seen {
				graph[next[0]], keys = chainNode{}, append(keys, jobPrefix+next[0])
			}
		}
		if len(keys) == 0 {
			break
		}
		recs, err := g.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
		if err != nil {
			return nil, err
		}
		for i := range recs {
			if st, sp := decodeRecord(&recs[i]); sp != nil && st.Mode != modeDeleted {
				graph[sp.ID] = chainNodeOf(sp, &st)
				next = append(next, graph[sp.ID].next...)
			}
		}
	}
	return graph, nil
}

// deliver sends a delivery to one downstream job and adds the result to a. The request is bound to
// the server that stored the outcome, because a failover may have lost that write.
func (g *engine) deliver(ctx context.Context, server, id string, d *delivery, a *deliveryAck) {
	select {
	case g.lanes.of(id) <- struct{}{}:
		defer func() { <-g.lanes.of(id) }()
	case <-ctx.Done():
		return
	}
	request := jobRequest{verb: "run", job: id, server: server, event: event{typ: evDelivery, delivery: d}}
	reply, err := g.host.Request(ctx, request)
	if f := reply.after.Chain; err == nil && f != nil && f.receipt(d.from) == 0 && len(f.Receipts) >= maxReceipts && d.sent > f.Floor {
		g.findEvictable(ctx, server, id, f.Receipts, d)
		reply, err = g.host.Request(ctx, request)
	}

	now, last := g.clock.now().store, &d.runs[len(d.runs)-1]
	wait := min(max(minDeliveryBackoff, (now-d.runs[0].id)/8), redeliverAfter/2)
	switch f := reply.after.Chain; {
	case errors.Is(err, ErrNotFound):
		g.dropUndeliverable(id, d, a, err)
	case errors.Is(err, ErrMigrating): // the downstream job has not arrived yet
	case err != nil:
		if reply.spec != nil && reply.spec.problem != nil {
			g.reportUnreadable(jobPrefix+id, reply.spec.problem) // another pod may be able to read it
		}
		return
	case f != nil:
		a.accepted[id], a.floor = f.receipt(d.from), max(a.floor, f.Floor)
		if !reply.after.queueFull() && d.sent <= f.Floor {
			wait = minDeliveryBackoff // only the sequence number was too old
		}
	}
	if a.accepted[id] < last.id {
		a.backoff = wait + micros(mix(hashString(d.from)^uint64(now))%uint64(wait)) //nolint:gosec // both are positive
	}
}

// dropUndeliverable acknowledges and logs the runs of a downstream job that does not exist. Recent
// entries stay in the outbox, because a stale read can miss a job that was just created.
func (g *engine) dropUndeliverable(id string, d *delivery, a *deliveryAck, err error) {
	now := g.clock.now().store
	for i := range d.runs {
		r := &d.runs[i]
		if now-r.id < 2*second && len(d.runs) < maxOutbox/2 {
			return
		}
		a.accepted[id] = r.id
		after := r.origin.trigger()
		g.host.Emit(Event{Kind: EventStore, Time: now.time(), Trigger: after, Err: fmt.Errorf("after %s: %w: %w", after, errDownstreamNotRun, err)})
	}
}

// findEvictable adds to d the older receipts of job id that can be evicted. It first writes each
// acknowledgement to the upstream job, in case the pod that should have written it has died.
func (g *engine) findEvictable(ctx context.Context, server, id string, receipts []deliveryReceipt, d *delivery) {
	for _, t := range receipts {
		if 2*len(d.evict) >= len(receipts) {
			return
		}
		ack := newAck(t.Job, &deliveryAck{accepted: map[string]micros{id: t.ID}})
		ack.server = server
		reply, err := g.host.Request(ctx, ack)
		if err != nil {
			continue
		}
		switch f, now := reply.after.Chain, g.clock.now().store; {
		case f != nil && f.Newest >= t.ID:
			d.evict, d.floor = append(d.evict, t), max(d.floor, f.Sent)
		case now-t.ID > settledAfter: // the upstream record is gone
			d.evict, d.floor = append(d.evict, t), max(d.floor, now+toMicros(maxClockSkew))
		}
	}
}
