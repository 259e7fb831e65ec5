package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// requestGroupSlot limits a state transition to the concurrency group slots that the pod holds
// (R23). It sets env.Free to allow one claim if a slot is reserved for the job, and none if the
// group is full. It returns false if the transition should wait for the response to the slot
// request. The job's pending events never wait, because another pod repeats a run whose outcome or
// claim renewal is not stored in time.
func (pod *Pod) requestGroupSlot(job *heldJob, env *step.Env, now clock.Reading) bool {
	env.Free = min(env.Free, 1)
	want, ok := pod.slotRequest(job, *env, now)
	if !ok {
		pod.groups.withdraw(job)
		return true
	}

	group := pod.groups.open(job.spec.Group)
	if pod.groups.useReservedSlot(job, &want) {
		return true
	}
	if job.turn != nil {
		pod.groups.ask(group, job, &want, now)
		pod.passSlots(group, now)
		return pod.groups.useReservedSlot(job, &want)
	}
	env.Free = 0
	if job.lost { // another pod holds the job and requests the slot
		return true
	}
	env.GroupWait = step.GroupWait

	env.Park = pod.shouldPark(job, group)
	if env.Park {
		if _, effects := step.Apply(job.spec, job.state, job.events, *env); effects.Queue == keyspace.WaitingQueue {
			pod.groups.withdraw(job)
			return true
		}
	}

	if request := group.requests[job]; request != nil && request.SameLimits(&want) {
		return request.refused || len(job.events) > 0
	}
	pod.groups.ask(group, job, &want, now)
	return len(job.events) > 0
}

// useReservedSlot reports whether the job has a slot that satisfies a request.
func (h *heldGroups) useReservedSlot(job *heldJob, want *semaphore.Request) bool {
	if !job.hasReservedSlot() || job.group.name != job.spec.Group {
		return false
	}
	slot := job.group.reservedSlot(job)
	if !slot.request.SameLimits(want) {
		return false
	}
	h.forgetMissedSlot(slot)
	return true
}

// slotRequest returns the request for the run that the job would claim if it had a slot.
func (pod *Pod) slotRequest(job *heldJob, env step.Env, now clock.Reading) (semaphore.Request, bool) {
	isTask := job.spec.WaitsInLane()
	if !isTask && job.rec.Queue != keyspace.WaitingQueue && (job.hasSlotOrRequest() || !pod.plan.Backlogged()) && pod.slotBudget(job.group, now) > 0 {
		env.Free = 1
	}
	if env.Free == 0 {
		return semaphore.Request{}, false
	}
	_, effects := step.Apply(job.spec, job.state, job.events, env)
	if len(effects.Start) == 0 {
		return semaphore.Request{}, false
	}

	since := effects.Start[0].DueAt(job.spec)
	if isTask {
		label := lane.LabelOf(job.spec)
		since = label.SlotOrder(job.state.TaskDue(job.spec))
	}
	return semaphore.Request{Job: job.spec.ID, Limits: pod.overrides.limitsOf(job.spec), Since: since}, true
}

// slotBudget returns how many slots of a group the pod may request for jobs. A pod whose workers
// are busy with short tasks requests one, because the job will get the next worker. With other work,
// one pending request stays until it is granted, so that the pod notices a missed slot (R40). group
// is nil for a job that has made no request.
func (pod *Pod) slotBudget(group *heldGroup, now clock.Reading) int {
	load := pod.plan.Load()
	budget := load.Claimable
	lastTurn := pod.lanes.Activity().LastTurn
	shortTasks := now.Mono-lastTurn < slotReservation
	awaitsGrant := group != nil && len(group.requests) > 0 && group.grantedAt <= max(lastTurn, load.LastClaim)
	workWaits := pod.lanes.waiting() || load.JobsWait
	if pod.lanes.waiting() && shortTasks || workWaits && awaitsGrant {
		return max(budget, 1)
	}
	return budget
}

// shouldPark reports whether a job that needs a slot must go to its lane instead of requesting the
// slot (R28).
func (pod *Pod) shouldPark(job *heldJob, group *heldGroup) bool {
	if !job.spec.MayPark() {
		return false
	}
	label := lane.LabelOf(job.spec)
	othersParked := pod.lanes.Tracks(label.Lane())
	if request := group.requests[job]; request != nil {
		// A slot that is being granted would go unused.
		return request.refused && !group.busy && othersParked
	}
	return othersParked || len(group.requests) >= simswitch.MaxHeldWaiters
}

// keepsWaiting reports whether a job that waits for a slot needs no write, because its record
// already names this pod as the holder until a later time.
func (pod *Pod) keepsWaiting(job *heldJob, env *step.Env, effects *step.Effects) bool {
	if env.GroupWait == 0 || effects.Changed || effects.Queue != "" {
		return false
	}
	onlyWaits := len(job.events)+len(job.runs) == 0
	heldLongEnough := job.state.Holder == pod.session.id && job.due > env.Now+step.GroupWait/2
	return onlyWaits && heldLongEnough && job.due <= effects.Due
}
