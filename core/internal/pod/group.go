package pod

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/feed"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
)

// requestSlot limits a state transition to the group slot that is reserved for the job (R23). It returns
// false if the transition should wait for the answer to a request. The job's pending events never wait,
// because another pod repeats a run whose outcome or claim renewal is not stored in time.
func (pod *Pod) requestSlot(job *heldJob, env *step.Env, now clock.Reading) bool {
	env.Free = min(env.Free, 1)
	want := pod.slotRequest(job, *env, now)
	if want == nil {
		pod.releaseSlot(job)
		return true
	}

	waiting := *env
	waiting.Free = 0
	waiting.GroupWait = step.GroupWait
	if job.turn == nil && !job.slot.Reserved() {
		if job.lost { // another pod holds the job and requests the slot
			env.Free = 0
			return true
		}
		waiting.Park = pod.shouldPark(job)
		if waiting.Park {
			if _, effects := step.Apply(job.Spec, job.State, job.events, waiting); effects.Queue == keyspace.WaitingQueue {
				pod.releaseSlot(job)
				*env = waiting
				return true
			}
		}
	}

	job.slot = pod.slots.Ask(job.slot, want)
	if job.slot == want || job.slot.Reserved() { // the answer that grants a reserved slot may still be queued
		pod.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
	}
	if want.Pending() && (job.turn != nil || pod.slots.WorthAWorker(want)) {
		pod.plan.Reserve(&job.entry, job.reservation(plan.ForSlotRequest, now.Store, pod.plan.ResponseDeadline()))
	}
	if job.slot.Reserved() || job.turn != nil {
		return job.slot.Reserved()
	}
	*env = waiting
	return job.slot.Refused() || len(job.events) > 0
}

// reservation describes the worker that a job keeps for its slot request.
func (job *heldJob) reservation(reason plan.Reason, now, until clock.Micros) plan.Reservation {
	return plan.Reservation{Reason: reason, From: min(job.Due, now), Until: until, Turn: job.turn != nil}
}

// slotRequest returns the request for the run that the job would claim if it had a slot, or nil.
func (pod *Pod) slotRequest(job *heldJob, env step.Env, now clock.Reading) *slots.Request {
	inOrder := job.aheadOfOrder() || !pod.plan.Backlogged()
	if !job.needsTurn() && inOrder && job.slot.Budget(pod.slotSupply(new(pod.plan.Load()), now)) > 0 {
		env.Free = 1
	}
	if env.Free == 0 {
		return nil
	}
	_, effects := step.Apply(job.Spec, job.State, job.events, env)
	if len(effects.Start) == 0 {
		return nil
	}

	request := &slots.Request{Group: job.Spec.Group, Job: job.Spec.ID, Limits: semaphore.OwnLimitsOf(&job.Spec.Job)}
	request.Due = effects.Start[0].DueAt(job.Spec)
	request.Since = request.Due
	if job.Spec.WaitsInLane() {
		label := lane.LabelOf(job.Spec)
		request.Due = job.State.TaskDue(job.Spec)
		request.Since = label.SlotOrder(request.Due)
	}
	job.describeWaiter(request)
	return request
}

// slotSupply returns how many slots the pod can use for jobs. A pod whose workers are busy with short
// tasks can use one, because the job will get the next worker.
func (pod *Pod) slotSupply(load *plan.Load, now clock.Reading) slots.Supply {
	lastTurn := pod.feed.Activity().LastTurn
	supply := slots.Supply{Workers: load.Claimable}
	if pod.feed.Waiting() && now.Mono-lastTurn < slots.Reservation {
		supply.Workers = max(supply.Workers, 1)
	}
	if pod.feed.Waiting() || load.JobsWait {
		supply.LastWorker = max(lastTurn, load.LastClaim)
	}
	return supply
}

// shouldPark reports whether a job that needs a slot must go to its lane instead of requesting the
// slot (R28).
func (pod *Pod) shouldPark(job *heldJob) bool {
	if !job.Spec.MayPark() {
		return false
	}
	label := lane.LabelOf(job.Spec)
	othersParked := pod.feed.Tracks(label.Lane())
	if job.slot.Pending() {
		return job.slot.Refused() && !job.slot.MayBeGranted() && othersParked
	}
	return othersParked || pod.slots.Requests(job.Spec.Group) >= simswitch.MaxHeldWaiters
}

// keepsWaiting reports whether a job that waits for a slot needs no write, because its record
// already names this pod as the holder until a later time.
func (job *heldJob) keepsWaiting(env *step.Env, effects *step.Effects) bool {
	if env.GroupWait == 0 || effects.Changed || effects.Queue != "" {
		return false
	}
	onlyWaits := len(job.events)+len(job.runs) == 0
	heldLongEnough := job.State.Holder == env.Self && job.Due > env.Now+step.GroupWait/2
	return onlyWaits && heldLongEnough && job.Due <= effects.Due
}

// releaseSlot withdraws the job's slot request, and gives up the slot or the worker that it has kept.
func (pod *Pod) releaseSlot(job *heldJob) {
	pod.slots.Release(job.slot)
	pod.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
	job.slot = nil
}

// handleSlotAnswers continues the jobs and tasks whose requests have been answered, and frees the
// workers that need not wait any longer.
func (pod *Pod) handleSlotAnswers(now clock.Reading) {
	for answer := range pod.slots.Answers {
		if job := pod.jobs[keyspace.JobPrefix+answer.Job]; job != nil && job.slot == answer.Request {
			pod.handleSlotAnswer(job, answer.Outcome, now)
		}
	}
	for owner := range pod.plan.Owners(plan.ForSlot) {
		if job := jobOf(owner); !job.slot.Refused() || pod.slots.KeepWorkerFor(job.slot) <= 0 {
			pod.freeKeptWorker(job)
		}
	}
	for owner := range pod.plan.Expire {
		pod.freeKeptWorker(jobOf(owner))
	}
}

func (pod *Pod) handleSlotAnswer(job *heldJob, outcome slots.Outcome, now clock.Reading) {
	canStep := job.turn == nil && !job.awaitsStore()
	switch outcome {
	case slots.Granted:
		pod.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
		if job.turn != nil {
			pod.feed.Grant(job.turn)
		} else {
			pod.requeue(job, now)
		}
	case slots.Refused:
		if canStep {
			pod.plan.SetTimer(&job.entry, now.Store)
		}
		until := now.Store + clock.FromDuration(pod.slots.KeepWorkerFor(job.slot))
		if !pod.plan.Reserve(&job.entry, job.reservation(plan.ForSlot, now.Store, until)) {
			pod.freeKeptWorker(job)
		}
	case slots.Expired:
		if canStep {
			pod.plan.Wait(&job.entry, job.Spec, plan.Worker, min(job.Due, now.Store))
		}
	}
}

// freeKeptWorker ends a reservation for a group. The request stays, so that later runs cannot pass it.
func (pod *Pod) freeKeptWorker(job *heldJob) {
	pod.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
	t := job.turn
	if t == nil || t.Stage() != dispatch.Held {
		return
	}
	if job.Spec.Payload.Len()*pod.feed.Count(dispatch.Refused) > maxRefusedBytes {
		job.Spec = feed.WithoutPayload(job.Spec)
		t.Unload()
	}
	pod.feed.Refuse(t)
}

// maxRefusedBytes bounds the payloads of the tasks that wait for group slots, within a small factor.
const maxRefusedBytes = 1 << 20

// syncSlots sends the writes that the groups and the queues' rates need.
func (pod *Pod) syncSlots(supply slots.Supply) {
	mayWrite := pod.session.id != "" && pod.store.Known() && !pod.store.Blocked()
	conditions := slots.Conditions{Supply: supply, MayWrite: mayWrite, RoundTrip: pod.plan.RoundTrip(), Pods: pod.fleet.size()}
	for _, batch := range pod.slots.Sync(conditions) {
		pod.loop.Go(func(ctx context.Context) {
			err := pod.groups.write(ctx, batch)
			pod.loop.Post(func(clock.Reading) { pod.slots.Handle(batch, err) })
		})
	}
}

// describeWaiter completes a slot request with everything in which jobs and tasks differ.
func (job *heldJob) describeWaiter(request *slots.Request) {
	if job.turn != nil {
		request.Waiter = taskWaiter{job.turn}
		request.Series = job.turn.Lane() // a slot that passes from one task to the next does not starve the lane
		request.Passes = true
		return
	}
	request.Waiter = jobWaiter{job}
	request.Series = job.Rec.Key
	request.Recurs = true
	request.Budgeted = true
}

// aheadOfOrder reports whether the job has a slot or has requested one.
func (job *heldJob) aheadOfOrder() bool { return job.slot.Pending() || job.slot.Reserved() }

// A taskWaiter is a slots.Waiter whose successors are the other tasks of its lane.
type taskWaiter struct{ *dispatch.Task }

func (w taskWaiter) Claiming() bool { return w.Stage() == dispatch.Claiming }
func (w taskWaiter) Yields() bool   { return w.Stage() == dispatch.Granted }
func (w taskWaiter) Gone() bool     { return w.Stage() == dispatch.Gone }

// A jobWaiter is a slots.Waiter that stays on this pod, has no successors and yields to nothing.
type jobWaiter struct{ job *heldJob }

func (w jobWaiter) Claiming() bool               { return w.job.awaitsStore() }
func (jobWaiter) Yields() bool                   { return false }
func (jobWaiter) Shared() bool                   { return false }
func (jobWaiter) Outranked() bool                { return false }
func (jobWaiter) Gone() bool                     { return false }
func (jobWaiter) HasSuccessor(clock.Micros) bool { return false }
func (jobWaiter) SuccessorHasWorker() bool       { return false }
