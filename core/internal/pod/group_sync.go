package pod

import (
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

const (
	maxGroupWrites = 2           // batches in flight for the groups whose writes succeed
	commonBatch    = -1          // see batchOf
	maxRateSleep   = time.Minute // longest wait for a rate window without a read

	// slotReservation is how long a granted slot waits for a worker, unless its run has missed one.
	slotReservation = time.Second
)

// syncGroups releases the group slots that the pod has finished with and sends pending slot
// requests. It writes the groups in batches.
func (pod *Pod) syncGroups(now clock.Reading) {
	groups := &pod.groups
	groups.sleeping.Ring(now.Mono, func(group *heldGroup) { groups.active[group] = true })
	for group := range groups.active {
		pod.releaseYieldedSlots(group)
		pod.passSlots(group, now)
	}
	if len(groups.active) == 0 || !pod.mayWriteGroups() || groups.writes[commonBatch] >= maxGroupWrites {
		return
	}

	batches := map[int][]*groupWrite{}
	for group := range groups.active {
		batch := pod.batchOf(group)
		retryInFlight := batch != commonBatch && groups.writes[batch] > 0
		if group.busy || retryInFlight || len(batches[batch]) == pageSize {
			continue
		}
		if write := pod.checkGroup(group, now); write != nil {
			batches[batch] = append(batches[batch], write)
		}
	}
	for batch, writes := range batches {
		pod.sendGroupWrites(batch, writes)
	}
}

func (pod *Pod) mayWriteGroups() bool {
	return pod.session.id != "" && pod.server.known && !pod.server.blocked
}

// batchOf selects the batch for a group's next write. After a failure, that is a batch for the
// group's stripe, so that an unavailable shard does not block the other groups.
func (pod *Pod) batchOf(group *heldGroup) int {
	if group.failed {
		return keyspace.StripeOf(keyspace.GroupPrefix+group.name, pod.stripes)
	}
	return commonBatch
}

// checkGroup returns the write that a group needs. If there is none, it lets the group sleep or
// forgets it.
func (pod *Pod) checkGroup(group *heldGroup, now clock.Reading) *groupWrite {
	groups := &pod.groups
	for job := range group.requests {
		if job.lost || job.spec.Group != group.name {
			groups.withdraw(job)
		}
	}

	write := pod.desiredGroupEntry(group, now)
	need := group.syncNeed(&write, now.Mono)
	if need == syncNow {
		for _, request := range write.answers {
			request.sent = true
		}
		group.busy = true
		group.stale = false
		return new(write)
	}

	if !slices.ContainsFunc(group.slots, (*groupSlot).inTransition) && len(write.requests) == len(group.requests) {
		delete(groups.active, group)
	}
	switch {
	case len(group.slots)+len(group.requests) == 0 && !group.uncertain:
		delete(groups.byName, group.name)
		groups.sleeping.Cancel(group)
	case write.member.Pending > 0:
		groups.sleeping.Set(group, now.Mono+startPoll)
	case slices.ContainsFunc(group.slots, (*groupSlot).spare) || need == syncSoon:
		groups.sleeping.Set(group, (now.Mono + spareCheckInterval).Truncate(spareCheckInterval))
	case group.next > now.Mono && (len(group.requests) > 0 || group.uncertain):
		groups.sleeping.Set(group, group.next)
	}
	return nil
}

// A syncNeed says when the pod should write its entry and its requests to a group's record.
type syncNeed uint8

const (
	syncOnEvent syncNeed = iota // after a change, or with the next poll
	syncSoon                    // the write is deferred to save store calls
	syncNow
)

func (g *heldGroup) syncNeed(write *groupWrite, now time.Duration) syncNeed {
	if g.uncertain {
		if now < g.next { // a failed write is not repeated at once
			return syncOnEvent
		}
		return syncNow
	}

	member := &write.member
	stored := g.record.Member(member.Pod)
	renamed := !slices.Equal(member.Jobs, stored.Jobs)
	slotsChanged := len(member.Jobs) != len(stored.Jobs) || member.Pending != stored.Pending || member.Limit != stored.Limit
	sessionChanged := len(member.Jobs)+len(stored.Waits) > 0 && member.Session != stored.Session
	switch {
	case slotsChanged, sessionChanged, renamed && g.syncedAt < now.Truncate(renameInterval):
		return syncNow
	case g.defersRequests(member, now):
		return syncSoon
	case g.requestsNeedSync(write, &stored, now):
		return syncNow
	case renamed:
		return syncSoon
	}
	return syncOnEvent
}

// requestsNeedSync reports whether a slot request of any pod may be new, withdrawn or grantable.
func (g *heldGroup) requestsNeedSync(write *groupWrite, stored *semaphore.Member, now time.Duration) bool {
	if len(write.requests) == 0 { // another pod may be waiting for one of the slots
		return len(stored.Waits) > 0 || g.stale && len(write.member.Jobs) > 0
	}
	return g.stale || now >= g.next || slices.ContainsFunc(write.answers, func(request *pendingSlotRequest) bool { return !request.sent })
}

// startPoll is how often a pod checks whether the handlers that hold rate-limited slots have
// started.
const startPoll = 10 * time.Millisecond

// slotInUse reports whether a run is using the slot or is about to use it.
func (pod *Pod) slotInUse(slot *groupSlot, now clock.Reading) bool {
	held := slot.run
	if held == nil {
		aboutToClaim := !slot.job.lost && now.Mono-slot.since < slot.timeout
		return slot.job.awaitsStore() || aboutToClaim
	}
	// A returned run keeps its slot until it is back in the store, so that the next run cannot pass it.
	if pod.runs.byClaim[held.run.Claim] != nil && (!held.finished() || !held.begun() || held.keepsSlotForSuccessor()) {
		return true
	}
	// A lower priority would get the slot if it were released before the lane has requested it again.
	return held.turn != nil && held.spec.GroupWidth() == 1 && held.turn.SuccessorHasWorker()
}

// keepsSlotForSuccessor reports whether the next task of the lane cannot request the slot of a run
// that has ended: the event loop has yet to free the worker, or to store the result of an ordered task.
func (held *heldRun) keepsSlotForSuccessor() bool {
	return held.turn != nil && (held.spec.Ordered || held.turn.Stage() == dispatch.Running)
}

// desiredGroupEntry returns a write with the slots that the pod holds in a group and its slot
// requests, oldest first.
func (pod *Pod) desiredGroupEntry(group *heldGroup, now clock.Reading) groupWrite {
	member := semaphore.Member{Pod: pod.groups.pod, Session: pod.session.id, Unused: group.unused}
	for _, slot := range group.slots {
		member.Jobs = append(member.Jobs, slot.request.Job)
		member.Limit = semaphore.LowerLimit(pod.overrides.limitOf(slot), member.Limit)
		if slot.request.Rate.IsZero() {
			continue
		}
		if slot.run == nil || !slot.run.begun() {
			member.Pending++
		}
	}
	slices.Sort(member.Jobs)

	write := groupWrite{name: group.name, group: group, member: member, force: group.uncertain, sentAt: now.Mono}
	if len(group.requests) == 0 {
		return write
	}
	write.answers = slices.SortedFunc(maps.Values(group.requests), compareRequests)
	budget := pod.slotBudget(group, now)
	for _, request := range write.answers {
		if request.job.turn == nil {
			budget--
		}
		if request.job.turn != nil || budget >= 0 {
			write.requests = append(write.requests, request.Request)
		}
	}
	return write
}

// sendGroupWrites performs a batch of writes in the background.
func (pod *Pod) sendGroupWrites(batch int, writes []*groupWrite) {
	pod.groups.writes[batch]++
	pod.tasks.Go(func() {
		pod.writeGroups(writes...)
		pod.inbox.call(func(now clock.Reading) {
			pod.groups.writes[batch]--
			for _, write := range writes {
				pod.handleGroupWrite(write, now)
			}
		})
	})
}

// handleGroupWrite processes the result of a write and continues the jobs whose requests were
// granted or refused.
func (pod *Pod) handleGroupWrite(write *groupWrite, now clock.Reading) {
	group := write.group
	group.busy = false
	// Other pods free the slots of a lost session, so those slots must not be used.
	group.failed = write.err != nil || write.member.Session != pod.session.id
	group.uncertain = group.failed
	if group.failed {
		write.granted = nil
		group.next = now.Mono + semaphore.Poll/4
	} else {
		group.record = write.stored
		group.moving = write.moving
		group.full = len(write.granted) < len(write.requests)
		group.syncedAt = write.sentAt
		group.next = write.nextPoll(now)
		group.stale = group.stale || len(write.granted) > 0 && len(write.requests) < len(write.answers)
	}

	for _, request := range write.answers {
		granted := slices.Contains(write.granted, request.Job)
		switch {
		case granted:
			pod.grantSlot(group, request, now)
		case group.requests[request.job] != request: // withdrawn during the write
		case !request.refused:
			pod.refuseSlot(request, now)
		}
	}
}

// nextPoll returns when the refused requests of a write should be repeated, if no change is announced.
func (write *groupWrite) nextPoll(now clock.Reading) time.Duration {
	// Groups that poll at the same instant share a read.
	poll := (now.Mono + semaphore.Poll).Truncate(semaphore.Poll / 4)
	if len(write.granted) == len(write.requests) {
		return poll
	}
	limits := &write.requests[len(write.granted)].Limits // requests are granted in order
	if limits.Hold {                                     // the end of the hold renews the requests
		return now.Mono + maxRateSleep
	}
	at := write.stored.LogOf(limits).RetryAt(limits.Rate, now.Store)
	if at == 0 {
		return poll
	}
	return now.Mono + min(max((at-now.Store).Duration(), startPoll), maxRateSleep)
}

// grantSlot adds a slot that the store has granted. The request may have ended during the write.
func (pod *Pod) grantSlot(group *heldGroup, request *pendingSlotRequest, now clock.Reading) {
	slot := &groupSlot{session: pod.session.id, request: request.Request, since: now.Mono}
	switch {
	case group.requests[request.job] == request:
		group.slots = append(group.slots, slot)
		pod.reserveSlot(group, slot, request, now)
	case !request.Rate.IsZero():
		group.unused++
	case request.turn != nil:
		group.slots = append(group.slots, slot)
		slot.makeSpare(request.turn, now.Mono)
	}
}

// reserveSlot answers a request with one of the group's slots.
func (pod *Pod) reserveSlot(group *heldGroup, slot *groupSlot, request *pendingSlotRequest, now clock.Reading) {
	job := request.job
	delete(group.requests, job)
	pod.groups.stopAsking(job)
	slot.job = job
	slot.request = request.Request
	slot.since = now.Mono
	slot.waited = now.Mono - request.askedAt
	slot.refused = request.refused
	slot.timeout = max(slotReservation, pod.groups.keepTimeout(job, slotResource))
	if job.turn != nil {
		pod.lanes.Grant(job.turn)
	} else {
		group.grantedAt = now.Mono
		pod.requeue(job, now)
	}
}

func (pod *Pod) refuseSlot(request *pendingSlotRequest, now clock.Reading) {
	job := request.job
	request.refused = true
	if job.turn == nil && !job.awaitsStore() {
		pod.plan.SetTimer(&job.entry, now.Store)
	}
	pod.keepOrFreeWorker(job, now)
}
