package pod

import (
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// When a task ends, its slot becomes a spare that passes to the pod's next run in the group without
// a write. The number of the pod's slots does not change, so no limit can be exceeded (R53).

const (
	// maxRecordAge is how long a pod passes slots on without having read the group's record, in case
	// it misses the notification of another pod's request.
	// Even after a stale read, the pod stops before a migration moves the first task.
	maxRecordAge = storeio.MoveSettle - time.Second

	// Moving a slot leaves it idle for several round trips. After a short task, a pod therefore yields a
	// slot to another pod's earlier task of the same priority only once in each interval.
	shortTask     = 100 * time.Millisecond
	yieldInterval = 2 * time.Second

	// The records get the names of the slots' new holders once in each interval, in shared writes.
	renameInterval = 500 * time.Millisecond

	spareCheckInterval = 100 * time.Millisecond
)

// spare reports whether the slot waits for the next run of its group.
func (slot *groupSlot) spare() bool { return slot.job == nil }

// passSlots gives the slots of the tasks that have ended to the first requests, and releases those
// that may not wait for one.
func (pod *Pod) passSlots(group *heldGroup, now clock.Reading) {
	pod.reclaimSlots(group, now)
	if !slices.ContainsFunc(group.slots, (*groupSlot).spare) {
		return
	}
	for _, slot := range slices.Clone(group.slots) { // a job that gets a slot can release it at once
		if slot.spare() && !pod.useSpare(group, slot, now) {
			group.releaseSlots(func(other *groupSlot) bool { return other == slot })
		}
	}
}

// reclaimSlots releases the slots that are no longer in use, except for those that become spares.
func (pod *Pod) reclaimSlots(group *heldGroup, now clock.Reading) {
	group.releaseSlots(func(slot *groupSlot) bool {
		switch held := slot.run; {
		case slot.spare() || pod.slotInUse(slot, now):
			return false
		case held != nil && held.turn != nil && slot.request.Rate.IsZero():
			slot.makeSpare(held.turn, now.Mono)
			return false
		case held == nil && !slot.job.lost:
			pod.groups.noteMissedSlot(slot)
		}
		return true
	})
}

func (slot *groupSlot) makeSpare(previous *dispatch.Task, now time.Duration) {
	slot.job = nil
	slot.run = nil
	slot.request.Job = ""
	slot.previous = previous
	slot.usedFor = now - slot.since
	slot.since = now
}

// useSpare reports whether a spare slot has gone to a request or should wait for one.
func (pod *Pod) useSpare(group *heldGroup, slot *groupSlot, now clock.Reading) bool {
	current := !group.uncertain && slot.session == pod.session.id && now.Mono-group.syncedAt < maxRecordAge
	if !current || group.moving || !group.record.AllowsHandover(slot.request.Limit) {
		return false
	}

	rival, contested := group.record.FirstWaiter(pod.groups.pod)
	if len(group.requests) == 0 {
		if contested {
			return slot.previous.SuccessorHasWorker()
		}
		return now.Mono-slot.since < dispatch.BusyInterval && slot.previous.HasSuccessor(now.Store)
	}

	first := slices.MinFunc(slices.Collect(maps.Values(group.requests)), compareRequests)
	if first.job.lost || !first.SameLimits(&slot.request) {
		return false
	}
	mayPass := first.job.turn != nil && slot.usedFor < shortTask && now.Mono < group.nextYield && lane.SameSlotPriority(first.Since, rival)
	if contested && rival < first.Since && !mayPass {
		group.nextYield = now.Mono + yieldInterval
		return false
	}
	pod.reserveSlot(group, slot, first, now)
	group.passedAt = now.Mono
	clock.Signal(pod.inbox.wake) // the event loop may have assigned its workers already
	return true
}

// defersRequests reports whether requests should wait for a slot of this pod, instead of being written.
// The group was full a moment ago, and its slots change hands faster than the pods can write the record.
func (g *heldGroup) defersRequests(member *semaphore.Member, now time.Duration) bool {
	tick := now.Truncate(spareCheckInterval)
	return g.syncedAt >= tick && now-g.passedAt < shortTask && len(member.Jobs) > 0 && g.record.SlotsInUse() >= member.Limit
}
