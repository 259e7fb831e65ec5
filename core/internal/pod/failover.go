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
func (pod *Pod) markStoreDown(err error) {
	if errors.Is(err, errs.ErrClosed) {
		pod.fleet.sessions.RequestHeartbeat() // the session manager gets the same error and stops the pod
		return
	}
	if errors.Is(err, errs.ErrEpoch) {
		pod.inbox.call(func(now clock.Reading) { pod.blockOnEpochChange(err, now) })
		return
	}
	pod.shared.storeFailed.Store(int64(pod.clock.Now().Store))
	wasDown := pod.shared.storeDown.Swap(true)
	if !wasDown {
		pod.host.Emit(Event{Kind: EventStore, Time: pod.clock.Now().Store.Time(), Err: err})
	}
}

// markStoreUp emits an event when the store is available again after an outage.
func (pod *Pod) markStoreUp() {
	if pod.shared.storeDown.Load() && pod.shared.storeDown.Swap(false) {
		pod.host.Emit(Event{Kind: EventStore, Time: pod.clock.Now().Store.Time()})
	}
}

// checkServer notices a failover in the responses to writes that are not part of a batch, such as
// those of groups and locks. A pod without jobs may send no batch until such a write succeeds, and
// the new server rejects the write for as long as it names the old one.
func (pod *Pod) checkServer(now clock.Reading) {
	stamp := pod.client.StampSince(pod.server.notedAt)
	if pod.server.known && stamp != nil && stamp.Server != pod.server.name {
		pod.noteServer(stamp.Server, stamp.Epoch, now)
	}
}

// noteServer records the server and epoch from a store response. If either has changed, it
// resynchronises the pod's concurrency groups and recent completions with the store.
func (pod *Pod) noteServer(server, epoch string, now clock.Reading) {
	known := pod.server.known
	oldServer := pod.server.name
	oldEpoch := pod.server.epoch
	pod.server.known = true
	pod.server.name = server
	pod.server.notedAt = now.Mono
	pod.server.epoch = epoch
	pod.shared.server.Store(&server)

	serverChanged := known && server != oldServer
	epochChanged := known && oldEpoch != epoch
	if !known || epochChanged {
		pod.shared.epoch.Store(&epoch)
		pod.client.NoteEpoch(epoch)
	}
	if epochChanged {
		pod.env.Since = now.Store // the other pods need time to renew their restored claims
	}
	if serverChanged {
		// Wait two heartbeats before claiming, so that every pod can first check the new server for
		// lost commits (R19).
		pod.server.noClaimsBefore = now.Store + 2*clock.FromDuration(pod.fleet.sessions.Interval())
		pod.clock.ResetSamples()
		pod.fleet.sessions.RequestHeartbeat()
		pod.host.Emit(Event{
			Kind: EventStore,
			Time: now.Store.Time(),
			Err:  fmt.Errorf("the store failed over from server %s to server %s: %w", oldServer, server, errs.ErrMoved),
		})
	}
	if serverChanged || epochChanged {
		pod.slots.Distrust()
		pod.tasks.Go(func() { pod.groups.findRestored(pod.base) })
		pod.resendCompletions(now)
	}
}

// blockOnEpochChange stops claiming because the store appears to have been emptied or rolled back.
// A single response is not proof, because a server that was frozen during a failover can return
// stale data. The pod therefore checks again. If the rollback is confirmed, the pod reports it and
// waits until the store is adopted.
func (pod *Pod) blockOnEpochChange(err error, now clock.Reading) {
	if pod.server.blocked {
		return
	}
	pod.server.blocked = true
	server, epoch := pod.server.name, pod.server.epoch
	pod.tasks.Go(func() {
		if pod.sameStore(server, epoch) {
			pod.inbox.call(func(clock.Reading) { pod.server.blocked = false })
			return
		}
		pod.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: fmt.Errorf(
			`this pod stopped claiming runs because the store was emptied or rolled back: %w; to accept the store's current data and resume, run "belfry adopt"`, err)})
		pod.awaitAdoption()
	})
}

// awaitAdoption blocks until the store accepts this pod's writes again, and then lets the event
// loop resume claiming. It returns early if the pod stops.
func (pod *Pod) awaitAdoption() {
	for {
		clock.Sleep(pod.base, pod.fleet.sessions.Interval())
		if pod.base.Err() != nil {
			return
		}
		if pod.probe() {
			pod.inbox.call(func(now clock.Reading) {
				pod.server.blocked = false
				pod.server.noClaimsBefore = now.Store + 2*clock.FromDuration(pod.fleet.sessions.Interval())
				pod.host.Emit(Event{Kind: EventStore, Time: now.Store.Time()})
			})
			return
		}
	}
}

// sameStore reports whether the store responds with the given server name and epoch.
func (pod *Pod) sameStore(server, epoch string) bool {
	ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
	defer cancel()
	a, err := pod.store.Apply(ctx, nil)
	return err == nil && a.Server == server && a.Epoch == epoch
}

// probe reports whether the store accepts this pod's writes again. If Options.Adopt is set and no
// other client has adopted the store, probe adopts it.
func (pod *Pod) probe() bool {
	ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
	defer cancel()
	stamp, err := pod.client.SendEmpty(ctx)
	if s, ok := pod.store.(adopter); ok && pod.opts.Adopt && errors.Is(err, errs.ErrEpoch) {
		pod.adoptStore(ctx, s, err.Error())
		stamp, err = pod.client.SendEmpty(ctx)
	}
	if err != nil {
		return false
	}
	pod.inbox.call(func(now clock.Reading) { pod.noteServer(stamp.Server, stamp.Epoch, now) })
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
