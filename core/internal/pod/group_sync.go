package pod

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// syncGroups releases the group slots that the pod has finished with and sends pending slot
// requests.
func (pod *Pod) syncGroups(now clock.Reading) {
	canWrite := pod.session.id != "" && pod.server.known && !pod.server.blocked
	if len(pod.groups.byName)+len(pod.groups.lines) == 0 || !canWrite {
		return
	}

	pod.refillFromLines(now)
	for name, group := range pod.groups.byName {
		group.releaseSlots(func(slot *groupSlot) bool { return !pod.slotInUse(slot, now) })
		for job := range group.requests {
			if pod.jobs.byKey[job.rec.Key] != job || job.lost || job.spec.Group != name {
				delete(group.requests, job)
			}
		}
		if group.busy {
			continue
		}

		member, requests := pod.desiredGroupEntry(group, now)
		switch {
		case group.needsSync(&member, requests, now.Mono):
			pod.syncGroup(name, group, member, requests)
		case len(member.Jobs)+len(group.requests) == 0 && !group.uncertain:
			delete(pod.groups.byName, name)
		}
	}
}

// needsSync reports whether the pod should now write its entry and its requests to the group's
// record.
func (g *heldGroup) needsSync(member *semaphore.Member, requests []semaphore.Request, now time.Duration) bool {
	pollDue := now >= g.next
	if g.uncertain {
		return pollDue // a failed write is not repeated at once
	}

	slotsChanged := !slices.Equal(member.Jobs, g.stored.Jobs) || member.Pending != g.stored.Pending
	sessionChanged := len(member.Jobs) > 0 && member.Session != g.stored.Session
	stoppedWaiting := len(requests) == 0 && len(g.stored.Waits) > 0
	if slotsChanged || sessionChanged || stoppedWaiting {
		return true
	}
	mayBeGranted := g.stale || pollDue
	return len(requests) > 0 && mayBeGranted
}

// startPoll is how often a pod checks whether the handlers that hold rate-limited slots have
// started.
const startPoll = 10 * time.Millisecond

// nextSync returns how long the event loop may sleep before syncGroups has work that no message
// announces.
func (h *heldGroups) nextSync(now time.Duration) time.Duration {
	wait := maxLoopSleep
	until := func(t time.Duration) {
		if t > now {
			wait = min(wait, t-now)
		}
	}
	for _, group := range h.byName {
		until(group.next)
		if group.stored.Pending > 0 {
			until(now + startPoll)
		}
	}
	for _, line := range h.lines {
		until(line.next)
	}
	return wait
}

// slotInUse reports whether a run is using the slot or is about to use it.
func (pod *Pod) slotInUse(slot *groupSlot, now clock.Reading) bool {
	if slot.claim == "" {
		aboutToClaim := !slot.job.lost && now.Mono-slot.since < time.Second
		return slot.job.awaitsStore() || aboutToClaim
	}
	held := pod.runs.byClaim[slot.claim]
	return held != nil && !held.finished()
}

// desiredGroupEntry returns the slots that the pod holds in a group and its slot requests, oldest
// first. The requests are limited to the pod's claim budget.
func (pod *Pod) desiredGroupEntry(group *heldGroup, now clock.Reading) (semaphore.Member, []semaphore.Request) {
	member := semaphore.Member{Pod: pod.groups.pod, Session: pod.session.id, Unused: group.unused}
	for _, slot := range group.slots {
		member.Jobs = append(member.Jobs, slot.request.Job)
		member.Limit = semaphore.LowerLimit(slot.request.Limit, member.Limit)
		if slot.request.Rate.IsZero() {
			continue
		}
		if slot.claim == "" || !pod.runs.byClaim[slot.claim].begun() {
			member.Pending++
		}
	}
	slices.Sort(member.Jobs)

	var requests []semaphore.Request
	for _, request := range group.requests {
		requests = append(requests, request.Request)
	}
	slices.SortFunc(requests, func(a, b semaphore.Request) int {
		return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Job, b.Job))
	})
	return member, requests[:min(len(requests), max(0, pod.claimBudget(now)))]
}

// syncGroup writes the pod's slots and requests to a group's record in the background.
func (pod *Pod) syncGroup(name string, group *heldGroup, member semaphore.Member, requests []semaphore.Request) {
	group.busy = true
	group.stale = false
	skipUnchanged := !group.uncertain
	pod.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
		defer cancel()
		stored, granted, err := pod.writeGroup(ctx, name, member, requests, skipUnchanged)
		pod.inbox.call(func(now clock.Reading) { pod.handleGroupSync(group, &stored, requests, granted, err, now) })
	})
}

// writeGroup updates the pod's entry in a group's record. It returns the stored state and the jobs
// that were granted a slot. If skipUnchanged is true, it omits a write that would change nothing.
//
//nolint:revive // the flag is state that the caller tracks
func (pod *Pod) writeGroup(ctx context.Context, name string, member semaphore.Member, requests []semaphore.Request, skipUnchanged bool) (semaphore.State, []string, error) {
	alive := func(session string) step.Liveness {
		return pod.fleet.sessions.LivenessIn(pod.shared.view.Load(), session)
	}
	var next semaphore.State
	var granted []string
	change := func(_ int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
		old, err := semaphore.Decode(rec)
		if err != nil {
			return nil, err
		}
		old.EndMove(move)
		grantable := requests
		if old.Closed != 0 || old.Awaited(move) { // the other store of a migration grants the slots
			grantable = nil
		}
		next, granted = old.Grant(member, grantable, pod.clock.StoreTime(), alive)

		awaitsSource := old.Awaited(move) && move.Incoming()
		requestsHandover := awaitsSource && len(requests) > 0 && rec.Due.IsZero()
		unchanged := len(granted) == 0 && next.Starts.Window <= old.Starts.Window && reflect.DeepEqual(old.Pods, next.Pods)
		if skipUnchanged && unchanged && !requestsHandover {
			return storeio.NoWrite()
		}
		op := storeio.Rewrite(rec, format.MarshalPlain(&next))
		op.Announce = next.SlotsInUse() < old.SlotsInUse()
		if requestsHandover {
			op.New.Queue = keyspace.IncomingQueue
			op.New.Due = pod.clock.StoreTime().Time()
		}
		return op, nil
	}

	err := pod.client.Update(ctx, storeio.Update{
		Keys:   []string{keyspace.GroupPrefix + name},
		Guard:  storeio.SharedByFleets,
		Server: pod.shared.serverName,
		Change: change,
	})
	return next, granted, err
}

// handleGroupSync processes the result of writeGroup and requeues the jobs whose requests were
// granted or refused.
func (pod *Pod) handleGroupSync(group *heldGroup, stored *semaphore.State, requests []semaphore.Request, granted []string, err error, now clock.Reading) {
	group.busy = false
	group.next = now.Mono + semaphore.Poll
	group.uncertain = err != nil
	if group.uncertain {
		group.next = now.Mono + semaphore.Poll/4
		return
	}

	group.stored = stored.Member(pod.groups.pod)
	if len(granted) < len(requests) { // requests are granted in order
		if at := stored.Starts.RetryAt(requests[len(granted)].Rate, now.Store); at != 0 {
			group.next = min(group.next, now.Mono+max((at-now.Store).Duration(), startPoll))
		}
	}

	for job, request := range group.requests {
		switch {
		case slices.Contains(granted, request.Job):
			delete(group.requests, job)
			group.slots = append(group.slots, &groupSlot{job: job, request: request.Request, since: now.Mono})
			pod.requeue(job, now)
		case !request.refused && slices.Contains(requests, request.Request):
			request.refused = true
			if !job.awaitsStore() {
				pod.jobs.timed.push(job, now.Store)
			}
		}
	}
}
