package pod

import (
	"maps"
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// Expects reports whether op creates a task that is due at once and is assigned to this pod. The
// task then needs no change notification, because a client in the same process can offer it.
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

	pod.clients.mu.Lock()
	defer pod.clients.mu.Unlock()
	pod.clients.owners.setView(view, pod.SessionID())
	return pod.clients.owners.shareOf(spec.QueueName(), spec.QualifiedHandler()).own[op.Old.Stripe]
}

// sharedOwners is a laneOwners for the goroutines that call the methods of core.Scheduler.
type sharedOwners struct {
	mu     sync.Mutex
	owners laneOwners
}

// Offer passes a task that op has just created to the event loop. If the pod cannot claim the task
// after all, a scan finds it (R38).
func (pod *Pod) Offer(op *storetype.Op, version uint64, state *step.State, effects *step.Effects) {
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
			pod.handleOffer(job, now)
		}
	})
}

// handleOffer adds a new task to its lane. It keeps the loaded record if the task will start soon.
func (pod *Pod) handleOffer(job *heldJob, now clock.Reading) {
	if !pod.lanes.scope.active || !pod.canRun(job.spec) || pod.lanes.turns[job.rec.Key] != nil {
		return
	}
	entry := step.LaneEntryOf(&job.rec, &job.state, now.Store)
	task := newWaitingTask(&entry, now.Store)
	if l := pod.lanes.byID[entry.Lane()]; l != nil && !pod.self.backlog && len(l.tasks)*job.spec.Payload.Len() < maxLoadBytes {
		task.loaded = job
	}
	pod.notePlainTask(&entry, task, now)
}
