package pod

import (
	"maps"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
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
	status := pod.heartbeat.status.Load()
	return spec.OneOff() <= pod.clock.StoreTime() && pod.filter.CanRun(spec) && status != nil && !status.full && pod.feed.Owns(spec, op.Old.Stripe)
}

// Receive passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a scan finds it (R38).
func (pod *Pod) Receive(op *storetype.Op, version uint64, state *step.State, effects *step.Effects) {
	effects.Spec.Labels = maps.Clone(effects.Spec.Labels) // the caller may modify its map
	job := &finder.Job{Spec: effects.Spec}
	job.SetRecord(&op.New, state)
	job.Rec.Version = version
	server := op.Server
	pod.loop.Post(func(now clock.Reading) {
		pod.finder.EndIdle(now)
		pod.finder.ExpectTasks()
		if server == pod.store.Server() && job.State.Epoch == pod.store.Epoch() {
			o := job.Loaded(now.Store)
			if pod.feed.Backlogged() {
				o.Record = nil
			}
			pod.feed.Observe(&o)
		}
	})
}
