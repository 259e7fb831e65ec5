//go:build belfrysim

package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// farSpread is the length of the period in which the tasks beyond the horizon are due.
const farSpread = 20 * time.Second

func (d *dispatchSim) faultOperations(r *rand.Rand) []randomOperation {
	restart := func(stop func(...*modelPod)) {
		stop(oneOf(r, d.live...))
		d.sleep(between(r, 0, 3*time.Second))
		d.startPods()
	}
	return []randomOperation{
		{"crashes", 1, func() { restart(d.crash) }},
		{"restarts", 1, func() { restart(d.shutDown) }},
		{"stalls", 1, func() { d.stall(between(r, longestStall/10, longestStall)) }},
	}
}

func (d *dispatchSim) holdOperations(r *rand.Rand) []randomOperation {
	return []randomOperation{
		{"unrelated-holds", 3, func() { d.hold(unrelatedQueue, between(r, 0, 2*time.Second)) }},
		{"holds", 1, func() {
			d.hold(oneOf(r, core.DefaultQueue, secondQueue), between(r, 0, 4*time.Second))
			d.disturb(0)
			d.sleep(between(r, 0, 8*time.Second))
		}},
	}
}

func (d *dispatchSim) hold(queue string, duration time.Duration) {
	d.holds[queue] = time.Time{}
	d.call(nil, "hold of queue "+queue, func(ctx context.Context) error {
		return admin.New(d.operator).Hold(ctx, admintype.Hold{Queue: queue, Reason: "simulation"})
	})
	d.holds[queue] = time.Now()
	d.sleep(duration)
	d.holds[queue] = time.Time{}
	d.call(nil, "end of the hold of queue "+queue, func(ctx context.Context) error { return admin.New(d.operator).EndHold(ctx, queue) })
	delete(d.holds, queue)
}

func (d *dispatchSim) stall(duration time.Duration) {
	d.note(nil, "the store stalls for %v", duration)
	d.w.server.stall(duration)
	d.stalledUntil = time.Now().Add(duration)
	d.disturb(duration)
	d.sleep(duration + dispatchTTL/2) // the pods renew their sessions before the next stall
}

// crash kills pods. After three crashes it shuts them down instead, because the model does not know
// the smaller batches of suspects.
func (d *dispatchSim) crash(pods ...*modelPod) {
	if d.crashes == suspectCrashes {
		d.shutDown(pods...)
		return
	}
	d.crashes++
	for _, p := range pods {
		d.note(nil, "%s crashes", p.name)
		p.serving = false
		p.kill()
	}
	for _, t := range d.tasks {
		if slices.Contains(pods, t.lastPod) && (t.running || time.Since(t.ended) < d.inFlight()) {
			t.interrupted = true
			t.mayRepeat = true
		}
	}
	for _, j := range d.jobs {
		j.excuseUntil(time.Now().Add(maxClaimLead + d.clockError()))
	}
	d.disturb(2 * dispatchTTL) // a new pod must itself observe the dead session for a TTL
}

// shutDown stops pods gracefully.
func (d *dispatchSim) shutDown(pods ...*modelPod) {
	var draining sync.WaitGroup
	for _, p := range pods {
		d.note(nil, "%s shuts down", p.name)
		p.serving = false
		draining.Go(p.drain)
	}
	d.disturb(0)
	d.unlocked(draining.Wait)
	d.disturb(0)
}

// downtime stops all pods, and waits until the tasks beyond the horizon are nearly due or overdue.
func (d *dispatchSim) downtime(r *rand.Rand) {
	if r.IntN(2) == 0 && d.on["crashes"] {
		d.crash(d.live...)
	} else {
		d.shutDown(d.live...)
	}
	d.sleep(time.Until(d.farTime) + oneOf(r, 0, farSpread, 3*time.Minute))
	d.farTime = time.Time{}
	if d.crashes > 0 {
		d.disturb(2 * dispatchTTL)
	}
}
