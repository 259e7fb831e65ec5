package pod

import (
	"maps"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// Expects reports whether op creates a task that is due at once and is assigned to this pod. The
// task then needs no change notification, because a client in the same process passes it to Receive.
func (pod *Pod) Expects(op *storetype.Op, effects *step.Effects) bool {
	spec := effects.Spec
	if op.Old.Version != 0 || !step.InLane(&op.New) || spec.Group != "" {
		return false
	}
	if spec.OneOff() > pod.clock.StoreTime() || !pod.canRun(spec) {
		return false
	}

	view, status := pod.shared.view.Load(), pod.self.published.Load()
	if view == nil || status == nil || status.full || !pod.shared.scan.active.Load() {
		return false
	}
	return pod.sharedShareOf(spec.QueueName(), spec.QualifiedHandler()).Owns[op.Old.Stripe]
}

// Receive passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a scan finds it (R38).
func (pod *Pod) Receive(op *storetype.Op, version uint64, state *step.State, effects *step.Effects) {
	effects.Spec.Labels = maps.Clone(effects.Spec.Labels) // the caller may modify its map
	job := &heldJob{rec: op.New, state: *state, spec: effects.Spec, due: effects.Due}
	job.rec.Version = version
	job.rec.Spec = nil
	job.rec.State = nil
	server := op.Server
	pod.inbox.call(func(now clock.Reading) {
		pod.shared.idle.end(now.Mono)
		pod.shared.scan.expectEntries()
		if server == pod.server.name && job.state.Epoch == pod.server.epoch {
			o := job.loadedObservation(now.Store)
			if pod.self.backlog {
				o.Record = nil
			}
			pod.lanes.Observe(&o)
		}
	})
}
