package pod

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// heldGroups tracks the pod's slots and slot requests in all concurrency groups.
type heldGroups struct {
	pod    string // identifies this pod in group records, across sessions
	byName map[string]*heldGroup

	active   map[*heldGroup]bool // the groups that syncGroups must check
	sleeping clock.Alarms[*heldGroup]
	plan     *plan.Plan
	writes   map[int]int // number of batches in flight; see batchOf

	missed map[slotWaiter]missedSlot
}

func newHeldGroups() heldGroups {
	return heldGroups{
		pod:    keyspace.NewID(),
		byName: map[string]*heldGroup{},
		active: map[*heldGroup]bool{},
		writes: map[int]int{},
		missed: map[slotWaiter]missedSlot{},
	}
}

// open returns the pod's state in a group, and has syncGroups check it.
func (h *heldGroups) open(name string) *heldGroup {
	group := h.byName[name]
	if group == nil {
		group = &heldGroup{name: name, requests: map[*heldJob]*pendingSlotRequest{}}
		h.byName[name] = group
	}
	h.active[group] = true
	return group
}

// wake has syncGroups check a group, if the pod tracks it.
func (h *heldGroups) wake(name string) {
	if group := h.byName[name]; group != nil {
		h.active[group] = true
	}
}

// ask replaces any slot or request of a job with a new request.
func (h *heldGroups) ask(group *heldGroup, job *heldJob, request *semaphore.Request, now clock.Reading) {
	h.withdraw(job)
	h.extendTimeout(job, now.Mono)
	job.group = group
	group.requests[job] = &pendingSlotRequest{Request: *request, job: job, turn: job.turn, askedAt: now.Mono}
	mayUseWorker := !group.full || h.keepTimeout(job, workerResource) > 0
	if job.turn == nil && !group.failed && mayUseWorker {
		h.plan.Reserve(&job.entry, plan.Reservation{Reason: plan.ForSlotRequest, From: min(job.due, now.Store), Until: h.plan.ResponseDeadline()})
	}
}

// stopAsking records that a job's request keeps no worker any more.
func (h *heldGroups) stopAsking(job *heldJob) {
	h.plan.Release(&job.entry, plan.ForSlotRequest, plan.ForSlot)
}

// A heldGroup holds the pod's slots and slot requests in one concurrency group.
type heldGroup struct {
	name      string
	slots     []*groupSlot
	requests  map[*heldJob]*pendingSlotRequest
	record    semaphore.State // as of the latest successful write
	syncedAt  time.Duration   // when the latest successful write was sent
	moving    bool            // see groupWrite.moving
	passedAt  time.Duration   // when a spare slot last went to a request
	nextYield time.Duration   // see yieldInterval
	unused    int             // see semaphore.Member.Unused
	busy      bool            // a write is in flight
	failed    bool            // the latest write has failed
	full      bool            // the latest successful write has refused a request
	stale     bool            // the record has changed, or a request was withdrawn
	uncertain bool            // record may be wrong, after a lost response or a failover
	next      time.Duration   // monotonic time of the next poll
	grantedAt time.Duration   // when a job, as opposed to a turn, last got a slot
}

// A groupSlot is a concurrency group slot that this pod holds for one run.
type groupSlot struct {
	session  string         // under which the store has granted the slot
	previous *dispatch.Task // the task that has left the slot as a spare
	usedFor  time.Duration  // by that task

	job     *heldJob          // nil for a spare slot
	request semaphore.Request // the request that was granted
	run     *heldRun          // nil until the run is claimed
	since   time.Duration     // monotonic time at which the job got the slot, or it became a spare
	waited  time.Duration     // how long the request was pending
	refused bool              // the request was refused at first
	timeout time.Duration     // how long the slot waits for a worker
}

// inTransition reports whether the slot's run has yet to be claimed, or has ended. The group of such a
// slot is checked in every round of the event loop.
func (slot *groupSlot) inTransition() bool {
	return !slot.spare() && (slot.run == nil || slot.run.finished())
}

// A pendingSlotRequest is a slot request that has not been granted yet.
type pendingSlotRequest struct {
	semaphore.Request
	job     *heldJob
	turn    *dispatch.Task // of the job at the time of the request
	askedAt time.Duration
	sent    bool // a write has considered the request
	refused bool
}

func compareRequests(a, b *pendingSlotRequest) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Job, b.Job))
}

// releaseSlots releases the selected slots.
func (g *heldGroup) releaseSlots(selected func(*groupSlot) bool) {
	g.slots = slices.DeleteFunc(g.slots, func(slot *groupSlot) bool {
		release := selected(slot)
		if release && !slot.request.Rate.IsZero() && (slot.run == nil || slot.run.neverBegins()) {
			g.unused++
		}
		return release
	})
}

// neverBegins reports whether the run has ended without a call of its handler, so that it counts towards no rate.
func (held *heldRun) neverBegins() bool { return held.finished() && !held.begun() }

// reservedSlot returns the slot reserved for the job's next run, or nil if there is none.
func (g *heldGroup) reservedSlot(job *heldJob) *groupSlot {
	for _, slot := range g.slots {
		if slot.job == job && slot.run == nil {
			return slot
		}
	}
	return nil
}

// hasReservedSlot reports whether a slot is reserved for the job's next run.
func (job *heldJob) hasReservedSlot() bool {
	return job.group != nil && job.group.reservedSlot(job) != nil
}

func (job *heldJob) hasSlotOrRequest() bool {
	return job.group != nil && job.group.requests[job] != nil || job.hasReservedSlot()
}

// bindSlot binds the reserved slot of a run's job to the run.
func (held *heldRun) bindSlot() {
	if job := held.job; job.hasReservedSlot() {
		job.group.reservedSlot(job).run = held
	}
}

// withdraw cancels the job's slot request and releases its reserved slot.
func (h *heldGroups) withdraw(job *heldJob) {
	group := job.group
	job.group = nil
	if group == nil || h.byName[group.name] != group {
		return
	}
	h.active[group] = true
	h.stopAsking(job)
	if group.requests[job] != nil {
		delete(group.requests, job)
		group.stale = true
	}
	if slot := group.reservedSlot(job); slot != nil && job.turn != nil && slot.request.Rate.IsZero() {
		slot.makeSpare(job.turn, slot.since) // another pod has usually taken the task
	}
	group.releaseSlots(func(slot *groupSlot) bool { return slot.job == job && slot.run == nil })
}

// markStale records that a group's record has changed. It ignores the keys of other records.
func (h *heldGroups) markStale(key string) {
	if name, ok := strings.CutPrefix(key, keyspace.GroupPrefix); ok && h.byName[name] != nil {
		h.open(name).stale = true
	}
}

// markUncertain forces a sync of every group after a failover or rollback.
func (h *heldGroups) markUncertain() {
	for name := range h.byName {
		h.rewrite(name)
	}
}

// rewrite schedules a write of the pod's entry in a group, even if that entry is now empty.
func (h *heldGroups) rewrite(name string) {
	group := h.open(name)
	group.uncertain = true
	group.next = 0
}
