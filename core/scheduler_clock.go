package core

import (
	"context"
	"time"
)

// If the store has no clock, a client estimates the time from the pods' heartbeats.
const (
	clockPollTTL      = clockWindow * time.Second // how long an estimate stays valid
	clockPollInterval = 250 * time.Millisecond    // how often the sessions are read to detect new heartbeats
	clockPollTimeout  = 3 * heartbeatInterval / 2 // every live pod sends a heartbeat within this time
)

// pollPodClocks computes bounds on the cluster's time for a client whose store has no clock. A
// running pod already has these bounds.
//
// A heartbeat's timestamp may be up to one heartbeat interval old, or older if the pod has died. A
// single read can therefore show that the client's clock is behind or plausible. Showing that it is
// ahead requires new heartbeats. The client waits for them only if its clock is wrong or the pods
// are dead.
func (s *Scheduler) pollPodClocks(ctx context.Context) error {
	began := s.clock.now().mono
	if last := s.clocksPolledAt.Load(); s.pod.Load() != nil || last != 0 && began-time.Duration(last) < clockPollTTL {
		return nil
	}
	clocks := newPeerClocks()
	for {
		if err := s.readClocks(ctx, &clocks); err != nil {
			return err
		}
		m := s.clock.now()
		timedOut := m.mono-began < clockPollTimeout && ctx.Err() == nil
		l, sure := clocks.clientBounds(m.mono, timedOut)
		if sure || !timedOut || l == nil || microsOf(m.wall) <= l.high+toMicros(m.mono) {
			s.clock.bounds.Store(l)
			s.clocksPolledAt.Store(max(1, int64(m.mono)))
			return nil
		}
		sleep(ctx, clockPollInterval)
	}
}

// readClocks records the latest heartbeat of every open session.
func (s *Scheduler) readClocks(ctx context.Context, clocks *peerClocks) error {
	asked := s.clock.now().mono
	all, err := s.store.Sessions(ctx)
	if err != nil {
		return err
	}
	at := sessionsRead{clock: s.clock, sent: asked, received: s.clock.now().mono}
	open, pods := map[string]bool{}, map[process]bool{}
	for i := range all {
		if info, err := decodePodInfo(all[i].Info); err == nil && !all[i].Ended {
			open[all[i].ID], pods[process{all[i].Pod, info.Started}] = true, true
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
func (c *peerClocks) clientBounds(mono time.Duration, timedOut bool) (l *clockBounds, sure bool) { //nolint:revive // the flag describes the client's state
	var all clockSet
	sure = true
	for _, p := range c.byProcess {
		low, high := p.bounds(mono)
		if p.heartbeats == 0 {
			sure, high = false, low+toMicros(suspectAfter)+clockTolerance
		}
		if p.heartbeats > 0 || timedOut {
			all.add(low, high)
		}
	}
	return all.medianBounds(), sure
}
