package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A task that the task dispatcher has loaded becomes a held job, and is claimed like any other.

// jobOfTurn returns the held job of a task that has not started, or nil.
func (pod *Pod) jobOfTurn(t *dispatch.Task) *heldJob {
	if job := pod.jobs.byKey[t.Key()]; job != nil && job.turn == t {
		return job
	}
	return nil
}

// addTask adds the claim of a loaded task to b, or moves its turn on.
func (pod *Pod) addTask(b *batch, t *dispatch.Task, now clock.Reading) {
	switch job := pod.holdTask(t, now); {
	case job == nil || !pod.admitTurn(job, now): // the turn has moved on
	case !t.HasPermit():
		pod.lanes.Cancel(t)
	default:
		pod.lanes.Claim(t)
		pod.plan.Remove(&job.entry)
		pod.add(b, job, 1, 0, now)
	}
}

// holdTask returns the held job of a loaded task. If the pod cannot claim the task, it ends the turn
// and returns nil.
func (pod *Pod) holdTask(t *dispatch.Task, now clock.Reading) *heldJob {
	loaded, _ := t.Record().(*heldJob)
	switch held := pod.jobs.byKey[t.Key()]; {
	case loaded.spec == nil && t.Lane().Group == "":
		pod.dropTurn(t)
	case loaded.spec == nil: // a read of the group's lane would find it again at once
		pod.setAside(t, nil)
	case held != nil && held.turn == t:
		held.spec = loaded.spec // see freeKeptWorker
		return held
	case held != nil && len(held.runs) > 0: // a handler has outlived its claim, and must not block the lane
		pod.setAside(t, withoutPayload(loaded.spec))
	case held != nil:
		pod.lanes.Settle(t, new(loaded.observation(now.Store)))
	default:
		loaded.turn = t
		pod.jobs.hold(loaded)
		return loaded
	}
	return nil
}

// withoutPayload returns a copy of a definition from which no run can be claimed.
func withoutPayload(spec *jobdef.Spec) *jobdef.Spec {
	short := *spec
	short.Payload = jobdef.Payload{}
	short.Rev = 0
	return &short
}

// detachTurn separates a job from its turn, and returns the turn.
func (pod *Pod) detachTurn(job *heldJob) *dispatch.Task {
	t := job.turn
	pod.releaseSlot(job)
	job.turn = nil
	return t
}

// settleTurn ends a turn after the pod has written or read the job's record.
func (pod *Pod) settleTurn(t *dispatch.Task, job *heldJob, now clock.Reading) {
	pod.lanes.Settle(t, new(job.observation(now.Store)))
}

// dropTurn ends the turn of a task that the pod will not try again.
func (pod *Pod) dropTurn(t *dispatch.Task) {
	pod.lanes.Settle(t, &dispatch.Observation{LaneEntry: step.LaneEntry{Key: t.Key()}})
}

// announceLaneChange notifies the pods that may be waiting for a change of a record in a lane.
func (pod *Pod) announceLaneChange(job *heldJob, op *storetype.Op, effects *step.Effects) {
	switch {
	case op.Announce: // to all pods
	case step.InLane(&job.rec) && job.turn != nil && job.turn.Shared():
		op.Announce = true
		if lane.OwnerTopic(op) != 0 { // the task does not move to another owner
			pod.client.SetTopic(op, job.turn.OfferTopic())
		}
	case pod.concernsOwner(job, op, effects):
		op.Announce = true
		pod.client.SetTopic(op, lane.OwnerTopic(op))
	}
}

// concernsOwner reports whether the owner of a lane must learn of a change: the record enters the
// lane, or leaves the way free for the next task of a serial lane.
func (pod *Pod) concernsOwner(job *heldJob, op *storetype.Op, effects *step.Effects) bool {
	if !op.Delete && step.InLane(&op.New) && !op.New.Due.Equal(op.Old.Due) {
		return true
	}
	moves := effects.Due != job.due || len(effects.Start) == 0 && len(effects.Retries)+len(effects.Ended) > 0
	return step.InLane(&job.rec) && moves && job.spec.GroupWidth() == 1 && len(pod.fleet.view.All) > 1
}
