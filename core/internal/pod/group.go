package pod

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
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
		if waiting.Park = pod.shouldPark(job); waiting.Park {
			if _, effects := step.Apply(job.spec, job.state, job.events, waiting); effects.Queue == keyspace.WaitingQueue {
				pod.releaseSlot(job)
				*env = waiting
				return true
			}
		}
	}

	if job.slot = pod.slots.Ask(job.slot, want); job.slot == want {
		pod.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
		if want.Pending() && (job.turn != nil || pod.slots.WorthAWorker(want)) {
			pod.plan.Reserve(&job.entry, job.reservation(plan.ForSlotRequest, now.Store, pod.plan.ResponseDeadline()))
		}
	}
	if job.slot.Reserved() || job.turn != nil {
		return job.slot.Reserved()
	}
	*env = waiting
	return job.slot.Refused() || len(job.events) > 0
}

// reservation describes the worker that a job keeps for its slot request.
func (job *heldJob) reservation(reason plan.Reason, now, until clock.Micros) plan.Reservation {
	return plan.Reservation{Reason: reason, From: min(job.due, now), Until: until, Turn: job.turn != nil}
}

// slotRequest returns the request for the run that the job would claim if it had a slot, or nil.
func (pod *Pod) slotRequest(job *heldJob, env step.Env, now clock.Reading) *slots.Request {
	inOrder := job.aheadOfOrder() || !pod.plan.Backlogged()
	if !job.spec.WaitsInLane() && job.rec.Queue != keyspace.WaitingQueue && inOrder && pod.slots.Budget(job.spec.Group, pod.slotSupply(now)) > 0 {
		env.Free = 1
	}
	if env.Free == 0 {
		return nil
	}
	_, effects := step.Apply(job.spec, job.state, job.events, env)
	if len(effects.Start) == 0 {
		return nil
	}

	request := &slots.Request{Group: job.spec.Group, Job: job.spec.ID, Limits: semaphore.OwnLimitsOf(&job.spec.Job)}
	request.Since = effects.Start[0].DueAt(job.spec)
	if job.spec.WaitsInLane() {
		label := lane.LabelOf(job.spec)
		request.Since = label.SlotOrder(job.state.TaskDue(job.spec))
	}
	job.describeWaiter(request)
	return request
}

// slotSupply returns how many slots the pod can use for jobs. A pod whose workers are busy with short
// tasks can use one, because the job will get the next worker.
func (pod *Pod) slotSupply(now clock.Reading) slots.Supply {
	load, lastTurn := pod.plan.Load(), pod.lanes.Activity().LastTurn
	supply := slots.Supply{Workers: load.Claimable}
	if pod.lanes.waiting() && now.Mono-lastTurn < slots.Reservation {
		supply.Workers = max(supply.Workers, 1)
	}
	if pod.lanes.waiting() || load.JobsWait {
		supply.LastWorker = max(lastTurn, load.LastClaim)
	}
	return supply
}

// shouldPark reports whether a job that needs a slot must go to its lane instead of requesting the
// slot (R28).
func (pod *Pod) shouldPark(job *heldJob) bool {
	if !job.spec.MayPark() {
		return false
	}
	label := lane.LabelOf(job.spec)
	othersParked := pod.lanes.Tracks(label.Lane())
	if job.slot.Pending() {
		return job.slot.Refused() && !job.slot.MayBeGranted() && othersParked
	}
	return othersParked || pod.slots.Requests(job.spec.Group) >= simswitch.MaxHeldWaiters
}

// keepsWaiting reports whether a job that waits for a slot needs no write, because its record
// already names this pod as the holder until a later time.
func (job *heldJob) keepsWaiting(env *step.Env, effects *step.Effects) bool {
	if env.GroupWait == 0 || effects.Changed || effects.Queue != "" {
		return false
	}
	onlyWaits := len(job.events)+len(job.runs) == 0
	heldLongEnough := job.state.Holder == env.Self && job.due > env.Now+step.GroupWait/2
	return onlyWaits && heldLongEnough && job.due <= effects.Due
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
		if job := pod.jobs.byKey[keyspace.JobPrefix+answer.Job]; job != nil && job.slot == answer.Request {
			pod.handleSlotAnswer(job, answer.Outcome, now)
		}
	}
	for owner := range pod.plan.Owners(plan.ForSlot) {
		if job := jobOf(owner); pod.slots.KeepWorkerFor(job.slot) <= 0 {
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
			pod.lanes.Grant(job.turn)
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
			pod.plan.Wait(&job.entry, job.spec, plan.Worker, min(job.due, now.Store))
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
	if job.spec.Payload.Len()*pod.lanes.Count(dispatch.Refused) > maxRefusedBytes {
		job.spec = withoutPayload(job.spec)
		t.Unload()
	}
	pod.lanes.Refuse(t)
}

// maxRefusedBytes bounds the payloads of the tasks that wait for group slots, within a small factor.
const maxRefusedBytes = 1 << 20

// syncSlots sends the writes that the groups and the queues' rates need.
func (pod *Pod) syncSlots(now clock.Reading) {
	conditions := slots.Conditions{Supply: pod.slotSupply(now), RoundTrip: pod.plan.RoundTrip()}
	if conditions.MayWrite = pod.session.id != "" && pod.server.known && !pod.server.blocked; pod.fleet.view != nil {
		conditions.Pods = len(pod.fleet.view.All)
	}
	for _, batch := range pod.slots.Sync(conditions) {
		pod.tasks.Go(func() {
			err := pod.groups.write(pod.base, batch)
			pod.inbox.call(func(clock.Reading) { pod.slots.Handle(batch, err) })
		})
	}
}

// releaseWaitingJobs lets pods with free workers take the jobs that wait for group slots, if long runs
// occupy this pod. The next step of each job makes its entry due again, and names its taker.
func (pod *Pod) releaseWaitingJobs(now clock.Reading) {
	if !pod.plan.MayClaim() || pod.slotSupply(now).Workers > 0 {
		return
	}
	queued := func(run step.Run) bool { return run.Claim == "" && run.Due <= now.Store }
	for _, job := range pod.jobs.byKey {
		if job.slot == nil || job.turn != nil || job.awaitsStore() || !slices.ContainsFunc(job.state.Runs, queued) {
			continue
		}
		for peer := range pod.admission.HealthyPeers(admission.ClassOf(job.spec)) {
			if peer.Status.Free > 0 {
				job.taker = peer.ID
				pod.releaseSlot(job)
				pod.plan.SetTimer(&job.entry, now.Store)
				break
			}
		}
	}
}
