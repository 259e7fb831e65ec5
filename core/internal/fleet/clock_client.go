package fleet

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// If the store has no clock, a client estimates the time from the pods' heartbeats.
const (
	clockPollTTL      = clock.Window * time.Second // how long an estimate stays valid
	clockPollInterval = 250 * time.Millisecond     // how often the sessions are read to detect new heartbeats
	clockPollTimeout  = 3 * HeartbeatInterval / 2  // every live pod sends a heartbeat within this time
)

// A ClockPoller estimates the time for a client. The zero value is ready to use.
type ClockPoller struct {
	polledAt atomic.Int64 // monotonic time of the last poll
}

// Poll computes bounds on the cluster's time for a client whose store has no clock. A
// running pod already has these bounds.
//
// A heartbeat's timestamp may be up to one heartbeat interval old, or older if the pod has died. A
// single read can therefore show that the client's clock is behind or plausible. Showing that it is
// ahead requires new heartbeats. The client waits for them only if its clock is wrong or the pods
// are dead.
func (c *ClockPoller) Poll(ctx context.Context, store storeio.Store, own *clock.Clock) error {
	began := own.Now().Mono
	if last := c.polledAt.Load(); last != 0 && began-time.Duration(last) < clockPollTTL {
		return nil
	}

	clocks := newPeerClocks()
	for {
		if err := readClocks(ctx, store, own, &clocks); err != nil {
			return err
		}
		now := own.Now()
		waiting := now.Mono-began < clockPollTimeout && ctx.Err() == nil
		bounds, sure := clocks.clientBounds(waiting)
		mayBeAhead := bounds != nil && clock.FromTime(now.Wall) > bounds.High+clock.FromDuration(now.Mono)
		if sure || !waiting || !mayBeAhead {
			own.SetBounds(bounds)
			c.polledAt.Store(max(1, int64(now.Mono)))
			return nil
		}
		ctxtime.Sleep(ctx, clockPollInterval)
	}
}

// readClocks records the latest heartbeat of every open session.
func readClocks(ctx context.Context, store storeio.Store, own *clock.Clock, clocks *peerClocks) error {
	asked := own.Now().Mono
	all, err := store.Sessions(ctx)
	if err != nil {
		return err
	}

	at := sessionsRead{clock: own, sent: asked, received: own.Now().Mono}
	open, pods := map[string]bool{}, map[process]bool{}
	for i := range all {
		if info, err := DecodeInfo(all[i].Info); err == nil && !all[i].Ended {
			open[all[i].ID] = true
			pods[process{all[i].Pod, info.Started}] = true
			clocks.observe(&all[i], &info, at)
		}
	}
	clocks.finishRead(at, func(id string) bool { return open[id] }, pods)
	return nil
}

// clientBounds returns the time bounds implied by the heartbeats that a client has read. sure
// reports whether the client has seen a new heartbeat from every pod. A pod without a new heartbeat
// is assumed to be alive, with the oldest heartbeat that a live pod can have. Once the client stops
// waiting, such a pod is treated as dead and ignored.
//
//nolint:revive // the flag describes the client's state
func (c *peerClocks) clientBounds(waiting bool) (bounds *clock.Bounds, sure bool) {
	var all clock.Set
	sure = true
	for _, p := range c.byProcess {
		low, high := p.bounds()
		if p.heartbeats == 0 {
			sure = false
			high = low + clock.FromDuration(SuspectAfter) + clock.Tolerance
		}
		if p.heartbeats > 0 || waiting {
			all.Add(low, high)
		}
	}
	return all.MedianBounds(), sure
}
