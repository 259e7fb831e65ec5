package pod

import (
	"maps"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A task that the task dispatcher has loaded becomes a held job, and is claimed like any other.

// addTask adds the claim of a loaded task to b, or moves its turn on.
func (pod *Pod) addTask(b *batch, t *dispatch.Task, now clock.Reading) {
	switch job := pod.holdTask(t, now); {
	case job == nil || !pod.feed.Admit(t, job.Job): // the turn has moved on
	case !t.HasPermit():
		pod.feed.Cancel(t)
	default:
		pod.feed.Claim(t)
		pod.plan.Remove(&job.entry)
		pod.add(b, job, 1, 0, now)
	}
}

// holdTask returns the held job of a loaded task. If the pod cannot claim the task, it ends the turn
// and returns nil.
func (pod *Pod) holdTask(t *dispatch.Task, now clock.Reading) *heldJob {
	loaded, _ := t.Record().(*finder.Job)
	switch job := pod.jobs[t.Key()]; {
	case loaded.Spec == nil && t.Lane().Group == "":
		pod.feed.Settle(t, new(missing(t.Key()).Observation(now.Store)))
	case loaded.Spec == nil: // a read of the group's lane would find it again at once
		pod.feed.Reject(t, nil)
	case job == nil:
		job = pod.jobs.hold(loaded)
		job.turn = t
		return job
	case job.turn == t:
		job.Spec = loaded.Spec // see freeKeptWorker
		return job
	case len(job.runs) > 0: // a handler has outlived its claim, and must not block the lane
		pod.feed.Reject(t, loaded.Spec)
	default:
		pod.feed.Settle(t, new(loaded.Observation(now.Store)))
	}
	return nil
}

// endTurn ends the job's turn, if it has one. The record decides whether the task gets another.
func (pod *Pod) endTurn(job *heldJob, record *finder.Job) {
	if t := job.turn; t != nil {
		pod.releaseSlot(job)
		job.turn = nil
		pod.feed.Settle(t, new(record.Observation(pod.now.Store)))
	}
}

// missing returns a record that does not exist.
func missing(key string) *finder.Job { return &finder.Job{Rec: storetype.Record{Key: key}} }

// releaseTask forgets a task whose turn the dispatcher has ended without a claim.
func (pod *Pod) releaseTask(t *dispatch.Task) {
	if job := pod.jobs[t.Key()]; job != nil && job.turn == t {
		job.turn = nil
		pod.forget(job)
	}
}

// announceLaneChange notifies the pods that may be waiting for a change of a record in a lane.
func (pod *Pod) announceLaneChange(job *heldJob, op *storetype.Op, effects *step.Effects) {
	switch {
	case op.Announce: // to all pods
	case step.InLane(&job.Rec) && job.turn != nil && job.turn.Shared():
		op.Announce = true
		if lane.OwnerTopic(op) != 0 { // the task does not move to another owner
			op.Topic = job.turn.OfferTopic()
		}
	case job.concernsOwner(op, effects, pod.fleet.size()):
		op.Announce = true
		op.Topic = lane.OwnerTopic(op)
	}
}

// concernsOwner reports whether the owner of a lane must learn of a change: the record enters the
// lane, or leaves the way free for the next task of a serial lane.
func (job *heldJob) concernsOwner(op *storetype.Op, effects *step.Effects, pods int) bool {
	if !op.Delete && step.InLane(&op.New) && !op.New.Due.Equal(op.Old.Due) {
		return true
	}
	moves := effects.Due != job.Due || len(effects.Start) == 0 && len(effects.Retries)+len(effects.Ended) > 0
	return step.InLane(&job.Rec) && moves && job.Spec.GroupWidth() == 1 && pods > 1
}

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
