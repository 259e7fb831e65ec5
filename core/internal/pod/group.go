package pod

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// requestGroupSlot limits a state transition to the concurrency group slots that the pod holds
// (R23). It sets env.Free to allow one claim if a slot is reserved for the job, and none if the
// group is full. It returns false if the transition should wait for the response to the slot
// request. The job's pending events never wait, because another pod repeats a run whose outcome or
// claim renewal is not stored in time.
func (pod *Pod) requestGroupSlot(job *heldJob, env *step.Env) bool {
	env.Free = min(env.Free, 1)
	if job.rec.Queue == keyspace.WaitingQueue { // become the job's holder first, so that only one pod requests its slot
		env.Free = 0
		env.GroupWait = step.GroupWait
		return true
	}
	_, effects := step.Apply(job.spec, job.state, job.events, *env)
	if len(effects.Start) == 0 {
		pod.groups.withdraw(job)
		return true
	}

	group := pod.groups.byName[job.spec.Group]
	if group == nil {
		group = &heldGroup{requests: map[*heldJob]*pendingSlotRequest{}}
		pod.groups.byName[job.spec.Group] = group
	}
	want := semaphore.Request{
		Job:   job.spec.ID,
		Limit: job.spec.ConcurrencyLimit(),
		Since: effects.Start[0].DueAt(job.spec),
		Rate:  job.spec.GroupRate,
	}
	if slot := group.reservedSlot(job); slot != nil && slot.request.SameLimits(&want) {
		return true
	}
	env.Free = 0
	if job.lost { // another pod holds the job and requests the slot
		return true
	}
	env.GroupWait = step.GroupWait

	env.Park = pod.groups.shouldPark(job, group)
	if env.Park {
		if _, effects := step.Apply(job.spec, job.state, job.events, *env); effects.Queue == keyspace.WaitingQueue {
			pod.groups.withdraw(job)
			return true
		}
	}

	if request := group.requests[job]; request != nil && request.SameLimits(&want) {
		return request.refused || len(job.events) > 0
	}
	pod.groups.withdraw(job) // any earlier slot or request used different limits
	group.requests[job] = &pendingSlotRequest{Request: want}
	group.stale = true
	return len(job.events) > 0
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

// heldGroups tracks the pod's slots and slot requests in all concurrency groups.
type heldGroups struct {
	pod    string // identifies this pod in group records, across sessions
	byName map[string]*heldGroup
	lines  map[step.Line]*heldLine
}

// A heldGroup holds the pod's slots and slot requests in one concurrency group.
type heldGroup struct {
	slots     []*groupSlot
	requests  map[*heldJob]*pendingSlotRequest
	stored    semaphore.Member // this pod's entry in the group's record
	unused    int              // see semaphore.Member.Unused
	busy      bool             // a syncGroup call is in progress
	stale     bool             // the record has changed, or the pod has a new request
	uncertain bool             // stored may be wrong, after a lost response or a failover
	next      time.Duration    // monotonic time of the next poll
}

// A groupSlot is a concurrency group slot that this pod holds for one run.
type groupSlot struct {
	job     *heldJob
	request semaphore.Request // the request that was granted
	claim   string            // the run's claim id; empty until the run is claimed
	since   time.Duration     // monotonic time at which the slot was granted or bound to a run
}

// A pendingSlotRequest is a slot request that has not been granted yet.
type pendingSlotRequest struct {
	semaphore.Request
	refused bool
}

// releaseSlots releases the selected slots.
func (g *heldGroup) releaseSlots(selected func(*groupSlot) bool) {
	g.slots = slices.DeleteFunc(g.slots, func(slot *groupSlot) bool {
		release := selected(slot)
		if release && slot.claim == "" && !slot.request.Rate.IsZero() {
			g.unused++
		}
		return release
	})
}

// reservedSlot returns the slot reserved for the job's next run, or nil if there is none.
func (g *heldGroup) reservedSlot(job *heldJob) *groupSlot {
	for _, slot := range g.slots {
		if slot.job == job && slot.claim == "" {
			return slot
		}
	}
	return nil
}

// hasReservedSlot reports whether a slot is reserved for the job's next run.
func (h *heldGroups) hasReservedSlot(job *heldJob) bool {
	group := h.byName[job.spec.Group]
	return group != nil && group.reservedSlot(job) != nil
}

// bindSlot binds the job's reserved slot to a claimed run.
func (h *heldGroups) bindSlot(job *heldJob, claim string, now time.Duration) {
	job.line = nil
	if group := h.byName[job.spec.Group]; group != nil {
		if slot := group.reservedSlot(job); slot != nil {
			slot.claim = claim
			slot.since = now
		}
	}
}

// withdraw cancels the job's slot request and releases its reserved slot.
func (h *heldGroups) withdraw(job *heldJob) {
	if group := h.byName[job.spec.Group]; group != nil {
		delete(group.requests, job)
		if slot := group.reservedSlot(job); slot != nil {
			group.releaseSlots(func(o *groupSlot) bool { return o == slot })
		}
	}
}

// markStale records that a group's record has changed. It ignores the keys of other records.
func (h *heldGroups) markStale(key string) {
	if name, ok := strings.CutPrefix(key, keyspace.GroupPrefix); ok && h.byName[name] != nil {
		h.byName[name].stale = true
	}
}

// markUncertain forces a sync of every group after a failover or rollback.
func (h *heldGroups) markUncertain() {
	for _, group := range h.byName {
		group.uncertain = true
	}
}
