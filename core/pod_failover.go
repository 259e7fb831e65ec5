package core

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// markStoreDown handles a store error. It emits one event per outage. If the store was closed, it
// makes the pod stop.
func (g *engine) markStoreDown(err error) {
	if errors.Is(err, ErrClosed) {
		g.fleet.sessions.requestHeartbeat() // the session manager gets the same error and stops the pod
		return
	}
	if errors.Is(err, ErrEpoch) {
		g.inbox.call(func(now clockReading) { g.blockOnEpochChange(err, now) })
		return
	}
	g.shared.storeFailed.Store(int64(g.clock.now().store))
	if !g.shared.storeDown.Swap(true) {
		g.host.Emit(Event{Kind: EventStore, Time: g.clock.now().store.time(), Err: err})
	}
}

// markStoreUp emits an event when the store is available again after an outage.
func (g *engine) markStoreUp() {
	if g.shared.storeDown.Load() && g.shared.storeDown.Swap(false) {
		g.host.Emit(Event{Kind: EventStore, Time: g.clock.now().store.time()})
	}
}

// noteServer records the server and epoch from a store response. If either has changed, it
// resynchronises the pod's concurrency groups and recent completions with the store.
func (g *engine) noteServer(server, epoch string, now clockReading) {
	known, oldServer, oldEpoch := g.server.known, g.server.name, g.server.epoch
	g.server.known, g.server.name, g.server.epoch = true, server, epoch
	g.shared.server.Store(&server)
	serverChanged, epochChanged := known && server != oldServer, known && oldEpoch != epoch
	if !known || epochChanged {
		g.shared.epoch.Store(&epoch)
		g.client.noteEpoch(epoch)
	}
	if epochChanged {
		g.env.Since = now.store // the other pods need time to renew their restored claims
	}
	if serverChanged {
		// Wait two heartbeats before claiming, so that every pod can first check the new server for
		// lost commits (R19).
		g.server.noClaimsBefore = now.store + 2*toMicros(g.fleet.sessions.interval())
		g.clock.resetSamples()
		g.fleet.sessions.requestHeartbeat()
		g.host.Emit(Event{Kind: EventStore, Time: now.store.time(), Err: fmt.Errorf("the store failed over from server %s to server %s: %w", oldServer, server, ErrMoved)})
	}
	if serverChanged || epochChanged {
		g.resyncGroups()
		g.resendCompletions(now)
	}
}

// blockOnEpochChange stops claiming because the store appears to have been emptied or rolled back.
// A single response is not proof, because a server that was frozen during a failover can return
// stale data. The pod therefore checks again. If the rollback is confirmed, the pod reports it and
// waits until the store is adopted.
func (g *engine) blockOnEpochChange(err error, now clockReading) {
	if g.server.blocked {
		return
	}
	g.server.blocked = true
	server, epoch := g.server.name, g.server.epoch
	g.tasks.Go(func() {
		if g.sameStore(server, epoch) {
			g.inbox.call(func(clockReading) { g.server.blocked = false })
			return
		}
		g.host.Emit(Event{Kind: EventStore, Time: now.store.time(), Err: fmt.Errorf(
			`this pod stopped claiming runs because the store was emptied or rolled back: %w; to accept the store's current data and resume, run "belfry adopt"`, err)})
		for {
			sleep(g.base, g.fleet.sessions.interval())
			if g.base.Err() != nil {
				return
			}
			if g.probe() {
				g.inbox.call(func(now clockReading) {
					g.server.blocked = false
					g.server.noClaimsBefore = now.store + 2*toMicros(g.fleet.sessions.interval())
					g.host.Emit(Event{Kind: EventStore, Time: now.store.time()})
				})
				return
			}
		}
	})
}

// sameStore reports whether the store responds with the given server name and epoch.
func (g *engine) sameStore(server, epoch string) bool {
	ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/2)
	defer cancel()
	a, err := g.store.Apply(ctx, nil)
	return err == nil && a.Server == server && a.Epoch == epoch
}

// probe reports whether the store accepts this pod's writes again. If Options.Adopt is set and no
// other client has adopted the store, probe adopts it.
func (g *engine) probe() bool {
	ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/2)
	defer cancel()
	stamp, err := g.client.sendEmpty(ctx)
	if s, ok := g.store.(Adopter); ok && g.opts.Adopt && errors.Is(err, ErrEpoch) {
		if _, err := s.Adopt(ctx); err != nil {
			return false
		}
		stamp, err = g.client.sendEmpty(ctx)
	}
	if err != nil {
		return false
	}
	g.inbox.call(func(now clockReading) { g.noteServer(stamp.server, stamp.epoch, now) })
	return true
}

// untilAnswered wraps a read so that it is repeated at the given interval until it succeeds. The
// result fails only if its context ends or the store is closed.
func untilAnswered[Query any](read readFunc[Query, Record], timeout, interval time.Duration) readFunc[Query, Record] {
	return func(ctx context.Context, q Query) ([]Record, error) {
		for range backoff(ctx, interval, interval) {
			call, cancel := context.WithTimeout(ctx, timeout)
			recs, err := read(call, q)
			cancel()
			if err == nil || errors.Is(err, ErrClosed) {
				return recs, err
			}
		}
		return nil, ctx.Err()
	}
}
