package pod

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// markStoreDown handles a store error. It emits one event per outage. If the store was closed, it
// makes the pod stop.
func (g *Pod) markStoreDown(err error) {
	if errors.Is(err, errs.ErrClosed) {
		g.fleet.sessions.RequestHeartbeat() // the session manager gets the same error and stops the pod
		return
	}
	if errors.Is(err, errs.ErrEpoch) {
		g.inbox.call(func(now clock.Reading) { g.blockOnEpochChange(err, now) })
		return
	}
	g.shared.storeFailed.Store(int64(g.clock.Now().Store))
	if !g.shared.storeDown.Swap(true) {
		g.host.Emit(Event{Kind: EventStore, Time: g.clock.Now().Store.Time(), Err: err})
	}
}

// markStoreUp emits an event when the store is available again after an outage.
func (g *Pod) markStoreUp() {
	if g.shared.storeDown.Load() && g.shared.storeDown.Swap(false) {
		g.host.Emit(Event{Kind: EventStore, Time: g.clock.Now().Store.Time()})
	}
}

// noteServer records the server and epoch from a store response. If either has changed, it
// resynchronises the pod's concurrency groups and recent completions with the store.
func (g *Pod) noteServer(server, epoch string, now clock.Reading) {
	known, oldServer, oldEpoch := g.server.known, g.server.name, g.server.epoch
	g.server.known, g.server.name, g.server.epoch = true, server, epoch
	g.shared.server.Store(&server)
	serverChanged, epochChanged := known && server != oldServer, known && oldEpoch != epoch
	if !known || epochChanged {
		g.shared.epoch.Store(&epoch)
		g.client.NoteEpoch(epoch)
	}
	if epochChanged {
		g.env.Since = now.Store // the other pods need time to renew their restored claims
	}
	if serverChanged {
		// Wait two heartbeats before claiming, so that every pod can first check the new server for
		// lost commits (R19).
		g.server.noClaimsBefore = now.Store + 2*clock.FromDuration(g.fleet.sessions.Interval())
		g.clock.ResetSamples()
		g.fleet.sessions.RequestHeartbeat()
		g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: fmt.Errorf("the store failed over from server %s to server %s: %w", oldServer, server, errs.ErrMoved)})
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
func (g *Pod) blockOnEpochChange(err error, now clock.Reading) {
	if g.server.blocked {
		return
	}
	g.server.blocked = true
	server, epoch := g.server.name, g.server.epoch
	g.tasks.Go(func() {
		if g.sameStore(server, epoch) {
			g.inbox.call(func(clock.Reading) { g.server.blocked = false })
			return
		}
		g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: fmt.Errorf(
			`this pod stopped claiming runs because the store was emptied or rolled back: %w; to accept the store's current data and resume, run "belfry adopt"`, err)})
		for {
			clock.Sleep(g.base, g.fleet.sessions.Interval())
			if g.base.Err() != nil {
				return
			}
			if g.probe() {
				g.inbox.call(func(now clock.Reading) {
					g.server.blocked = false
					g.server.noClaimsBefore = now.Store + 2*clock.FromDuration(g.fleet.sessions.Interval())
					g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time()})
				})
				return
			}
		}
	})
}

// sameStore reports whether the store responds with the given server name and epoch.
func (g *Pod) sameStore(server, epoch string) bool {
	ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/2)
	defer cancel()
	a, err := g.store.Apply(ctx, nil)
	return err == nil && a.Server == server && a.Epoch == epoch
}

// probe reports whether the store accepts this pod's writes again. If Options.Adopt is set and no
// other client has adopted the store, probe adopts it.
func (g *Pod) probe() bool {
	ctx, cancel := context.WithTimeout(g.base, g.opts.SessionTTL/2)
	defer cancel()
	stamp, err := g.client.SendEmpty(ctx)
	if s, ok := g.store.(adopter); ok && g.opts.Adopt && errors.Is(err, errs.ErrEpoch) {
		if _, err := s.Adopt(ctx); err != nil {
			return false
		}
		stamp, err = g.client.SendEmpty(ctx)
	}
	if err != nil {
		return false
	}
	g.inbox.call(func(now clock.Reading) { g.noteServer(stamp.Server, stamp.Epoch, now) })
	return true
}

// untilAnswered wraps a read so that it is repeated at the given interval until it succeeds. The
// result fails only if its context ends or the store is closed.
func untilAnswered[Query any](read storeio.ReadFunc[Query, storetype.Record], timeout, interval time.Duration) storeio.ReadFunc[Query, storetype.Record] {
	return func(ctx context.Context, q Query) ([]storetype.Record, error) {
		for range clock.Backoff(ctx, interval, interval) {
			call, cancel := context.WithTimeout(ctx, timeout)
			recs, err := read(call, q)
			cancel()
			if err == nil || errors.Is(err, errs.ErrClosed) {
				return recs, err
			}
		}
		return nil, ctx.Err()
	}
}
